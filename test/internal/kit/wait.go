package kit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kbroker/kbroker/test/internal/load"
)

// Patience is the default limit of a wait. It only has to be long enough for a busy machine.
const Patience = load.Patience

// pollInterval is the usual pause between two attempts.
const pollInterval = 100 * time.Millisecond

// ErrWrongData marks an answer that contradicts what was acknowledged. Asking again does not excuse it, so it ends every wait.
var ErrWrongData = errors.New("wrong data")

// Wrongf returns an error that wraps ErrWrongData.
func Wrongf(format string, a ...any) error {
	return fmt.Errorf("%w: %s", ErrWrongData, fmt.Sprintf(format, a...))
}

// Wait says how an attempt is repeated. The zero value suits most tests.
type Wait struct {
	// Patience limits each attempt, and the time during which attempts are repeated.
	Patience time.Duration
	// Pause is a fixed time between two attempts, for waits whose length is measured. By default the pause grows with the time
	// waited, which leaves a busy machine to the nodes.
	Pause time.Duration
	// Final, if set, recognizes further errors that another attempt cannot cure.
	Final func(error) bool
	// Abort, if set, runs before each attempt. An error ends the wait, for example because a node has crashed.
	Abort func() error
}

// For repeats an attempt until it succeeds. what completes the sentence "waited 2m0s for ...".
func (w Wait) For(ctx context.Context, what string, attempt func(context.Context) error) error {
	patience := cmp.Or(w.Patience, Patience)
	begin := time.Now()
	var last error
	for {
		if w.Abort != nil {
			if err := w.Abort(); err != nil {
				return fmt.Errorf("stopped waiting for %s: %w", what, err)
			}
		}
		limited, cancel := context.WithTimeout(ctx, patience)
		err := attempt(limited)
		interrupted := limited.Err() != nil
		cancel()
		if err == nil || errors.Is(err, ErrWrongData) || (w.Final != nil && w.Final(err)) {
			return err
		}
		if interrupted {
			// An attempt that was cut short often says only that. The one before it tells what was missing.
			err = errors.Join(last, err)
		}
		last = err
		if time.Since(begin) >= patience {
			return Overdue(fmt.Errorf("waited %s for %s: %w", patience, what, last))
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("stopped waiting for %s (%w): %w", what, context.Cause(ctx), last)
		case <-time.After(cmp.Or(w.Pause, pollInterval+time.Since(begin)/20)):
		}
	}
}

// Until is For with a condition that cannot say what is missing. what states the condition, such as "the node responds".
func (w Wait) Until(ctx context.Context, what string, holds func() bool) error {
	return w.For(ctx, "a condition", func(context.Context) error {
		if !holds() {
			return fmt.Errorf("it is not true that %s", what)
		}
		return nil
	})
}
