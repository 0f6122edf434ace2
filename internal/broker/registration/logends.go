package registration

import (
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/protocol/private"
)

// logEndExchange holds the controller's queries for log ends, and the answers that wait for a heartbeat. Nothing is retried:
// the controller repeats a query until it has the answer.
type logEndExchange struct {
	asked   loop.Hint
	queries atomic.Pointer[[]private.LogEndQuery]
	answers atomic.Pointer[[]private.LogEnd]
}

func (x *logEndExchange) attachAnswers(req *kmsg.BrokerHeartbeatRequest) {
	if answers := x.answers.Swap(nil); answers != nil {
		private.SetLogEnds(req, *answers)
	}
}

func (x *logEndExchange) takeQueries(resp *kmsg.BrokerHeartbeatResponse) {
	if queries := private.LogEndQueries(resp); len(queries) > 0 {
		x.queries.Store(&queries)
		x.asked.Wake()
	}
}

// answerLogEndsLoop is separate from the heartbeats, because a log on a disk that hangs may be locked for a long time.
func (c *Client) answerLogEndsLoop(ctx context.Context) {
	x := &c.logEnds
	for c.o.Loops.Sleep(ctx, loop.Forever, x.asked) {
		queries := x.queries.Swap(nil)
		if queries == nil {
			continue
		}
		var answers []private.LogEnd
		for _, q := range *queries {
			if end, ok := c.o.LogEnd(q); ok {
				answers = append(answers, end)
			}
		}
		if len(answers) > 0 {
			x.answers.Store(&answers)
			c.HeartbeatNow()
		}
	}
}
