package cluster

import (
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/model"
)

func TestHealthNamesWhatAnAdoptionLeavesOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined}, withRegistry)
		defer c.close()
		n := c.nodes[1]
		c.expectCommand(0, "topic create _schemas --partitions 1 --config cleanup.policy=compact")
		client := c.client(kgo.DefaultProduceTopic(model.SchemasTopic))
		defer client.Close()
		require.NoError(t, client.ProduceSync(t.Context(),
			kgo.KeyStringRecord(`{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}`, `{"id":1,"schema":"{"}`),
			kgo.KeyStringRecord(`{"keytype":"CONFIG","subject":"s","magic":0}`, `{"validateFields":true}`)).FirstErr())
		for _, text := range []string{"no default compatibility level", "cannot be parsed", `{"validateFields":null} to PUT /config/s`} {
			c.awaitHealthSays(text)
		}

		require.NoError(t, n.stop())
		require.NoError(t, n.start("schema.registry.compatibility.level=full_transitive"))
		require.Contains(t, n.registry().want(http.StatusOK, "GET /config", ""), "FULL_TRANSITIVE")
		n.registry().want(http.StatusOK, "POST /subjects/n/versions", `{"schema":"\"int\""}`)
		n.registry().want(http.StatusConflict, "POST /subjects/n/versions", `{"schema":"\"long\""}`)
		n.registry().want(http.StatusOK, "PUT /config/s", `{"validateFields":null,"compatibility":"NONE"}`)
		n.registry().register("s", 1)
		time.Sleep(time.Minute)
		require.Empty(t, n.node.Parts().Schemas.Problems())
	})
}

func TestImportsAndLargeSchemasAreGuarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined}, withRegistry, "schema.registry.parse.max.bytes=1048576")
		defer c.close()
		r := c.nodes[1].registry()
		id := r.register("s", 1)
		large := fmt.Sprintf(`{"schema":%q}`, `{"type":"int","x":[`+strings.Repeat("1,", 10_000)+`1]}`)
		for _, path := range []string{"/subjects/s", "/subjects/new/versions", "/compatibility/subjects/s/versions"} {
			require.Regexp(t, "42209.*schema.registry.parse.max.bytes", r.want(http.StatusUnprocessableEntity, "POST "+path, large))
		}

		r.deleteForGood("s")
		r.want(http.StatusOK, "PUT /mode", `{"mode":"IMPORT"}`)
		withID := func(id int) string { return fmt.Sprintf(`{"id":%d,"schema":%q}`, id, numberedSchema(-id)) }
		r.want(http.StatusOK, "POST /subjects/s/versions", withID(id+9))
		r.want(http.StatusOK, "POST /subjects/s/versions", withID(id+1))
		require.Contains(t, r.want(http.StatusUnprocessableEntity, "POST /subjects/s/versions", withID(id)), "deleted permanently")
		r.want(http.StatusOK, "POST /subjects/s/versions?force=true", withID(id))
		r.want(http.StatusOK, "POST /subjects/s/versions?force=true", withID(math.MaxInt32))
		c.awaitHealthSays("has 0 ids left")
	})
}
