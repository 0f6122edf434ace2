package clients

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// compactSchemas waits until the leader's log has at most this many records of a subject's versions.
func compactSchemas(c *harness.Cluster, r harness.RegistryClient, subject string, records int) {
	c.Await("the compaction of _schemas", func() bool {
		r.Want(http.StatusOK, "PUT /config", `{"compatibility":"NONE"}`) // the active segment must roll
		return strings.Count(schemaRecords(c), `"SCHEMA","subject":"`+subject+`"`) <= records
	})
}

func TestAbsentReplicaBringsNoDeletedSchemaBack(t *testing.T) {
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, harness.ThreeCombined, harness.WithRegistry)
		defer c.Close()
		require.Equal(t, 1, c.Nodes[1].Registry().Register("kept", 1))
		require.Equal(t, 2, c.Nodes[1].Registry().Register("gone", 2))
		c.SetTopicConfigs(model.SchemasTopic, "segment.ms=1000", "delete.retention.ms=1000", "min.cleanable.dirty.ratio=0",
			"max.compaction.lag.ms="+harness.DistantDeadline)
		absent := c.Leader(model.SchemasTopic, 0)
		other := c.Nodes[absent.ID%3+1].Registry()
		require.NoError(t, absent.Stop())
		other.DeleteForGood("gone")
		compactSchemas(c, other, "gone", 1)
		time.Sleep(time.Minute)

		require.NoError(t, absent.Start())
		c.Await("the preferred leader", func() bool { return c.Leader(model.SchemasTopic, 0) == absent })
		compactSchemas(c, other, "gone", 0)
		c.Each(func(n *harness.Node) error { return n.Stop() })
		c.Each(func(n *harness.Node) error { return n.Start() })
		require.Equal(t, 3, absent.Registry().Register("new", 3))
		for _, n := range c.Running() {
			n.Registry().WantSchema(1, 1)
			n.Registry().Want(http.StatusNotFound, "GET /schemas/ids/2", "")
		}
	})
}

// Clients may still hold the ids that the original has given out since the backup.
func TestRecoveryFromABackupGivesNoSchemaIDTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := harness.NewSite(t, false, []string{harness.Combined}, harness.WithRegistry, "schema.registry.topic.replication.factor=1")
		defer s.Close()
		require.Equal(t, 1, s.Registry(1).Register("s", 1))
		s.StopAll()
		backup := s.Restore(11)
		defer backup.Close()
		s.StartAll()
		lost, lostInContext := s.Registry(1).Register("s", 2), s.Registry(1).Register(":.late:s", 3)
		s.StopAll()

		backup.RecoverAll()
		r := backup.Registry(1)
		require.Greater(t, r.Register("s", 4), lost)
		require.Greater(t, r.Register(":.late:s", 5), lostInContext)
		r.WantSchema(1, 1)
		r.Want(http.StatusNotFound, "GET /schemas/ids/2", "")

		r.Want(http.StatusOK, "PUT /mode/s?force=true", `{"mode":"IMPORT"}`)
		r.Want(http.StatusOK, "POST /subjects/s/versions", `{"id":2,`+harness.SchemaRequest(2)[1:])
		r.WantSchema(lost, 2)
	})
}
