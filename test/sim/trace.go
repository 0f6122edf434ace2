package sim

import (
	"fmt"
	"strings"
	"sync"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// trace is what happened, a line each. Without one a run costs half.
type trace struct {
	w     *world
	mu    sync.Mutex // timers of the code under test log, too
	lines []string
}

// note adds a line; nil stands for the world.
func (w *world) note(n *node, format string, args ...any) {
	if w.trace == nil {
		return
	}
	who := "       "
	if n != nil {
		who = fmt.Sprintf("node %d ", n.id)
	}
	w.trace.mu.Lock()
	defer w.trace.mu.Unlock()
	w.trace.lines = append(w.trace.lines, fmt.Sprintf("%7.2f %s", w.now.Seconds(), who)+fmt.Sprintf(format, args...))
}

// shortLines is how much of a trace is printed when a seed fails.
const shortLines = 120

// short is the end of the trace without what the code under test has logged.
func (t *trace) short() string {
	var lines []string
	for _, l := range t.lines {
		if !strings.Contains(l, logged) {
			lines = append(lines, l)
		}
	}
	return strings.Join(lines[max(0, len(lines)-shortLines):], "\n")
}

// logged marks lines of the code under test.
const logged = "  | "

// logger shows what the code under test logs.
func (t *trace) logger(l *life) *zap.Logger {
	if t == nil {
		return zap.NewNop()
	}
	enc := zapcore.NewConsoleEncoder(zapcore.EncoderConfig{MessageKey: "m", NameKey: "n", EncodeLevel: zapcore.CapitalLevelEncoder, ConsoleSeparator: " "})
	return zap.New(zapcore.NewCore(enc, logSink{t, l}, zapcore.DebugLevel))
}

type logSink struct {
	t *trace
	l *life
}

func (s logSink) Write(b []byte) (int, error) {
	if !s.l.dead {
		s.t.w.note(s.l.node, logged+"%s", strings.TrimSpace(string(b)))
	}
	return len(b), nil
}

func (s logSink) Sync() error { return nil }

func (w *world) notePartition(tp model.TopicPartition, p *metadata.Partition) {
	if w.trace == nil {
		return
	}
	line := fmt.Sprintf("%s: leader %d epoch %d/%d isr %v replicas %v incarnations %v", tp, p.Leader, p.LeaderEpoch, p.PartitionEpoch, p.ISR, p.Replicas, p.Incarnations)
	for _, l := range []struct {
		name string
		ids  []int32
	}{{"elr", p.ELR}, {"last known", p.LastKnownELR}, {"former", p.FormerISR.Members()},
		{"adding", p.Adding}, {"removing", p.Removing}} {
		if len(l.ids) > 0 {
			line += fmt.Sprintf(" %s %v", l.name, l.ids)
		}
	}
	w.note(nil, "%s", line)
}
