// Package scramserver is the server side of a SCRAM exchange (RFC 5802, RFC 7677).
//
// It speaks Kafka's dialect, which general libraries do not: names and passwords are UTF-8 without SASLprep, and the
// extension tokenauth=true selects a delegation token (KIP-48).
//
// Invariants:
//
//	scramserver.R1  An exchange for an unknown user takes the same steps and ends with the same answer as one with a wrong password.
//	scramserver.R2  An exchange derives no key from a password: it costs a few hashes, whatever the number of iterations.
//	scramserver.R3  The proof covers a fresh nonce of the server, so a recorded exchange cannot be replayed.
package scramserver
