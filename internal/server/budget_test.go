package server

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/server/api"
)

func TestLargeRequestsAreBoundedByDefault(t *testing.T) { // server.S11
	largeMetadata := padded(metadataRequest(), largeFrame)
	largeProduce := produceRequest(make([]byte, largeFrame))
	for limit, c := range map[int]struct{ waits, passes kmsg.Request }{
		largeProduceBytes: {largeProduce, largeMetadata}, largeOtherBytes: {largeMetadata, largeProduce},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := start(t, nil)
			const announced = 64 << 20
			for range limit / announced { // these peers send only the head of a frame
				head := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint32(nil, announced), uint16(c.waits.Key()))
				_, err := f.pipes.dial(t, "127.0.0.1").Write(head)
				require.NoError(t, err)
			}
			delay := func(req kmsg.Request) time.Duration {
				synctest.Wait()
				client, began := f.pipes.dial(t, "127.0.0.2"), time.Now()
				defer client.Close()
				go func() { _, _ = client.Write(encode(1, req)) }()
				readAnswer(t, client)
				return time.Since(began)
			}
			require.Zero(t, delay(produceRequest(make([]byte, largeFrame/2))))
			require.Zero(t, delay(c.passes))
			require.Equal(t, readTimeout, delay(c.waits), "a stalled peer gives way")
			require.NoError(t, f.Shutdown(t.Context()))
		})
	}
}

func TestSlowLargeRequestIsServedIfNoOtherWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, request := start(t, nil).pipes.dial(t, "127.0.0.1"), encode(1, produceRequest(make([]byte, largeFrame)))
		for _, part := range [][]byte{request[:100], request[100:]} {
			time.Sleep(2 * stallTimeout)
			_, err := client.Write(part)
			require.NoError(t, err)
		}
		readAnswer(t, client)
	})
}

func TestSenderThatStallsOrTricklesDelaysNoOrdinaryRequest(t *testing.T) { // server.S11
	const queued = 100 << 20
	for name, c := range map[string]struct {
		senders, announced int
		delay              time.Duration
	}{"one large": {1, queued - 100, 0}, "many ordinary": {queued * 3 / 4 / (1 << 20), 1 << 20, readTimeout}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := start(t, func(c *config.Config) { c.Sockets.QueuedRequestBytes = queued })
				var senders sync.WaitGroup
				defer senders.Wait()
				for range c.senders {
					sender := f.pipes.dial(t, "10.0.0.1")
					defer sender.Close()
					_, err := sender.Write(binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint32(nil, uint32(c.announced)), 0))
					require.NoError(t, err)
					senders.Go(func() {
						for err == nil {
							time.Sleep(readTimeout / 3)
							_, err = sender.Write([]byte{0})
						}
					})
				}
				require.Equal(t, c.delay, roundTrip(t, f.pipes.dial(t, "10.0.0.2"), encode(1, produceRequest(make([]byte, 16<<10)))))
			})
		})
	}
}

// padded adds an unknown tagged field of n bytes to a request, in the newest version that is served.
func padded(req kmsg.Request, n int) kmsg.Request {
	req.SetVersion(api.NewTable(api.AtBrokers).Find(req.Key()).Max)
	reflect.ValueOf(req).Elem().FieldByName("UnknownTags").Addr().Interface().(*kmsg.Tags).Set(1000, make([]byte, n))
	return req
}

// waitForever answers Metadata at once, and other requests when their context ends.
func (s *fakeService) waitForever(ctx context.Context, a *api.API, r *api.Request, reply func(api.Reply)) {
	switch kmsg.Key(a.Key) {
	case kmsg.Metadata:
		echo(ctx, a, r, reply)
	case kmsg.Produce, kmsg.Fetch, kmsg.ShareFetch:
		s.lateAnswers.Add(1)
		context.AfterFunc(ctx, func() {
			defer s.lateAnswers.Done()
			echo(ctx, a, r, reply)
		})
	default:
		<-ctx.Done()
		echo(ctx, a, r, reply)
	}
}

// roundTrip returns how long the answer to a frame takes.
func roundTrip(t *testing.T, c net.Conn, frame []byte) time.Duration {
	t.Helper()
	synctest.Wait()
	began := time.Now()
	go func() { _, _ = c.Write(frame) }()
	readAnswer(t, c)
	return time.Since(began)
}

