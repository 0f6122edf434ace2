package server

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/server/api"
	"github.com/kbroker/kbroker/protocol/record"
)

func TestAnswersCarryTheRightHeader(t *testing.T) {
	f := start(t, nil)
	c := f.pipes.dial(t, "10.0.0.1")
	old, flexible, versions := kmsg.NewPtrMetadataRequest(), kmsg.NewPtrMetadataRequest(), kmsg.NewPtrApiVersionsRequest()
	old.Version, flexible.Version, versions.Version = 1, 9, 3
	for corr, req := range []kmsg.Request{old, flexible, versions} {
		send(t, c, int32(corr)+7, req)
		got, rest := readAnswer(t, c)
		require.Equal(t, int32(corr)+7, got)
		resp := req.ResponseKind()
		if req == flexible {
			require.Zero(t, rest[0], "tags of the header")
			rest = rest[1:]
		}
		require.NoError(t, resp.ReadFrom(rest))
		require.Equal(t, resp.AppendTo(nil), rest, "%T", resp)
	}
}

func TestUnknownVersionOfApiVersionsIsAnsweredInFormatZero(t *testing.T) {
	f := start(t, nil)
	c := f.pipes.dial(t, "10.0.0.1")
	versions := kmsg.NewPtrApiVersionsRequest()
	versions.Version = 3
	req := encode(99, versions)
	req[7] = 99 // version
	_, err := c.Write(req)
	require.NoError(t, err)
	corr, rest := readAnswer(t, c)
	require.Equal(t, int32(99), corr)
	require.Equal(t, []byte{0, 35, 0, 0, 0, 0}, rest)
	send(t, c, 100, metadataRequest())
	corr, _ = readAnswer(t, c)
	require.Equal(t, int32(100), corr, "the connection goes on")
}

// held keeps the replies of Produce requests until the test gives them.
type held struct {
	mu      sync.Mutex
	replies []func(api.Reply)
	other   []string
}

func (h *held) serve(ctx context.Context, a *api.API, r *api.Request, reply func(api.Reply)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if a.Overlaps {
		h.replies = append(h.replies, reply)
		return
	}
	h.other = append(h.other, a.Name())
	echo(ctx, a, r, reply)
}

func (h *held) counts() (produces, others int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.replies), len(h.other)
}

func (h *held) release(i int) {
	h.mu.Lock()
	reply := h.replies[i]
	h.mu.Unlock()
	resp := kmsg.NewPtrProduceResponse()
	resp.Version = 9
	reply(api.Reply{Message: resp})
}

// Produce does not hold up the next request, but its answer keeps its place (server.S1, server.S2).
func TestPipelinedProducesAreHandledAtOnceAndAnsweredInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, nil)
		var h held
		f.service.serve = h.serve
		c := f.pipes.dial(t, "10.0.0.1")
		var got []int32
		var mu sync.Mutex
		go func() {
			for range 5 {
				corr, _ := readAnswer(t, c)
				mu.Lock()
				got = append(got, corr)
				mu.Unlock()
			}
		}()
		answered := func() []int32 {
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			return append([]int32(nil), got...)
		}
		p := produceRequest([]byte("x"))
		send(t, c, 1, p, p, p, metadataRequest(), metadataRequest())
		synctest.Wait()
		produces, others := h.counts()
		require.Equal(t, 3, produces, "all are handled although none is answered")
		require.Equal(t, 1, others, "the second Metadata waits for the answer of the first")
		h.release(2)
		require.Empty(t, answered())
		h.release(1)
		require.Empty(t, answered())
		h.release(0)
		require.Equal(t, []int32{1, 2, 3, 4, 5}, answered())
	})
}

