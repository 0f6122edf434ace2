package command

import (
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/internal/cli/output"
)

const (
	// EraseLine clears the current line of a terminal.
	EraseLine = "\r\x1b[K"
	barWidth  = 40
	// BarPeriod is the time between two drawings of a bar.
	BarPeriod = 100 * time.Millisecond
	// linePeriod keeps short runs silent, and the log of a long one small.
	linePeriod = 30 * time.Second
)

// Progress draws a bar on a terminal. Elsewhere it writes a line now and then. It is safe for concurrent use.
type Progress struct {
	// Activity begins the lines. It may be changed before the first use.
	Activity string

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

// NewProgress returns the progress of an activity, such as "restoring topics". Set gives it its total.
func NewProgress(w io.Writer, activity string) *Progress {
	p := &Progress{Activity: activity, w: w, terminal: output.IsTerminal(w)}
	p.mu.told = time.Now()
	return p
}

// NewAuditProgress returns the progress of reading all replicas of some partitions.
func NewAuditProgress(w io.Writer, partitions []audit.Partition) *Progress {
	p := NewProgress(w, "comparing replicas")
	for i := range partitions {
		if n := len(partitions[i].Replicas) - len(partitions[i].Offline); partitions[i].Worthwhile() {
			p.total += int64(n) * (partitions[i].End - partitions[i].Start)
		}
	}
	return p
}

// Add notes that offsets were read.
func (p *Progress) Add(offsets int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.done += offsets
	// Progress that cannot be shown is no failure.
	switch now := time.Now(); {
	case p.terminal && now.Sub(p.mu.drawn) >= BarPeriod:
		p.mu.drawn = now
		_, _ = io.WriteString(p.w, "\r"+Bar(p.mu.done, p.total))
	case !p.terminal && now.Sub(p.mu.told) >= linePeriod:
		p.mu.told = now
		_, _ = fmt.Fprintf(p.w, "%s: %d%% done\n", p.Activity, min(100*p.mu.done/max(p.total, 1), 100))
	}
}

// Clear takes the bar away, so that a line can be written in its place.
func (p *Progress) Clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mu.drawn.IsZero() {
		p.mu.drawn = time.Time{}
		_, _ = io.WriteString(p.w, EraseLine)
	}
}

// Bar renders the line. Records written during the audit can push the count above the total.
func Bar(done, total int64) string {
	part := min(float64(done)/float64(max(total, 1)), 1)
	full := int(part * barWidth)
	return fmt.Sprintf("[%s%s] %3d%%", strings.Repeat("#", full), strings.Repeat(" ", barWidth-full), int(part*100))
}

// Set moves the bar to an amount of a total that is only learned on the way. Its calls must not overlap with those of Add.
func (p *Progress) Set(done, total int64) {
	p.mu.Lock()
	p.mu.done, p.total = done, total
	p.mu.Unlock()
	p.Add(0)
}

// auditGCPercent is the GOGC value during an audit.
const auditGCPercent = 20

// CollectOften applies auditGCPercent until restore is called, unless the user has set GOGC.
func CollectOften() (restore func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	before := debug.SetGCPercent(auditGCPercent)
	return func() { debug.SetGCPercent(before) }
}
