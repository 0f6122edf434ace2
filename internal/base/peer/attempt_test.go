package peer

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// sender is a Link or a Pool.
type sender struct {
	do    func(context.Context) error
	close func()
}

func forLinkAndPool(t *testing.T, lookUp func(attempt int32) time.Duration, test func(*testing.T, *node, sender)) {
	for _, kind := range []string{"link", "pool"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t)
				defer n.close()
				var attempts atomic.Int32
				o := n.options()
				o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
					if !loop.Sleep(ctx, lookUp(attempts.Add(1)), nil) {
						return nil, ctx.Err()
					}
					return n.options().Dial(ctx, network, address)
				}
				link, pool := NewLink(o, func() (string, error) { return address, nil }), NewPool(o)
				s := sender{close: func() {
					link.Close()
					pool.Close()
				}}
				defer s.close()
				s.do = func(ctx context.Context) (err error) {
					ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
					defer cancel()
					if kind == "link" {
						_, err = link.Do(ctx, fetch())
					} else {
						_, err = pool.Do(ctx, address, fetch())
					}
					return err
				}
				test(t, n, s)
			})
		})
	}
}

func fiveSeconds(int32) time.Duration { return 5 * time.Second }

// peer.P6
func TestAnAttemptOutlivesItsRequest(t *testing.T) {
	forLinkAndPool(t, fiveSeconds, func(t *testing.T, n *node, s sender) {
		began := time.Now()
		require.ErrorIs(t, s.do(t.Context()), context.DeadlineExceeded)
		require.ErrorIs(t, s.do(t.Context()), context.DeadlineExceeded)
		require.NoError(t, s.do(t.Context()))
		require.Equal(t, 5*time.Second, time.Since(began))
		time.Sleep(10 * time.Second)
		require.EqualValues(t, 1, n.opened.Load(), "the later attempts have ended")
	})
}

func TestALateConnectionWaitsForTheNextRequest(t *testing.T) {
	forLinkAndPool(t, fiveSeconds, func(t *testing.T, _ *node, s sender) {
		require.Error(t, s.do(t.Context()))
		time.Sleep(idleAge / 2)
		require.NoError(t, s.do(t.Context()))
	})
}

func TestALateConnectionThatNobodyWantsIsClosed(t *testing.T) {
	forLinkAndPool(t, fiveSeconds, func(t *testing.T, n *node, s sender) {
		unused := len(n.net.Open())
		require.Error(t, s.do(t.Context()))
		time.Sleep(2 * idleAge)
		require.Len(t, n.net.Open(), unused)

		require.Error(t, s.do(t.Context()))
		s.close()
		time.Sleep(idleAge / 2)
		require.EqualValues(t, 1, n.opened.Load(), "Close ends an attempt")
	})
}

func TestAnAttemptAtAVanishedAddressDelaysNoLaterRequest(t *testing.T) {
	firstHangs := func(attempt int32) time.Duration {
		if attempt == 1 {
			return time.Hour
		}
		return time.Millisecond
	}
	forLinkAndPool(t, firstHangs, func(t *testing.T, _ *node, s sender) {
		require.Error(t, s.do(t.Context()))
		require.NoError(t, s.do(t.Context()))
	})
}

func TestTheFirstAddressThatAnswersIsTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		defer n.close()
		n.net.Isolate("dead")
		dial := func(addresses ...string) (time.Duration, error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began := time.Now()
			socket, err := dialFirst(ctx, n.options().Dial, "tcp", addresses)
			if err == nil {
				require.NoError(t, socket.Close())
			}
			return time.Since(began), err
		}
		for want, addresses := range map[time.Duration][]string{0: {"closed:1", address, "dead:1"}, nextAddressDelay: {"dead:1", address}} {
			took, err := dial(addresses...)
			require.NoError(t, err)
			require.Equal(t, want, took)
		}
		_, err := dial("closed:1", "dead:1")
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
	})
}

func TestOnlyASharedNameBeginsWithAnyAddress(t *testing.T) {
	for ctx, want := range map[context.Context]int{t.Context(): 1, ForSharedName(t.Context()): 3} {
		first := map[string]bool{}
		for range 200 {
			first[inOrder(ctx, []string{"a", "b", "c"})[0]] = true
		}
		require.Len(t, first, want)
	}
}
