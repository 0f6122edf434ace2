package loop

import (
	"context"
	"time"
)

// RepeatWhile runs task each time that interval has passed, until ctx ends. While the interval is 0 it sets no timer.
// It asks for the interval after each run, and when changed is woken.
func RepeatWhile(ctx context.Context, changed Hint, interval func() time.Duration, task func()) {
	var armed time.Duration
	var due <-chan time.Time
	for {
		if wanted := interval(); wanted == 0 {
			armed, due = 0, nil
		} else if wanted != armed {
			armed, due = wanted, time.After(wanted)
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-due:
			task()
			armed = 0
		}
	}
}
