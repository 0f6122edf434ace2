package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// The leader is far from the console, so the time of a page ends before its last partition. Only that one has a record with a schema:
// two lookups at once would wait on a mutex, which stops the virtual clock.
func narrowASlowPage(s *story) {
	const partitions, page = 48, "api/records?name=far"
	const slowSearch, slowDecoding = "use a simpler pattern, or choose one partition", "takes too long: open the record"

	last, v := fmt.Sprint(partitions-1), s.asWorld().visitor()
	s.nodes[1].restartWithLocalConsole()
	s.terminal().typeIn([]typedLine{
		{"kafka-topics --bootstrap-server $BROKER --create --topic far --replica-assignment 4" + strings.Repeat(",4", partitions-1), 0, ""},
		{`schema register far-value - --type avro <<< "long"`, 0, ""},
		{"produce far --round-robin --acks 1 <<< " + strings.Repeat("hay\n", partitions), 0, ""},
		{"produce far --value-schema far-value --partition " + last + " <<< 271828", 0, ""},
	}...)
	s.net.SetDelay(hostOf(1), hostOf(4), time.Second)
	defer s.net.SetDelay(hostOf(1), hostOf(4), time.Millisecond)
	for _, c := range []struct{ query, advice, narrowed string }{
		{page + "&text=2718", slowSearch, "&partition=" + last},
		{page, slowDecoding, "&from=record&at=1&partition=" + last},
	} {
		require.Contains(s, v.ask(http.StatusOK, c.query, ""), c.advice)
		answer := v.ask(http.StatusOK, c.query+c.narrowed, "")
		require.Contains(s, answer, `"text":"271828"`)
		require.NotContains(s, answer, "too long")
	}
}
