//go:build linux && (amd64 || arm64) && !nolinkname

package vfs

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// BenchmarkRoundTripBesideSyncs measures a round trip over TCP while as many goroutines as there are processors keep syncing files.
// The shorter the syncs, the larger the speedup, so put TMPDIR in memory. If it falls to 1 there, ordinary system calls will do.
func BenchmarkRoundTripBesideSyncs(b *testing.B) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(b, err)
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	require.NoError(b, err)
	server, err := listener.Accept()
	require.NoError(b, err)
	defer server.Close()
	var echo sync.WaitGroup
	defer func() { client.Close(); echo.Wait() }()
	echo.Go(func() { io.Copy(server, server) })
	dir := b.TempDir()
	measure := func(syncFile func(*os.File) error) time.Duration {
		var done atomic.Bool
		var syncers sync.WaitGroup
		defer func() { done.Store(true); syncers.Wait() }()
		for i := range runtime.GOMAXPROCS(0) {
			f, err := os.Create(filepath.Join(dir, fmt.Sprint(i)))
			require.NoError(b, err)
			syncers.Go(func() {
				defer f.Close()
				for !done.Load() {
					f.WriteAt([]byte{0}, 0)
					syncFile(f)
				}
			})
		}
		const trips, pause = 20, 2 * time.Millisecond
		start, buf := time.Now(), []byte{0}
		for range trips {
			time.Sleep(pause)
			_, err := client.Write(buf)
			require.NoError(b, err)
			_, err = client.Read(buf)
			require.NoError(b, err)
		}
		return time.Since(start)/trips - pause
	}
	var ordinary, waiting time.Duration
	for b.Loop() {
		ordinary += measure(func(f *os.File) error { return unix.Fdatasync(int(f.Fd())) })
		waiting += measure(datasync)
	}
	b.ReportMetric(float64(ordinary.Microseconds())/float64(b.N), "µs-ordinary")
	b.ReportMetric(float64(waiting.Microseconds())/float64(b.N), "µs-waiting")
	b.ReportMetric(float64(ordinary)/float64(waiting), "speedup")
}