// A handler that blocks for long must not hold up answers to earlier requests.
func TestEarlierAnswersLeaveWhileAHandlerBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, nil)
		var h held
		join := make(chan struct{})
		f.service.serve = func(ctx context.Context, a *api.API, r *api.Request, reply func(api.Reply)) {
			if a.Key == 11 {
				<-join
			}
			h.serve(ctx, a, r, reply)
		}
		c := f.pipes.dial(t, "10.0.0.1")
		send(t, c, 1, produceRequest(nil), kmsg.NewPtrJoinGroupRequest())
		synctest.Wait()
		h.release(0)
		corr, _ := readAnswer(t, c)
		require.Equal(t, int32(1), corr)
		close(join)
		corr, _ = readAnswer(t, c)
		require.Equal(t, int32(2), corr)
	})
}

func TestPendingRequestsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, nil)
		var h held
		f.service.serve = h.serve
		c := f.pipes.dial(t, "10.0.0.1")
		go func() {
			for i := range pendingRequests + 10 {
				if _, err := c.Write(encode(int32(i), produceRequest(nil))); err != nil {
					return
				}
			}
		}()
		synctest.Wait()
		n, _ := h.counts()
		require.Equal(t, pendingRequests, n)
		go func() {
			for i := range pendingRequests + 10 {
				corr, _ := readAnswer(t, c)
				require.Equal(t, int32(i), corr)
			}
		}()
		for i := range pendingRequests + 10 {
			h.release(i)
			synctest.Wait()
		}
	})
}

// Each request that is served during a stall is stored twice if the leader then fails, unless it has a producer id.
func TestStalledWritesWithoutAProducerIDHoldBackTheNextOnes(t *testing.T) {
	const requests = 100
	for producer, want := range map[int64]int{-1: 6, 7: requests} {
		synctest.Test(t, func(t *testing.T) {
			f := start(t, nil)
			var h held
			f.service.serve = h.serve
			c := f.pipes.dial(t, "10.0.0.1")
			batch := make([]byte, record.HeaderSize)
			batch[16] = 2 // the magic byte
			binary.BigEndian.PutUint64(batch[43:], uint64(producer))
			require.Equal(t, producer, record.Batch(batch).ProducerID())
			go func() {
				for i := range requests {
					if _, err := c.Write(encode(int32(i), produceRequest(batch))); err != nil {
						return
					}
					time.Sleep(9 * time.Millisecond)
				}
			}()
			time.Sleep(2 * time.Second)
			served, _ := h.counts()
			require.Equal(t, want, served)
			for i := range requests {
				h.release(i)
				corr, _ := readAnswer(t, c)
				require.Equal(t, int32(i), corr)
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
}

func TestPendingBytesAreBoundedButOneRequestAlwaysFits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, nil)
		var h held
		f.service.serve = h.serve
		c := f.pipes.dial(t, "10.0.0.1")
		big := produceRequest(make([]byte, pendingBytes+1))
		go func() {
			for i := range 2 {
				if _, err := c.Write(encode(int32(i), big)); err != nil {
					return
				}
			}
		}()
		synctest.Wait()
		n, _ := h.counts()
		require.Equal(t, 1, n)
		_, bytes := f.inFlight(t)
		require.Less(t, bytes, float64(pendingBytes+1000))
		go h.release(0)
		_, _ = readAnswer(t, c)
		synctest.Wait()
		n, _ = h.counts()
		require.Equal(t, 2, n)
		go h.release(1)
		_, _ = readAnswer(t, c)
	})
}

func TestQueuedRequestBytesBoundAllConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, func(c *config.Config) { c.Sockets.QueuedRequestBytes = 10_000 })
		var h held
		appended := make(chan struct{})
		f.service.serve = func(ctx context.Context, a *api.API, r *api.Request, reply func(api.Reply)) {
			h.serve(ctx, a, r, reply)
			<-appended
		}
		a, b := f.pipes.dial(t, "10.0.0.1"), f.pipes.dial(t, "10.0.0.2")
		for _, c := range []net.Conn{a, b} {
			go func() { _, _ = c.Write(encode(1, produceRequest(make([]byte, 20_000)))) }()
		}
		synctest.Wait()
		n, _ := h.counts()
		require.Equal(t, 1, n)
		close(appended)
		synctest.Wait()
		n, _ = h.counts()
		require.Equal(t, 2, n, "the first request waits for followers without its memory")
		for i, c := range []net.Conn{a, b} {
			h.release(i)
			defer readAnswer(t, c)
		}
	})
}

