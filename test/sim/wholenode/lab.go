package wholenode

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/kbroker/kbroker/internal/base/memnet"
)

// Drill is a script for whole nodes.
type Drill struct {
	Name   string
	script func(*lab)
}

// Drills returns all drills, always in the same order.
func Drills() []Drill {
	return slices.Concat(livenessDrills(), copyDrills(), recoveryDrills(), diskDrills(), healthDrills())
}

// Outcome is the result of a run.
type Outcome struct {
	// Violation is the broken promise that has ended the run. It is empty if there was none.
	Violation string
	Trace     []string
}

// Run runs the drill. It must be called in a synctest bubble, where it leaves no goroutine behind. Lines that the nodes have
// logged contain logMark.
func (d *Drill) Run(seed uint64, logMark string) Outcome {
	l := &lab{rng: rand.New(rand.NewPCG(seed, 0)), net: memnet.New(), began: time.Now(), logMark: logMark}
	l.net.SetDefaultDelay(l.between(time.Millisecond, 5*time.Millisecond))
	violation := l.play(d.script)
	if violation != "" {
		l.note("FAULT %s", violation)
	}
	trace := l.lines()
	for _, cleanup := range slices.Backward(l.cleanups) {
		cleanup()
	}
	l.background.Wait()
	return Outcome{violation, trace}
}

// lab is one run. Only the script's goroutine uses it, except for note and logger.
type lab struct {
	rng      *rand.Rand
	net      *memnet.Network
	began    time.Time
	logMark  string
	clusters []*cluster
	// cleanups run in reverse order when the script has ended.
	cleanups []func()
	// background counts the goroutines that have to end afterwards.
	background sync.WaitGroup

	trace struct {
		sync.Mutex
		lines []string
	}
}

// brokenPromise unwinds a script.
type brokenPromise string

// play runs a script, checks the records of the clusters that still run, and returns the first violation.
func (l *lab) play(script func(*lab)) (violation string) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case brokenPromise:
			violation = string(p)
		default:
			panic(p)
		}
	}()
	script(l)
	for _, c := range l.clusters {
		if len(c.runningBrokers()) > 0 {
			c.verifyRecords()
		}
	}
	return ""
}

// fail ends the run.
func (l *lab) fail(format string, args ...any) { panic(brokenPromise(fmt.Sprintf(format, args...))) }

func (l *lab) must(what string, err error) {
	if err != nil {
		l.fail("%s: %v", what, err)
	}
}

// later registers the end of a fault, and returns a function that brings it forward.
func (l *lab) later(end func()) func() {
	end = sync.OnceFunc(end)
	l.cleanups = append(l.cleanups, end)
	return end
}

const (
	// patience is how long a cluster may take for anything that has no limit of its own.
	patience     = 2 * time.Minute
	pollInterval = 100 * time.Millisecond
)

// within repeats an attempt until it succeeds. The run fails if that takes longer than limit.
func (l *lab) within(limit time.Duration, what string, attempt func() error) {
	for end := time.Now().Add(limit); ; time.Sleep(pollInterval) {
		late := time.Now().After(end)
		err := attempt()
		if late {
			l.fail("it takes more than %s until %s: %v", limit, what, err)
		}
		if err == nil {
			return
		}
	}
}

func (l *lab) await(what string, attempt func() error) { l.within(patience, what, attempt) }

// between returns a random duration.
func (l *lab) between(lo, hi time.Duration) time.Duration {
	return lo + time.Duration(l.rng.Int64N(int64(hi-lo)+1))
}

func (l *lab) coin() bool { return l.rng.IntN(2) == 0 }

// shuffled returns machines in a random order.
func (l *lab) shuffled(machines []*machine) []*machine {
	machines = slices.Clone(machines)
	l.rng.Shuffle(len(machines), func(i, j int) { machines[i], machines[j] = machines[j], machines[i] })
	return machines
}

func (l *lab) note(format string, args ...any) {
	l.trace.Lock()
	defer l.trace.Unlock()
	l.trace.lines = append(l.trace.lines, fmt.Sprintf("%7.2f ", time.Since(l.began).Seconds())+fmt.Sprintf(format, args...))
}

func (l *lab) lines() []string {
	l.trace.Lock()
	defer l.trace.Unlock()
	return slices.Clone(l.trace.lines)
}

// logger adds what a node logs to the trace.
func (l *lab) logger(host string) *zap.Logger {
	encoder := zapcore.NewConsoleEncoder(zapcore.EncoderConfig{
		MessageKey: "m", NameKey: "n", LevelKey: "l", EncodeLevel: zapcore.CapitalLevelEncoder, ConsoleSeparator: " ",
	})
	return zap.New(zapcore.NewCore(encoder, zapcore.AddSync(logSink{l, host}), zapcore.InfoLevel))
}

type logSink struct {
	lab  *lab
	host string
}

func (s logSink) Write(b []byte) (int, error) {
	s.lab.note("%s%s%s", s.host, s.lab.logMark, strings.TrimSpace(string(b)))
	return len(b), nil
}
