package cluster

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/test/long"
)

func (s *site) registry(id int32) registryClient {
	return registryClient{T: s.T, url: "http://" + s.host(id) + ":8081", dial: s.net.Host("client").Dial}
}

// compactSchemas waits until the leader's log has at most this many records of a subject's versions.
func (c *cluster) compactSchemas(r registryClient, subject string, records int) {
	c.await("the compaction of _schemas", func() bool {
		r.want(http.StatusOK, "PUT /config", `{"compatibility":"NONE"}`) // the active segment must roll
		return strings.Count(c.schemaRecords(), `"SCHEMA","subject":"`+subject+`"`) <= records
	})
}

func TestAbsentReplicaBringsNoDeletedSchemaBack(t *testing.T) {
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, threeCombined, withRegistry)
		defer c.close()
		require.Equal(t, 1, c.nodes[1].registry().register("kept", 1))
		require.Equal(t, 2, c.nodes[1].registry().register("gone", 2))
		c.setTopicConfigs(model.SchemasTopic, "segment.ms=1000", "delete.retention.ms=1000", "min.cleanable.dirty.ratio=0")
		absent := c.leader(model.SchemasTopic, 0)
		other := c.nodes[absent.id%3+1].registry()
		require.NoError(t, absent.stop())
		other.deleteForGood("gone")
		c.compactSchemas(other, "gone", 1)
		time.Sleep(time.Minute)

		require.NoError(t, absent.start())
		c.await("the preferred leader", func() bool { return c.leader(model.SchemasTopic, 0) == absent })
		c.compactSchemas(other, "gone", 0)
		c.each(func(n *clusterNode) error { return n.stop() })
		c.each(func(n *clusterNode) error { return n.start() })
		require.Equal(t, 3, absent.registry().register("new", 3))
		for _, n := range c.running() {
			n.registry().wantSchema(1, 1)
			n.registry().want(http.StatusNotFound, "GET /schemas/ids/2", "")
		}
	})
}

// Clients may still hold the ids that the original has given out since the backup.
func TestRecoveryFromABackupGivesNoSchemaIDTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, false, []string{combined}, withRegistry, "schema.registry.topic.replication.factor=1")
		defer s.close()
		require.Equal(t, 1, s.registry(1).register("s", 1))
		s.stopAll()
		backup := s.restore(11)
		defer backup.close()
		s.startAll()
		lost, lostInContext := s.registry(1).register("s", 2), s.registry(1).register(":.late:s", 3)
		s.stopAll()

		backup.recoverAll()
		r := backup.registry(1)
		require.Greater(t, r.register("s", 4), lost)
		require.Greater(t, r.register(":.late:s", 5), lostInContext)
		r.wantSchema(1, 1)
		r.want(http.StatusNotFound, "GET /schemas/ids/2", "")

		r.want(http.StatusOK, "PUT /mode/s?force=true", `{"mode":"IMPORT"}`)
		r.want(http.StatusOK, "POST /subjects/s/versions", `{"id":2,`+schemaRequest(2)[1:])
		r.wantSchema(lost, 2)
	})
}
