package cli

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/kbroker/kbroker/internal/admin/audit"
)

const (
	eraseLine = "\r\x1b[K"
	barWidth  = 40
	barPeriod = 100 * time.Millisecond
	// linePeriod keeps short runs silent, and the log of a long one small.
	linePeriod = 30 * time.Second
)

// progress draws a bar on a terminal. Elsewhere it writes a line now and then. It is safe for concurrent use.
type progress struct {
	w        io.Writer
	terminal bool
	total    int64

	mu struct {
		sync.Mutex
		done  int64
		drawn time.Time // zero when there is no bar on the screen
		told  time.Time // the start, or the last line
	}
}

func newProgress(w io.Writer, partitions []audit.Partition) *progress {
	p := &progress{w: w, terminal: isTerminal(w)}
	p.mu.told = time.Now()
	for i := range partitions {
		if n := len(partitions[i].Replicas) - len(partitions[i].Offline); n > 1 {
			p.total += int64(n) * (partitions[i].End - partitions[i].Start)
		}
	}
	return p
}

// add notes that offsets were read.
func (p *progress) add(offsets int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.done += offsets
	// Progress that cannot be shown is no failure.
	switch now := time.Now(); {
	case p.terminal && now.Sub(p.mu.drawn) >= barPeriod:
		p.mu.drawn = now
		_, _ = io.WriteString(p.w, "\r"+bar(p.mu.done, p.total))
	case !p.terminal && now.Sub(p.mu.told) >= linePeriod:
		p.mu.told = now
		_, _ = fmt.Fprintf(p.w, "comparing replicas: %d%% read\n", min(100*p.mu.done/max(p.total, 1), 100))
	}
}

// clear takes the bar away, so that a line can be written in its place.
func (p *progress) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mu.drawn.IsZero() {
		p.mu.drawn = time.Time{}
		_, _ = io.WriteString(p.w, eraseLine)
	}
}

// bar renders the line. Records written during the audit can push the count above the total.
func bar(done, total int64) string {
	part := min(float64(done)/float64(max(total, 1)), 1)
	full := int(part * barWidth)
	return fmt.Sprintf("[%s%s] %3d%%", strings.Repeat("#", full), strings.Repeat(" ", barWidth-full), int(part*100))
}
