// Package pki is a minimal certificate authority for first clusters and for tests. It does no I/O.
//
// Invariants:
//
//	pki.K1  Keys are ECDSA P-256 in unencrypted PKCS#8, which Java, librdkafka and Go all read.
//	pki.K2  An issued certificate is valid for servers and for clients, because a node is both.
package pki
