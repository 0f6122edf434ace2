package remedies

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/internal/harness"
)

// The leader is far from the console, so the time of a page ends before its last partition. Only that one has a record with a schema:
// two lookups at once would wait on a mutex, which stops the virtual clock.
func narrowASlowPage(s *harness.Story) {
	const partitions, page = 48, "api/records?name=far"
	const slowSearch, slowDecoding = "use a simpler pattern, or choose one partition", "takes too long: open the record"

	last, v := fmt.Sprint(partitions-1), loggedIn(asWorld(s).Visitor())
	restartWithLocalConsole(s.Nodes[1])
	s.Terminal().TypeIn([]harness.TypedLine{
		{Line: "kafka-topics --bootstrap-server $BROKER --create --topic far --replica-assignment 4" + strings.Repeat(",4", partitions-1), Code: 0, Says: ""},
		{Line: `schema register far-value - --type avro <<< "long"`, Code: 0, Says: ""},
		{Line: "produce far --round-robin --acks 1 <<< " + strings.Repeat("hay\n", partitions), Code: 0, Says: ""},
		{Line: "produce far --value-schema far-value --partition " + last + " <<< 271828", Code: 0, Says: ""},
	}...)
	s.Net.SetDelay(harness.HostOf(1), harness.HostOf(4), time.Second)
	defer s.Net.SetDelay(harness.HostOf(1), harness.HostOf(4), time.Millisecond)
	for _, c := range []struct{ query, advice, narrowed string }{
		{page + "&text=2718", slowSearch, "&partition=" + last},
		{page, slowDecoding, "&from=record&at=1&partition=" + last},
	} {
		require.Contains(s, v.Ask(http.StatusOK, c.query, ""), c.advice)
		answer := v.Ask(http.StatusOK, c.query+c.narrowed, "")
		require.Contains(s, answer, `"text":"271828"`)
		require.NotContains(s, answer, "too long")
	}
}
