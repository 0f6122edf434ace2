package private

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

func TestLogEndsTravelInHeartbeats(t *testing.T) {
	req, resp := kmsg.NewPtrBrokerHeartbeatRequest(), kmsg.NewPtrBrokerHeartbeatResponse()
	require.Nil(t, LogEnds(req))
	require.Nil(t, LogEndQueries(resp))

	queries := []LogEndQuery{{model.UUID{1}, 2, 3}, {model.UUID{4}, 5, 6}}
	SetLogEndQueries(resp, queries)
	require.Equal(t, queries, LogEndQueries(resp))
	ends := []LogEnd{{model.UUID{1}, 2, 3, 4, 5, 60, 50, []EpochStart{{2, 40}, {0, 0}}, true, true}}
	SetLogEnds(req, ends)
	require.Equal(t, ends, LogEnds(req))

	wire := tagReader(&req.UnknownTags, 0x6b66).Src
	require.Len(t, wire, 53+2*12)
	for cut := range wire {
		req.UnknownTags.Set(0x6b66, wire[:cut])
		require.Nil(t, LogEnds(req), "cut at %d", cut)
	}
	resp.UnknownTags.Set(0x6b67, make([]byte, 25))
	require.Nil(t, LogEndQueries(resp))
}