// The frame of a Produce request is used again only after its handler has returned, also if that has answered already (server.S4).
func TestProduceFramesAreReusedAfterTheHandlerOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, nil)
		f.service.serve = func(ctx context.Context, a *api.API, r *api.Request, reply func(api.Reply)) {
			records := r.Body.(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records
			want := bytes.Clone(records)
			echo(ctx, a, r, reply)
			time.Sleep(time.Second)
			if !bytes.Equal(want, records) {
				t.Error("a frame was reused while its handler ran")
			}
		}
		var clients sync.WaitGroup
		for i := range 6 {
			c := f.pipes.dial(t, "10.0.0.1")
			send(t, c, 1, produceRequest(bytes.Repeat([]byte{byte(i)}, 100_000)))
			clients.Go(func() { readAnswer(t, c) })
			synctest.Wait()
		}
		clients.Wait()
	})
}

func TestRequestWithoutAnswerSendsNothing(t *testing.T) {
	f := start(t, nil)
	f.service.serve = func(ctx context.Context, a *api.API, r *api.Request, reply func(api.Reply)) {
		if a.Key == 0 {
			reply(api.Reply{})
			return
		}
		echo(ctx, a, r, reply)
	}
	c := f.pipes.dial(t, "10.0.0.1")
	send(t, c, 1, produceRequest(nil), produceRequest(nil), metadataRequest())
	corr, _ := readAnswer(t, c)
	require.Equal(t, int32(3), corr)
}

func TestFailedRequestWithoutAnswerClosesAfterEarlierAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, nil)
		var replies []func(api.Reply)
		f.service.serve = func(_ context.Context, _ *api.API, _ *api.Request, reply func(api.Reply)) {
			replies = append(replies, reply)
		}
		c := f.pipes.dial(t, "10.0.0.1")
		send(t, c, 1, produceRequest(nil), produceRequest(nil))
		synctest.Wait()
		replies[1](api.Reply{Close: true})
		synctest.Wait()
		resp := kmsg.NewPtrProduceResponse()
		resp.Version = 9
		replies[0](api.Reply{Message: resp})
		corr, _ := readAnswer(t, c)
		require.Equal(t, int32(1), corr)
		requireClosed(t, c)
	})
}

// A peer that stops sending still gets its answers. A request that waits for data is canceled.
func TestPeerThatStopsSendingGetsItsAnswers(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	f := start(t, nil, Listener{Name: "TCP", Socket: l})
	f.service.serve = func(ctx context.Context, a *api.API, r *api.Request, reply func(api.Reply)) {
		context.AfterFunc(ctx, func() { echo(ctx, a, r, reply) })
	}
	c, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer c.Close()
	send(t, c, 5, metadataRequest())
	require.NoError(t, c.(*net.TCPConn).CloseWrite())
	corr, _ := readAnswer(t, c)
	require.Equal(t, int32(5), corr)
	requireClosed(t, c)
}

func TestShutdownAnswersWhatIsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, nil)
		var h held
		f.service.serve = h.serve
		c, idle := f.pipes.dial(t, "10.0.0.1"), f.pipes.dial(t, "10.0.0.2")
		send(t, c, 1, produceRequest(nil))
		synctest.Wait()
		done := make(chan error)
		go func() { done <- f.Shutdown(t.Context()) }()
		synctest.Wait()
		requireClosed(t, idle)
		select {
		case <-done:
			t.Fatal("Shutdown did not wait for the request")
		default:
		}
		go h.release(0)
		corr, _ := readAnswer(t, c)
		require.Equal(t, int32(1), corr)
		requireClosed(t, c)
		require.NoError(t, <-done)
	})
}

