package records

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// meterDelay keeps the progress line away from short commands.
const meterDelay = time.Second

// regularSize returns the size of a stream that is a regular file.
func regularSize(stream any) (size int64, regular bool) {
	if f, ok := stream.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return info.Size(), true
		}
	}
	return 0, false
}

// recordMeter counts records and draws a progress line. Messages are written through it, so that they replace the line.
// It is safe for concurrent use.
type recordMeter struct {
	records, bytes atomic.Int64
	done, total    atomic.Int64 // in any unit; total is 0 if unknown

	w  io.Writer
	mu struct {
		sync.Mutex
		drawn bool
	}
}

// transfer is a cluster that a command reads records from or writes them to.
type transfer struct {
	*command.Remote
	meter *recordMeter // set by beginTransfer
}

func newTransfer(o command.Options, c *cobra.Command) *transfer {
	return &transfer{Remote: o.Remote(c)}
}

// beginTransfer prepares a command that moves records. It draws their progress if show is set, until end is called.
func (r *transfer) beginTransfer(ctx context.Context, show bool) (end func()) {
	if r.Interrupted != nil {
		context.AfterFunc(ctx, r.Interrupted)
	}
	m := &recordMeter{w: r.Err}
	r.meter, r.Err = m, m
	if !show {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var drawing sync.WaitGroup
	drawing.Go(func() {
		for start, pause := time.Now(), meterDelay; admin.Sleep(ctx, pause) == nil; pause = command.BarPeriod {
			m.draw(time.Since(start))
		}
		_, _ = m.Write(nil) // erases the line
	})
	return func() { cancel(); drawing.Wait() }
}

func (m *recordMeter) count(rec *kgo.Record) { m.add(len(rec.Key) + len(rec.Value)) }

func (m *recordMeter) add(bytes int) {
	m.records.Add(1)
	m.bytes.Add(int64(bytes))
}

func (m *recordMeter) setExtent(done, total int64) {
	m.done.Store(done)
	m.total.Store(total)
}

func (m *recordMeter) draw(elapsed time.Duration) {
	line := fmt.Sprintf("%s, %.1f MiB/s", output.Plural(int(m.records.Load()), "record"),
		float64(m.bytes.Load())/(1<<20)/elapsed.Seconds())
	if total := m.total.Load(); total > 0 {
		line = command.Bar(m.done.Load(), total) + " " + line
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.drawn = true
	_, _ = io.WriteString(m.w, command.EraseLine+line) // a line that cannot be drawn is no failure
}

// Write erases the progress line and writes a message.
func (m *recordMeter) Write(p []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.drawn {
		m.mu.drawn = false
		_, _ = io.WriteString(m.w, command.EraseLine) // the next write reports a failure
	}
	return m.w.Write(p)
}

// meteredReader counts the bytes of the input as progress.
type meteredReader struct {
	in    io.Reader
	meter *recordMeter
}

func (r meteredReader) Read(p []byte) (int, error) {
	n, err := r.in.Read(p)
	r.meter.done.Add(int64(n))
	return n, err
}
