package controlnet

import (
	"context"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// router returns that of node 1, and the metadata offset that it was last told to wait for.
func (w *world) router(d *Directory, local Local) (r *Router, visible *int64) {
	visible = new(int64)
	return NewRouter(RouterOptions{
		NodeID: 1, Directory: d, Local: local, Peers: w.pool, Own: w.own, Timeout: func() time.Duration { return 10 * time.Second },
		Visible: func(_ context.Context, offset int64) error { *visible = offset; return nil },
	}), visible
}

func create(timeout time.Duration) *kmsg.CreateTopicsRequest {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.TimeoutMillis = 7, int32(timeout/time.Millisecond)
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic = "t"
	req.Topics = append(req.Topics, t)
	return req
}

func created(name string) *kmsg.CreateTopicsResponse {
	resp := kmsg.NewPtrCreateTopicsResponse()
	resp.Version = 7
	t := kmsg.NewCreateTopicsResponseTopic()
	t.Topic = name
	resp.Topics = append(resp.Topics, t)
	return resp
}

// sealed is the answer of a controller to an Envelope.
func sealed(code int16, resp kmsg.Response, offset int64) *kmsg.EnvelopeResponse {
	e := kmsg.NewPtrEnvelopeResponse()
	if e.ErrorCode = code; code != 0 {
		return e
	}
	e.ResponseData = resp.AppendTo(append(binary.BigEndian.AppendUint32(nil, 0), 0))
	private.SetOffset(e, offset)
	return e
}

var alice = identity.Caller{Principal: identity.User("alice"), ByToken: true, Host: "10.1.1.1", Broker: 1, ClientID: "app"}

func TestClientsRequestsTravelInEnvelopes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.controller("c2", func(req kmsg.Request) kmsg.Response {
			e := req.(*kmsg.EnvelopeRequest)
			from, err := private.CallerOf(e)
			require.NoError(t, err)
			inner, h := parse(e.RequestData)
			from.ClientID = *h.ClientID
			require.Equal(t, alice, from)
			return sealed(0, created(inner.(*kmsg.CreateTopicsRequest).Topics[0].Topic), 77)
		})
		d := w.directory()
		d.SetActive(Active{ID: 2, Epoch: 5})
		r, visible := w.router(d, nil)
		resp, err := r.Forward(t.Context(), alice, create(0))
		require.NoError(t, err)
		require.Equal(t, created("t"), resp)
		require.Equal(t, int64(77), *visible, "the change is visible here before the client hears of it")
		w.close()
	})
}

// A request waits while there is no leader and then follows the leadership. The controller in this process is called directly.
func TestRequestsFindTheActiveController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		var asked [4]atomic.Bool
		refuse := func(id int32) func(kmsg.Request) kmsg.Response {
			return func(kmsg.Request) kmsg.Response {
				asked[id].Store(true)
				return sealed(kerr.NotController.Code, nil, 0)
			}
		}
		w.controller("c2", refuse(2))
		w.controller("c3", refuse(3))
		d := w.directory()
		local := localController(func(_ context.Context, who identity.Caller, _ kmsg.Request) (kmsg.Response, error) {
			require.Equal(t, alice, who)
			return created("here"), nil
		})
		r, _ := w.router(d, local)
		time.AfterFunc(time.Second, func() { d.SetActive(Active{ID: 2, Epoch: 1}) })
		time.AfterFunc(2*time.Second, func() { d.SetActive(Active{ID: 3, Epoch: 2}) })
		time.AfterFunc(3*time.Second, func() { d.SetActive(Active{ID: 1, Epoch: 3}) })
		begin := time.Now()
		resp, err := r.Forward(t.Context(), alice, create(0))
		require.NoError(t, err)
		require.Equal(t, created("here"), resp)
		require.Equal(t, 3*time.Second, time.Since(begin), "changes are noticed at once")
		require.True(t, asked[2].Load())
		require.True(t, asked[3].Load())
		w.close()
	})
}

// A controller may stop without closing its connections. Waiting requests must move on to its successor.
func TestRequestsLeaveASilentController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.controller("c2", func(kmsg.Request) kmsg.Response { return nil })
		w.controller("c3", func(req kmsg.Request) kmsg.Response {
			resp := req.ResponseKind().(*kmsg.BrokerHeartbeatResponse)
			resp.IsCaughtUp = true
			return resp
		})
		d := w.directory()
		d.SetActive(Active{ID: 2, Epoch: 1})
		r, _ := w.router(d, nil)
		time.AfterFunc(1500*time.Millisecond, func() { d.SetActive(Active{ID: 3, Epoch: 2}) })
		begin := time.Now()
		resp, err := r.Send(t.Context(), kmsg.NewPtrBrokerHeartbeatRequest())
		require.NoError(t, err)
		require.True(t, resp.(*kmsg.BrokerHeartbeatResponse).IsCaughtUp)
		require.Equal(t, 1500*time.Millisecond, time.Since(begin))
		w.close()
	})
}

