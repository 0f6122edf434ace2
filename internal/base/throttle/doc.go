// Package throttle limits background transfers to a number of bytes per second. It has no clock and never waits: the caller passes the
// time and decides how to pause.
//
// A Pace enforces an operator's limit. A Background slows transfers down only while small writes compete with them.
//
// Invariant: the debt is kept in bytes, not as a deadline, so a changed rate applies at once to what was already transferred.
package throttle
