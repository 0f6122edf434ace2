package records

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/printable"
)

const unresolved = -1

var (
	errReadComplete = errors.New("all records were read")
	errRecordsAhead = errors.New("the leader's records have not arrived")
)

// readCursor is the progress in one partition. Its offsets are unresolved until the leader has answered.
type readCursor struct {
	from        logBound
	first, next int64
	stop        int64 // exclusive; stays unresolved without --until
	// problem is why the partition does not count as caught up, or nil. It has had one since problemSince.
	problem      error
	problemSince time.Time
	// An open transaction has ended the readable records at heldAt since heldSince, which is zero if there is none.
	// heldShown is set once the user knows.
	heldAt    int64
	heldSince time.Time
	heldShown bool
}

func newReadCursor(from logBound, now time.Time) *readCursor {
	return &readCursor{from: from, first: unresolved, next: unresolved, stop: unresolved, problem: errRecordsAhead, problemSince: now}
}

func (c *readCursor) done() bool { return c.stop != unresolved && c.next >= c.stop }

func (c *readCursor) setProblem(err error, now time.Time) {
	if c.problem == nil {
		c.problemSince = now
	}
	c.problem = err
}

func (c *readCursor) noteTransaction(held bool, at int64, now time.Time) {
	switch {
	case !held:
		c.heldSince = time.Time{}
	case c.heldSince.IsZero() || c.heldAt != at:
		c.heldAt, c.heldSince, c.heldShown = at, now, false
	}
}

// readState decides when reading is over. It does no I/O.
type readState struct {
	cursors      map[model.TopicPartition]*readCursor
	joined       bool      // always true without a group
	delivering   bool      // a slow output is neither idleness nor a fault of the cluster
	lastRecord   time.Time // or the start, or the last assignment
	lastProgress time.Time // also counts markers and empty batches
}

// verdict returns errReadComplete, a failure, or nil to go on. surveyed is when the last finished probe began.
func (s *readState) verdict(spec *readSpec, surveyed, now time.Time) error {
	expired := func(since time.Time) bool { return spec.patience > 0 && now.Sub(since) >= spec.patience }
	switch {
	case !s.joined && expired(s.lastProgress):
		return fmt.Errorf("group %s has not let us in within %v; --timeout gives more", printable.Escape(spec.group), spec.patience)
	case !s.joined || s.delivering:
		return nil
	}
	done, caughtUp, stuck := spec.bounded(), true, false
	for _, c := range s.cursors {
		if !c.done() {
			done = false
			caughtUp = caughtUp && c.problem == nil
			stuck = stuck || c.problem != nil && expired(c.problemSince)
		}
	}
	idle := surveyed.Sub(s.lastRecord) >= spec.idle
	switch {
	case done, spec.idle > 0 && idle && caughtUp:
		return errReadComplete
	case stuck && idle && surveyed.After(s.lastProgress) && expired(s.lastProgress):
		return fmt.Errorf("gave up after %v (--timeout gives more): %w", spec.patience, s.unread(nil))
	}
	return nil
}

// unread names the partitions with a problem other than ignored. It returns nil if there are none.
func (s *readState) unread(ignored error) error {
	byReason := map[string][]string{}
	for tp, c := range s.cursors {
		if !c.done() && c.problem != nil && !errors.Is(c.problem, ignored) {
			byReason[c.problem.Error()] = append(byReason[c.problem.Error()], tp.String())
		}
	}
	var lines []string
	for _, reason := range lists.SortedKeys(byReason) {
		lines = append(lines, fmt.Sprintf("cannot read %s: %s", admin.AbridgePartitions(byReason[reason]), reason))
	}
	if len(lines) == 0 {
		return nil
	}
	return errors.New(strings.Join(lines, "\n"))
}

// newlyHeld returns the partitions in which one open transaction has stopped the read since a time. It returns each only once.
func (s *readState) newlyHeld(since time.Time) (partitions []string) {
	for tp, c := range s.cursors {
		if !c.heldSince.IsZero() && !c.heldSince.After(since) && !c.heldShown {
			c.heldShown = true
			partitions = append(partitions, tp.String())
		}
	}
	return partitions
}

// interrupted returns the result of a read that the user has ended.
func (s *readState) interrupted(spec *readSpec) error {
	switch {
	case !s.joined:
		return fmt.Errorf("interrupted before group %s was joined", printable.Escape(spec.group))
	case spec.bounded():
		return errors.Join(errors.New("interrupted before the end of the records"), s.unread(errRecordsAhead))
	}
	return s.unread(errRecordsAhead)
}

// finished returns the ranges that have been read to their end, except for empty ones.
func (s *readState) finished() offsetRanges {
	ranges := offsetRanges{}
	for tp, c := range s.cursors {
		if c.done() && c.first != unresolved && c.first < c.stop {
			ranges[tp] = offsetRange{c.first, c.stop}
		}
	}
	return ranges
}

// extent returns how many offsets were read, and how many there are up to --until.
func (s *readState) extent() (done, total int64) {
	for _, c := range s.cursors {
		if c.first != unresolved && c.stop > c.first {
			done += max(min(c.next, c.stop)-c.first, 0)
			total += c.stop - c.first
		}
	}
	return done, total
}
