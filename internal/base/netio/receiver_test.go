package netio

import (
	"bytes"
	"io"
	"net"
	"os"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// readBoth reads until want bytes have come in and returns them in order.
func readBoth(t *testing.T, r *Receiver, want, first, second int) []byte {
	t.Helper()
	var got []byte
	for len(got) < want {
		p, next := make([]byte, first), make([]byte, second)
		n, err := r.Read(p, next)
		require.NoError(t, err)
		got = append(got, p[:min(n, first)]...)
		got = append(got, next[:max(0, n-first)]...)
	}
	return got
}

func TestReadFillsBothPlacesInOrder(t *testing.T) {
	for name, pair := range map[string]func(testing.TB) (net.Conn, net.Conn){"tcp": tcpPair, "pipe": pipePair} {
		t.Run(name, func(t *testing.T) {
			a, b := pair(t)
			_, content := randomFile(t, 100_000)
			sent := make(chan error, 1)
			go func() { _, err := a.Write(content); sent <- err }()
			require.True(t, bytes.Equal(content, readBoth(t, NewReceiver(b), len(content), 999, 77)))
			require.NoError(t, <-sent)
			a.Close()
			_, err := NewReceiver(b).Read(make([]byte, 1), nil)
			require.ErrorIs(t, err, io.EOF)
		})
	}
}

func TestTryReadDoesNotWait(t *testing.T) {
	a, b := tcpPair(t)
	r := NewReceiver(b)
	_, err := r.TryRead(make([]byte, 1), nil)
	require.ErrorIs(t, err, ErrNothingYet)
	if runtime.GOOS != "linux" {
		return
	}
	_, err = a.Write([]byte("xyz"))
	require.NoError(t, err)
	p, next := make([]byte, 1), make([]byte, 10)
	require.Eventually(t, func() bool {
		n, err := r.TryRead(p, next)
		return err == nil && n == 3
	}, 10*time.Second, time.Millisecond)
	require.Equal(t, "x"+"yz", string(p)+string(next[:2]))
}

func TestReadEndsWithTheConnectionAndTheDeadline(t *testing.T) {
	_, b := tcpPair(t)
	r := NewReceiver(b)
	require.NoError(t, b.SetReadDeadline(time.Unix(1, 0)))
	_, err := r.Read(make([]byte, 1), nil)
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	b.Close()
	_, err = r.Read(make([]byte, 1), nil)
	require.ErrorIs(t, err, net.ErrClosed)
}

func TestReadAllocatesNothing(t *testing.T) {
	a, b := tcpPair(t)
	r, p, next := NewReceiver(b), make([]byte, 1), make([]byte, 10)
	require.Zero(t, testing.AllocsPerRun(100, func() {
		if _, err := a.Write(p); err != nil {
			t.Error(err)
		}
		if _, err := r.Read(p, next); err != nil {
			t.Error(err)
		}
	}))
}

// A low-water mark that outlasts its message, or exceeds the rest of it, would leave the reader waiting.
func TestExpectedMessagesOfAnySizeArrive(t *testing.T) {
	for _, encrypted := range []bool{false, true} {
		a, b := tcpPair(t)
		if encrypted {
			b, a = establish(t, b, a)
		}
		require.NoError(t, b.SetReadDeadline(time.Now().Add(time.Minute)))
		_, content := randomFile(t, 1<<20)
		r := NewReceiver(b)
		for _, size := range []int{1 << 20, 1, 256 << 10, 64<<10 - 1, 64 << 10, 5, 256<<10 + maxRecordBytes, 64<<10 + 1} {
			var sender sync.WaitGroup
			sender.Go(func() {
				for piece := range slices.Chunk(content[:size], 30_000) {
					time.Sleep(time.Millisecond) // the reader waits for every piece
					_, err := a.Write(piece)
					assert.NoError(t, err)
				}
			})
			got := make([]byte, size)
			for rest := got; len(rest) > 0; {
				r.Expect(len(rest))
				n, err := r.Read(rest, nil)
				require.NoError(t, err)
				rest = rest[n:]
			}
			sender.Wait()
			require.True(t, bytes.Equal(content[:size], got))
		}
	}
}
