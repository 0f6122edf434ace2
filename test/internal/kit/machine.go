package kit

import (
	"errors"
	"fmt"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// ErrInconclusive marks a run that has shown neither a fault nor its absence. It fails its suite like any other error.
var ErrInconclusive = errors.New("inconclusive")

const (
	// starvedShare is the part of a core below which time limits say nothing about a broker. On two cores, a thread gets that little
	// beside 16 other busy ones.
	starvedShare = 1.0 / 8
	// probeWork is many of the scheduler's time slices, because a thread that has slept gets its first one at once.
	probeWork = 100 * time.Millisecond
)

// Overdue takes the error of something that was not done in time, and adds whether the machine explains that. If a busy thread
// hardly gets a core, the result wraps ErrInconclusive. Wrong data is never overdue: do not pass such an error.
func Overdue(err error) error { return overdueAt(coreShare(), err) }

func overdueAt(share float64, err error) error {
	if share < starvedShare {
		return fmt.Errorf("%w, because a busy thread gets only %.0f%% of a core; repeat this on a calm machine: %w", ErrInconclusive, 100*share, err)
	}
	return fmt.Errorf("%w\nthe machine is not overloaded: a busy thread gets %.0f%% of a core", err, 100*share)
}

// coreShare measures the part of a core that a busy thread gets now. Unlike the load average, that also shows a container's CPU limit.
// It reads the kernel's clocks, so that it works in virtual time too.
func coreShare() float64 {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	read := func(clock int32) time.Duration {
		var now unix.Timespec
		if err := unix.ClockGettime(clock, &now); err != nil {
			panic(err) // Linux and macOS have both clocks.
		}
		return time.Duration(now.Nano())
	}
	began, before := read(unix.CLOCK_MONOTONIC), read(unix.CLOCK_THREAD_CPUTIME_ID)
	var worked time.Duration
	for worked < probeWork {
		worked = read(unix.CLOCK_THREAD_CPUTIME_ID) - before
	}
	return float64(worked) / float64(read(unix.CLOCK_MONOTONIC)-began)
}
