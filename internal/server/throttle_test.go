package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/server/api"
)

func TestThrottleAnswersAtOnceAndMutesOneConnection(t *testing.T) { // server.S9
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version = 12
	for _, req := range []kmsg.Request{metadataRequest(), produceRequest(nil), fetch} {
		synctest.Test(t, func(t *testing.T) {
			f := start(t, nil)
			f.service.serve = func(_ context.Context, _ *api.API, r *api.Request, reply func(api.Reply)) {
				answer := api.Reply{Message: r.Body.ResponseKind(), Throttle: time.Minute}
				if resp, ok := answer.Message.(*kmsg.FetchResponse); ok {
					answer.Message, answer.Fetch = nil, api.NewFetchAnswer(resp, nil)
				}
				reply(answer)
			}
			muted, other := f.pipes.dial(t, "10.0.0.1"), f.pipes.dial(t, "10.0.0.1")
			begin := time.Now()
			send(t, muted, 1, req, req, req) // the third is still waiting at Shutdown, which must not wait for it
			_, body := readAnswer(t, muted)
			resp := req.ResponseKind()
			require.NoError(t, resp.ReadFrom(body[1:]))
			millis, _ := resp.(kmsg.ThrottleResponse).Throttle()
			require.EqualValues(t, 60000, millis)
			send(t, other, 1, req)
			readAnswer(t, other)
			require.Zero(t, time.Since(begin))
			readAnswer(t, muted)
			require.Equal(t, time.Minute, time.Since(begin))
		})
	}
}

func TestConnectionQuotaDelaysOnlyItsAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, nil)
		f.o.ConnectionQuota = func(_, host string) (time.Duration, bool) {
			if host == "10.0.0.1" {
				return time.Second, false
			}
			return 0, true
		}
		begin := time.Now()
		over, other := f.pipes.dial(t, "10.0.0.1"), f.pipes.dial(t, "10.0.0.2")
		send(t, other, 1, metadataRequest())
		readAnswer(t, other)
		require.Zero(t, time.Since(begin))
		requireClosed(t, over)
		require.Equal(t, time.Second, time.Since(begin))
	})
}

func TestReplyWithCloseIsSentFirst(t *testing.T) {
	f := start(t, nil)
	f.service.serve = func(_ context.Context, _ *api.API, r *api.Request, reply func(api.Reply)) {
		reply(api.Reply{Message: r.Body.ResponseKind(), Close: true})
	}
	c := f.pipes.dial(t, "10.0.0.1")
	send(t, c, 1, metadataRequest(), metadataRequest())
	readAnswer(t, c)
	requireClosed(t, c)
}
