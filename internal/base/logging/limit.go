package logging

import (
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// Limit returns a logger that writes at most burst lines with the same level and message per period, and drops the rest. A
// broken or hostile peer then cannot fill the disk with log lines.
func Limit(l *zap.Logger, period time.Duration, burst int) *zap.Logger {
	return l.WithOptions(zap.WrapCore(func(c zapcore.Core) zapcore.Core {
		return limitedCore{c, &lineCounts{period: period, burst: burst, windows: map[lineKind]window{}}}
	}))
}

// limitedCore replaces zap's sampler, which takes 448 KiB. A broker has a limited logger for every other broker.
type limitedCore struct {
	zapcore.Core
	counts *lineCounts
}

func (c limitedCore) With(fields []zapcore.Field) zapcore.Core {
	return limitedCore{c.Core.With(fields), c.counts}
}

func (c limitedCore) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if !c.Enabled(e.Level) || !c.counts.admit(lineKind{e.Level, e.Message}, e.Time) {
		return checked
	}
	return c.Core.Check(e, checked)
}

// maxLineKinds bounds the messages that are counted apart. Further ones share a count for each level.
const maxLineKinds = 1024

type lineKind struct {
	level   zapcore.Level
	message string
}

type window struct {
	ends  time.Time
	lines int
}

type lineCounts struct {
	period time.Duration
	burst  int

	mu      sync.Mutex
	windows map[lineKind]window
}

func (c *lineCounts) admit(kind lineKind, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.windows[kind]; !known && len(c.windows) >= maxLineKinds {
		kind.message = ""
	}
	w := c.windows[kind]
	if !now.Before(w.ends) {
		w = window{ends: now.Add(c.period)}
	}
	w.lines++
	c.windows[kind] = w
	return w.lines <= c.burst
}