// However many clients wait for the controller, the broker's heartbeats get through.
func TestClientsDoNotHoldUpTheBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.controller("c2", func(req kmsg.Request) kmsg.Response {
			if _, ok := req.(*kmsg.EnvelopeRequest); ok {
				return nil
			}
			return req.ResponseKind()
		})
		d := w.directory()
		d.SetActive(Active{ID: 2, Epoch: 1})
		r, _ := w.router(d, nil)
		begin := time.Now()
		var clients sync.WaitGroup
		for range 200 {
			clients.Go(func() { _, _ = r.Forward(t.Context(), alice, create(0)) })
		}
		synctest.Wait()
		_, err := r.Send(t.Context(), kmsg.NewPtrBrokerHeartbeatRequest())
		require.NoError(t, err)
		require.Zero(t, time.Since(begin))
		clients.Wait()
		w.close()
	})
}

// A request that cannot be served gets a retriable error before the client's own timeout.
func TestRequestsEndInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		d := w.directory()
		r, _ := w.router(d, nil)
		for want, req := range map[time.Duration]kmsg.Request{9500 * time.Millisecond: create(time.Minute), 1800 * time.Millisecond: create(2 * time.Second)} {
			begin := time.Now()
			_, err := r.Forward(t.Context(), alice, req)
			require.ErrorIs(t, err, kerr.RequestTimedOut)
			require.ErrorContains(t, err, "the metadata quorum has no leader")
			require.Equal(t, want, time.Since(begin))
		}
		d.SetActive(Active{ID: 2, Epoch: 1}) // which is not there
		_, err := r.Forward(t.Context(), alice, create(time.Second))
		require.ErrorIs(t, err, kerr.RequestTimedOut)
		require.Regexp(t, "connection.* refused", err.Error())
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err = r.Forward(ctx, alice, create(time.Second))
		require.ErrorIs(t, err, context.Canceled)
		w.close()
	})
}

// A refusal by the controller is final and is not retried.
func TestRefusalsAreAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		asked := 0
		w.controller("c2", func(req kmsg.Request) kmsg.Response {
			asked++
			if resp, ok := req.ResponseKind().(*kmsg.BrokerRegistrationResponse); ok {
				resp.ErrorCode = kerr.DuplicateBrokerRegistration.Code
				return resp
			}
			return sealed(kerr.ClusterAuthorizationFailed.Code, nil, 0)
		})
		d := w.directory()
		d.SetActive(Active{ID: 2, Epoch: 1})
		r, _ := w.router(d, nil)
		_, err := r.Forward(t.Context(), alice, create(0))
		require.ErrorIs(t, err, kerr.ClusterAuthorizationFailed)
		resp, err := r.Send(t.Context(), kmsg.NewPtrBrokerRegistrationRequest())
		require.NoError(t, err)
		require.Equal(t, kerr.DuplicateBrokerRegistration.Code, resp.(*kmsg.BrokerRegistrationResponse).ErrorCode)
		require.Equal(t, 2, asked)
		w.close()
	})
}

func TestDirectoryBelievesTheNewestEpoch(t *testing.T) {
	w := newWorld(t)
	d := w.directory()
	a, tenure := d.Active()
	require.Equal(t, Active{ID: -1, Epoch: -1}, a)
	d.SetActive(Active{ID: 3, Epoch: 4})
	require.Error(t, tenure.Err())
	a, tenure = d.Active()
	require.Equal(t, Active{ID: 3, Epoch: 4, Address: "c3:9093"}, a)
	d.SetActive(Active{ID: 2, Epoch: 3})
	d.SetActive(Active{ID: 3, Epoch: 4})
	require.NoError(t, tenure.Err(), "old news and no news")
	require.Equal(t, "c3:9093", d.Any())
	d.Invalidate(Active{ID: 2})
	d.Invalidate(a)
	require.Error(t, tenure.Err())
	require.Len(t, map[string]bool{d.Any(): true, d.Any(): true, d.Any(): true}, 3, "all of them in turn")
	_, err := d.Address(model.NewMemberID(9, 0))
	require.ErrorContains(t, err, "it is not known where controller 9 is")
}

// A new member of the quorum learns of its leader before the metadata give the leader's address. A lagging member still has the old
// address.
func TestLeaderWhoseAddressIsLearnedLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.controller("c3", func(kmsg.Request) kmsg.Response { return sealed(0, created("t"), -1) })
		var known atomic.Pointer[[]*metadata.Controller]
		known.Store(new([]*metadata.Controller))
		d := NewDirectory(&config.Node{}, nil, func() []*metadata.Controller { return *known.Load() })
		is := func(host string) {
			time.Sleep(time.Second)
			c := &metadata.Controller{Member: model.NewMemberID(3, 7), Voter: true, Listeners: []metadata.Listener{{Name: "C", Host: host, Port: 9093}}}
			known.Store(&[]*metadata.Controller{c})
		}
		d.SetActive(Active{ID: 3, Epoch: 4})
		r, _ := w.router(d, nil)
		go func() { is("before"); is("c3") }()
		_, err := r.Forward(t.Context(), alice, create(8*time.Second))
		require.NoError(t, err)
		w.close()
	})
}