func TestWaitingRequestsKeepNobodyFromMemory(t *testing.T) { // server.S11
	const size = 100_000
	for key, patience := range map[kmsg.Key]time.Duration{
		kmsg.Produce: 0, kmsg.Fetch: reviewPause, kmsg.ShareFetch: reviewPause, kmsg.JoinGroup: reviewPause, kmsg.SyncGroup: reviewPause,
		kmsg.OffsetCommit: waitTimeout, kmsg.CreateTopics: waitTimeout,
	} {
		t.Run(key.Name(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := start(t, func(c *config.Config) { c.Sockets.QueuedRequestBytes = size })
				f.service.serve = f.service.waitForever
				f.clients.waiting = newBudget(3*size + size/2)
				other, otherFrame := f.pipes.dial(t, "10.0.0.2"), encode(1, padded(metadataRequest(), size))
				var answered atomic.Int32
				wait := func() {
					synctest.Wait() // the last response counts as waiting until its write has returned
					c := f.pipes.dial(t, "10.0.0.1")
					send(t, c, 1, padded(key.Request(), size))
					go func() {
						if _, err := c.Read(make([]byte, 1<<10)); err == nil {
							answered.Add(1)
						}
					}()
				}
				for range 3 {
					wait()
					require.Zero(t, roundTrip(t, other, otherFrame))
				}
				wait() // this one finds no room among those that wait
				time.Sleep(time.Millisecond)
				require.Zero(t, answered.Load())
				require.Equal(t, max(0, patience-time.Millisecond), roundTrip(t, other, otherFrame))
				synctest.Wait()
				require.EqualValues(t, min(1, patience), answered.Load(), "only that one is cut short")
			})
		})
	}
}

func TestRequestBehindAWaitingOneHoldsNoMemory(t *testing.T) { // server.S11
	synctest.Test(t, func(t *testing.T) {
		f := start(t, func(c *config.Config) { c.Sockets.QueuedRequestBytes = 100_000 })
		f.service.serve = f.service.waitForever
		c, large := f.pipes.dial(t, "10.0.0.1"), encode(2, padded(metadataRequest(), 100_000))
		send(t, c, 1, padded(kmsg.NewPtrFetchRequest(), 0))
		go func() { _, _ = c.Write(large) }()
		require.Zero(t, roundTrip(t, f.pipes.dial(t, "10.0.0.2"), large))
	})
}

func TestNodesDoNotQueueBehindClients(t *testing.T) { // server.S13
	synctest.Test(t, func(t *testing.T) {
		clientsOnly := newPipes()
		f := start(t, func(c *config.Config) { c.Sockets.QueuedRequestBytes = 100_000 }, Listener{Name: "CLIENTS", Socket: clientsOnly})
		large := padded(metadataRequest(), 3*smallWork)
		asNode := func(listener *pipes) time.Duration {
			c, node := listener.dial(t, "10.0.0.2"), kmsg.NewRequestFormatter(kmsg.FormatterClientID("node"))
			require.Zero(t, roundTrip(t, c, node.AppendRequest(nil, metadataRequest(), 1)), "small requests never wait")
			return roundTrip(t, c, node.AppendRequest(nil, large, 2))
		}
		_, err := f.pipes.dial(t, "10.0.0.1").Write(encode(1, large)[:100])
		require.NoError(t, err)
		require.Zero(t, asNode(f.pipes))
		require.Equal(t, readTimeout, asNode(clientsOnly), "the claim counts only on a listener for nodes")
	})
}

// Responses of any size are built a few at a time, and one that is not read gives way.
func TestLargeResponsesAreBoundedTogether(t *testing.T) { // server.S11
	for size, together := range map[int]int32{smallWork: 10, mediumWork: 2, mediumWork + 1: 1} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := start(t, nil)
				var building, most atomic.Int32
				f.service.serve = func(ctx context.Context, a *api.API, r *api.Request, reply func(api.Reply)) {
					if r.Memory.Reserve(size) == nil {
						building.Add(1)
						time.Sleep(time.Second / 2)
						most.Store(max(most.Load(), building.Load()))
						time.Sleep(time.Second / 2)
						building.Add(-1)
					}
					echo(ctx, a, r, reply)
				}
				var clients sync.WaitGroup
				for range 10 {
					c := f.pipes.dial(t, "10.0.0.1")
					send(t, c, 1, metadataRequest())
					clients.Go(func() { readAnswer(t, c) })
					time.Sleep(time.Millisecond)
				}
				clients.Wait()
				require.Equal(t, together, most.Load())
			})
		})
	}
}

func TestUnreadResponseGivesWay(t *testing.T) { // server.S11
	synctest.Test(t, func(t *testing.T) {
		f := start(t, nil)
		f.clients.waiting = newBudget(smallWork)
		f.service.serve = func(_ context.Context, _ *api.API, r *api.Request, reply func(api.Reply)) {
			resp := &kmsg.MetadataResponse{Version: r.Version}
			resp.UnknownTags.Set(1000, make([]byte, 2*smallWork))
			reply(api.Reply{Message: resp, Close: r.Memory.Reserve(2*mediumWork) != nil})
		}
		deaf := f.pipes.dial(t, "10.0.0.1")
		send(t, deaf, 1, metadataRequest())
		require.Equal(t, sendTimeout, roundTrip(t, f.pipes.dial(t, "10.0.0.2"), encode(1, metadataRequest())))
		_, err := deaf.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF)
	})
}
