// Package sasl is the server side of Kafka's SASL protocol as a state machine, with the contract of mechanisms and the
// simplest of them, PLAIN. It does no I/O and reads no clock.
//
//	initial --ApiVersions--> versioned --SaslHandshake--> exchanging --last token--> authenticated
//	   \-----------------SaslHandshake--------------------^    ^---SaslHandshake (KIP-368)---/
//
// Invariants:
//
//	sasl.A1  Admit returns Serve only between a completed exchange and the end of its lifetime.
//	sasl.A2  Re-authentication changes neither the user nor the mechanism.
//	sasl.A3  A failure is final: the session admits nothing afterwards.
//	sasl.A4  No error holds a password, a token or the name of an unknown user, which may be a mistyped password.
package sasl
