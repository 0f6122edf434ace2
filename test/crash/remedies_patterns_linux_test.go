package crash

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/long"
)

// A virtual clock stands still during a computation, so these limits take real time. Each slow pattern would need many times its limit.
func TestRemediesForSlowPatterns(t *testing.T) {
	long.Nightly(t)
	n := newFullNode(t)
	n.configure("http.listener="+n.spare, "http.console.access=read", "http.console.listener.name=PLAINTEXT",
		"http.auth.username=u", "http.auth.password=p")
	n.start()
	n.fill()
	simplifyASearch(n)
	simplifyASubscription(n)
	n.check()
}

func simplifyASearch(n *fullNode) {
	n.expect(true, "$KBROKER topic create large --config max.message.bytes=20000000", "")
	n.expect(true, "(head -c 10000000 /dev/zero | tr '\\0' a; echo z) | $KBROKER produce large --key found --file -", "")
	search := func(pattern string) string {
		resp, err := http.Get("http://u:p@" + n.spare + "/api/records?name=large&match=regex&text=" + url.QueryEscape(pattern))
		require.NoError(n, err)
		answer, err := io.ReadAll(resp.Body)
		require.NoError(n, errors.Join(err, resp.Body.Close()))
		return string(answer)
	}
	require.Contains(n, search(strings.Repeat("a{0,1000}", 4)+"z"), "the search takes too long: use a simpler pattern")
	require.Contains(n, search("z"), `"found"`)
}

func simplifyASubscription(n *fullNode) {
	const topics = 500

	n.expect(true, fmt.Sprintf("$KBROKER topic create $(seq -f %s%%g %d)", strings.Repeat("a", 200), topics), "")
	cl, err := kgo.NewClient(kgo.SeedBrokers(n.addr))
	require.NoError(n, err)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(n.Context(), waitTimeout)
	defer cancel()
	req, assigned := kmsg.NewPtrConsumerGroupHeartbeatRequest(), 0
	req.Group, req.MemberID, req.RebalanceTimeoutMillis, req.Topics = "g", "m", 60_000, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	subscribe := func(regex string, until func() bool) {
		for req.SubscribedTopicRegex = &regex; !until(); time.Sleep(200 * time.Millisecond) {
			resp, err := req.RequestWith(ctx, cl)
			require.NoError(n, err)
			require.Zero(n, resp.ErrorCode)
			if req.MemberEpoch = resp.MemberEpoch; resp.Assignment != nil {
				assigned = len(resp.Assignment.Topics)
			}
		}
	}
	subscribe(strings.Repeat(`(\pL?){1000}`, 15)+`\d+`, func() bool { return strings.Contains(n.log.String(), "get no new topics: simplify them") })
	require.Zero(n, assigned)
	subscribe(`\pL*\d+`, func() bool { return assigned == topics })
}
