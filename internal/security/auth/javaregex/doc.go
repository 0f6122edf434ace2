// Package javaregex evaluates the regular expressions in Kafka's principal mapping rules the way java.util.regex does.
// Go's regexp cannot: it lacks lookarounds and possessive quantifiers, and it skips an empty match that follows another match.
// A rule that gave another name here would silently detach a user from their ACLs.
//
// Invariants:
//
//	javaregex.J1  A search that backtracks for longer than a second fails with an error.
//	javaregex.J2  A Pattern is safe for concurrent use.
package javaregex
