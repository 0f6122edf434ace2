package kind

import "time"

// Conversion is what a group hands to its successor of another kind, beside the records. It is not replicated.
type Conversion struct {
	// Deadlines holds the ends of the members' sessions, by member id. Without them, a group that converts again and again
	// would never remove a dead member.
	Deadlines map[string]time.Time
	// Settled is set if every member has its final assignment, so that a classic group need not rebalance.
	Settled bool
}

// FirstDeadline returns the end of the session of a member that a record creates. A conversion never extends a session.
func (e *Env) FirstDeadline(now time.Time, memberID string, session time.Duration) time.Time {
	deadline := now.Add(session)
	if e.Conversion == nil {
		return deadline
	}
	if inherited, ok := e.Conversion.Deadlines[memberID]; ok && inherited.Before(deadline) {
		return inherited
	}
	return deadline
}
