package controlnet

import (
	"context"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// SendToVoters is Send for a controller whose own member of the quorum is stuck, and so does not learn of a new leader. It
// asks all the given voters at the same time until the active one answers or ctx ends. The request must be idempotent.
func (r *Router) SendToVoters(ctx context.Context, voters []int32, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, r.timeoutOf(req))
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	answers := make(chan kmsg.Response, len(voters))
	for _, id := range voters {
		own, err := cloneRequest(req) // a connection lowers the version of its request
		if err != nil {
			return nil, err
		}
		asking.Go(func() {
			if resp := r.askUntilActive(ctx, id, own); resp != nil {
				answers <- resp
			}
		})
	}
	select {
	case resp := <-answers:
		return resp, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("none of the controllers %v has answered as the active one: %w", voters, ctx.Err())
	}
}

// askUntilActive returns the answer of one voter, or nil when ctx ends.
func (r *Router) askUntilActive(ctx context.Context, id int32, req kmsg.Request) kmsg.Response {
	for pause := firstPause; ; pause = loop.Backoff(pause, firstPause, longestPause) {
		to := Active{ID: id, Address: r.o.Directory.voter(id)}
		if resp, err := r.ask(ctx, to, r.ownSender(), req); err == nil {
			return resp
		}
		if !loop.Sleep(ctx, pause, nil) {
			return nil
		}
	}
}

func cloneRequest(req kmsg.Request) (kmsg.Request, error) {
	clone := kmsg.RequestForKey(req.Key())
	clone.SetVersion(req.GetVersion())
	return clone, clone.ReadFrom(req.AppendTo(nil))
}
