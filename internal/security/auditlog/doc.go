// Package auditlog writes the audit log: one JSON line for each change that a client asks for, each authentication, and
// optionally each decision of the authorizer and each read of records in the console. Any component records an Event; a
// nil *Log records nothing. docs/operate/logs.md describes the lines for users.
//
//	Record --> rate limit of the source --> queue in memory --> writer goroutine --> rotated file, or the node's log
//
// A source is one kind of event from one principal at one address.
//
// Invariants (tests cite them):
//
//	auditlog.AU1  Record never waits for the disk, and the memory of a line and of all waiting lines is bounded.
//	auditlog.AU2  A source cannot use up another's rate limit, nor more than half of the room that is left in the queue.
//	auditlog.AU3  No rate limit applies to a change that has or may have taken effect.
//	auditlog.AU4  Every event that is not written is counted in a metric, and later in a line that names its source.
//	auditlog.AU5  No line holds a secret, and no text from a client can break a line or forge a field.
//	auditlog.AU6  Enabled takes no lock and allocates nothing.
package auditlog
