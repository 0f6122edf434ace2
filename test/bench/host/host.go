// Package host tells how much the host of a virtual machine disturbs a measurement, and waits for a calm time.
package host

import (
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/prometheus/procfs"

	"github.com/kbroker/kbroker/test/bench/yardsticks"
)

const (
	// calmShare is the part of the time that the host of a virtual machine may withhold from a measurement of tails.
	calmShare = 0.01
	// calmProbe is long enough for the kernel's count of stolen time, which moves in steps of 10 ms.
	calmProbe = 3 * time.Second
	// timerPeriod is that of a steady writer.
	timerPeriod = 2 * time.Millisecond
)

// Shared keeps measurements out of the times in which other machines take the cores. It judges by the stolen time alone, never by
// the result, so it does not pick lucky figures.
type Shared struct {
	// Patience is the time that is left for waiting and repeating.
	Patience time.Duration
}

// AwaitCalm returns once a timer has run undisturbed for a while. A machine that is quite idle would show no stolen time.
func (h *Shared) AwaitCalm() {
	for ; h.Patience > 0; h.Patience -= calmProbe {
		var over atomic.Bool
		time.AfterFunc(calmProbe, func() { over.Store(true) })
		before := StolenTime()
		TimerLateness(&over)
		if (StolenTime() - before).Seconds() < calmShare/4*calmProbe.Seconds() {
			return
		}
	}
}

// Calmest repeats a measurement until the host has left it alone, three times at most. It returns the one with the least stolen time.
func Calmest[S any](h *Shared, stolenShare func(S) float64, measure func() (S, error)) (S, error) {
	best, err := measure()
	for try := 1; try < 3 && err == nil && stolenShare(best) > calmShare && h.Patience > 0; try++ {
		fmt.Fprintf(os.Stderr, "%.1f %% stolen: once more\n", 100*stolenShare(best))
		begin, left := time.Now(), h.Patience
		var s S
		if s, err = measure(); err == nil && stolenShare(s) < stolenShare(best) {
			best = s
		}
		h.Patience = left - time.Since(begin)
	}
	return best, err
}

// TimerLateness sleeps from one deadline to the next until over is set, and returns how late it woke each time.
func TimerLateness(over *atomic.Bool) (late []time.Duration) {
	for due := time.Now(); len(late) == 0 || !over.Load(); due = due.Add(timerPeriod) {
		yardsticks.SleepUntil(due)
		late = append(late, time.Since(due))
	}
	return late
}

// StolenTime returns how long the host has withheld a core since the boot, on average. It is 0 where the system does not tell.
func StolenTime() time.Duration {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return 0
	}
	stat, err := proc.Stat()
	if err != nil {
		return 0
	}
	return time.Duration(stat.CPUTotal.Steal / float64(len(stat.CPU)) * float64(time.Second))
}