// A connection that stayed open would take requests that nobody reads (server.S16).
func TestShutdownClosesAConnectionAtItsLastAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, nil)
		var h held
		f.service.serve = h.serve
		c := f.pipes.dial(t, "10.0.0.1")
		send(t, c, 1, produceRequest(nil))
		synctest.Wait()
		done := make(chan error)
		go func() { done <- f.Shutdown(t.Context()) }()
		time.Sleep(time.Second)
		go h.release(0)
		readAnswer(t, c)
		answered := time.Now()
		requireClosed(t, c)
		require.Zero(t, time.Since(answered))
		require.NoError(t, <-done)
	})
}

func TestShutdownAnswersNoWaitingFetchOfAnApplication(t *testing.T) { // server.S16
	for name, row := range map[string]struct {
		clientID string
		requests []kmsg.Request
		answers  int
	}{
		"a consumer":                {"app", []kmsg.Request{fetchRequest(12)}, 0},
		"another request":           {"app", []kmsg.Request{metadataRequest()}, 1},
		"a write before the fetch":  {"app", []kmsg.Request{produceRequest(nil), fetchRequest(12)}, 2},
		"a write behind the fetch":  {"app", []kmsg.Request{fetchRequest(12), produceRequest(nil)}, 2},
		"a fetch behind the fetch":  {"app", []kmsg.Request{fetchRequest(12), fetchRequest(12)}, 0},
		"one of kbroker's programs": {"kbroker-cli", []kmsg.Request{fetchRequest(12)}, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := start(t, nil)
			c := f.pipes.dial(t, "10.0.0.1")
			requireServed(t, c)
			f.service.serve = func(_ context.Context, _ *api.API, r *api.Request, reply func(api.Reply)) {
				time.AfterFunc(time.Second, func() { reply(api.Reply{Message: r.Body.ResponseKind()}) })
			}
			for _, req := range row.requests {
				_, err := c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(row.clientID)).AppendRequest(nil, req, 1))
				require.NoError(t, err, name)
			}
			synctest.Wait()
			done := make(chan error)
			go func() { done <- f.Shutdown(t.Context()) }()
			for range row.answers {
				readAnswer(t, c)
			}
			requireClosed(t, c)
			require.NoError(t, <-done, name)
			time.Sleep(time.Second)
		})
	}
}

// The body of a large write is read only in its turn, which comes after the stop has begun (server.S16).
func TestShutdownServesALargeWriteBehindAFetch(t *testing.T) {
	format := kmsg.NewRequestFormatter(kmsg.FormatterClientID("app"))
	write := format.AppendRequest(nil, produceRequest(make([]byte, 2*largeFrame)), 2)
	for name, row := range map[string]struct{ sentBytes, answers int }{
		"the whole write":      {len(write), 2},
		"a client that stalls": {len(write) / 2, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := start(t, nil)
			c := f.pipes.dial(t, "10.0.0.1")
			requireServed(t, c)
			f.service.serve = func(ctx context.Context, _ *api.API, r *api.Request, reply func(api.Reply)) {
				answer := api.Reply{Message: r.Body.ResponseKind()}
				if r.Body.Key() == int16(kmsg.Fetch) {
					context.AfterFunc(ctx, func() { reply(answer) })
					return
				}
				reply(answer)
			}
			_, err := c.Write(format.AppendRequest(nil, fetchRequest(12), 1))
			require.NoError(t, err, name)
			sent := make(chan error, 1)
			go func() {
				_, err := c.Write(write[:row.sentBytes])
				sent <- err
			}()
			synctest.Wait()

			began, done := time.Now(), make(chan error)
			go func() { done <- f.Shutdown(t.Context()) }()
			for range row.answers {
				readAnswer(t, c)
			}
			requireClosed(t, c)
			require.NoError(t, <-sent, name)
			require.NoError(t, <-done, name)
			require.LessOrEqual(t, time.Since(began), time.Second, name)
		})
	}
}

