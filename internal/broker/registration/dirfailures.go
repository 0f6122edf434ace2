package registration

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

// dirFailures tracks whether heartbeats have reported all failed directories.
type dirFailures struct {
	mu struct {
		sync.Mutex
		count int
		// unreportedSince is the time of the oldest unreported failure, or zero.
		unreportedSince time.Time
	}
}

// state returns the number of failures and the time of the oldest unreported one.
func (f *dirFailures) state() (count int, unreportedSince time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.count, f.mu.unreportedSince
}

// reported records that the controller knows of the first count failures.
func (f *dirFailures) reported(count int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.count == count {
		f.mu.unreportedSince = time.Time{}
	}
}

// checkDirs returns an error if the broker must exit, as Kafka does. Either no directory is left, or the controller has not heard of a
// failure in time and still names this broker as the leader of offline logs.
func (c *Client) checkDirs() error {
	var errs []error
	for _, d := range c.o.Dirs {
		if d.Err() != nil {
			errs = append(errs, d.Err())
		}
	}
	if len(errs) == len(c.o.Dirs) {
		return fmt.Errorf("all log directories have failed: %w", errors.Join(errs...))
	}
	limit := c.o.Config().Log.DirFailureTimeout
	if _, since := c.dirFailures.state(); !since.IsZero() && time.Since(since) > limit {
		return fmt.Errorf("the controller could not be told within log.dir.failure.timeout.ms (%s) that a log directory has failed: %w", limit, errors.Join(errs...))
	}
	return nil
}

// DirFailed tells the controller at once that a directory has gone offline, so that other brokers take over. It does not block.
func (c *Client) DirFailed() {
	f := &c.dirFailures
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.count++
	if f.mu.unreportedSince.IsZero() {
		f.mu.unreportedSince = time.Now()
	}
	c.HeartbeatNow()
}
