// Package throttle limits background transfers to a number of bytes per second. It has no clock and never waits: the caller passes the
// time and decides how to pause.
//
// Bucket is the one rate limiter. On top of it, a Pace enforces an operator's limit, and a Background slows transfers down
// only while small writes compete with them.
//
// Invariant: the debt is kept in bytes, not as a deadline, so a changed rate applies at once to what was already transferred.
package throttle
