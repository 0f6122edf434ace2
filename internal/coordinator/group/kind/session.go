package kind

import (
	"time"

	"github.com/kbroker/kbroker/internal/coordinator"
)

const (
	// pauseThreshold is how late a timer must fire to show that the process was paused.
	pauseThreshold = 500 * time.Millisecond
	// pauseGrace is how long the server gets after a pause to read the heartbeats in its sockets.
	pauseGrace = 2 * time.Second
)

// Session is a deadline for a member's next request. After a pause of the process (a frozen virtual machine, SIGSTOP), that
// request may lie unread in a socket. So deadlines that fall in or just after a pause are extended. Each is extended only
// once: an overloaded coordinator still removes dead members.
//
// The zero value needs Init. A Session must not be copied after that.
type Session struct {
	env      *Env
	timer    coordinator.Timer
	deadline time.Time
	extended bool
}

// Init sets the function that runs, as an operation of the shard, when the deadline passes.
//
//go:noinline
func (s *Session) Init(env *Env, expired func(now time.Time) coordinator.Result) {
	s.env = env
	s.timer.Fire = func(now time.Time) coordinator.Result {
		if now.Sub(s.deadline) >= pauseThreshold {
			env.graceEnd = now.Add(pauseGrace)
		}
		if s.extended || !now.Before(env.graceEnd) {
			return expired(now)
		}
		s.Set(env.graceEnd)
		s.extended = true
		return coordinator.ReadOnly()
	}
}

// Set replaces the deadline.
func (s *Session) Set(deadline time.Time) {
	s.deadline, s.extended = deadline, false
	s.env.Timers.Set(&s.timer, deadline)
}

// Cancel removes the deadline, if there is one.
func (s *Session) Cancel() { s.env.Timers.Cancel(&s.timer) }

// Deadline returns the deadline that was last set.
func (s *Session) Deadline() time.Time { return s.deadline }

// Armed reports whether a deadline is set.
func (s *Session) Armed() bool { return s.timer.Armed() }