// A broker answers a waiting fetch when its context ends. That answer must not slip out while the socket is being closed (server.S16).
func TestShutdownSendsNoAnswerThatTheCloseItselfCauses(t *testing.T) {
	f := start(t, nil)
	waits, replied := make(chan struct{}), make(chan struct{})
	f.service.serve = func(ctx context.Context, _ *api.API, r *api.Request, reply func(api.Reply)) {
		context.AfterFunc(ctx, func() {
			reply(api.Reply{Direct: true, Message: r.Body.ResponseKind()})
			close(replied)
		})
		close(waits)
	}
	c, accepted := net.Pipe()
	f.pipes.conns <- lateClose{pipeConn{accepted, &net.TCPAddr{IP: net.ParseIP("10.0.0.1")}}, replied}
	send(t, c, 1, fetchRequest(12))
	<-waits
	done := make(chan error)
	go func() { done <- f.Shutdown(t.Context()) }()
	received, err := io.ReadAll(c)
	require.NoError(t, err)
	require.Empty(t, received)
	require.NoError(t, <-done)
}

// lateClose is a connection that stays open until a channel is closed.
type lateClose struct {
	net.Conn
	after <-chan struct{}
}

func (l lateClose) Close() error {
	<-l.after
	return l.Conn.Close()
}

// Some clients take the end of a stream for a refused login when only ApiVersions was answered, and do not come back.
func TestShutdownResetsConnectionsThatNothingWasServedOn(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	f := start(t, nil, Listener{Name: "TCP", Socket: l})
	dial := func() net.Conn {
		c, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { c.Close() })
		return c
	}
	silent, greeted, served := dial(), dial(), dial()
	send(t, greeted, 1, kmsg.NewPtrApiVersionsRequest())
	readAnswer(t, greeted)
	send(t, served, 1, metadataRequest())
	readAnswer(t, served)
	require.NoError(t, f.Shutdown(t.Context()))
	requireClosed(t, served)
	for _, c := range []net.Conn{silent, greeted} {
		_, err = c.Read(make([]byte, 1))
		require.ErrorIs(t, err, syscall.ECONNRESET)
	}
}

func TestShutdownGivesUpWhenItsContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, nil)
		var h held
		f.service.serve = h.serve
		c := f.pipes.dial(t, "10.0.0.1")
		send(t, c, 1, produceRequest(nil))
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, f.Shutdown(ctx), context.DeadlineExceeded)
		requireClosed(t, c)
		h.release(0) // the connection is gone by now
	})
}

func TestDrainIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, nil)
		var h held
		f.service.serve = h.serve
		c := f.pipes.dial(t, "10.0.0.1")
		send(t, c, 1, produceRequest(nil))
		begun := time.Now()
		synctest.Wait()
		require.NoError(t, f.Shutdown(t.Context()))
		require.Equal(t, drainTimeout, time.Since(begun))
		requireClosed(t, c)
	})
}

func TestManyAnswersAreCoalesced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, nil)
		var h held
		f.service.serve = h.serve
		c := f.pipes.dial(t, "10.0.0.1")
		for i := range 100 {
			send(t, c, int32(i), produceRequest(nil))
		}
		synctest.Wait()
		for i := 99; i >= 0; i-- {
			h.release(i)
		}
		synctest.Wait()
		b := make([]byte, 1<<20)
		n, err := c.Read(b) // one write of the server is at most one read of a pipe
		require.NoError(t, err)
		r := bytes.NewReader(b[:n])
		for i := range 100 {
			corr, _ := readAnswer(t, r)
			require.Equal(t, int32(i), corr, fmt.Sprint(n))
		}
	})
}
