// Package keystore decodes the key stores and trust stores that Kafka's users have: PEM, PKCS12 and JKS. It recognizes the
// format by the content, as Java does for the last two. It does no I/O.
//
// Libraries decode PKCS12 and JKS. pbe.go, bags.go and the end of pkcs12.go add what they lack: encrypted PEM keys, PKCS12
// stores with rarer algorithms or no MAC, and trust stores that hold a key or were not written by Java.
//
// Invariants:
//
//	keystore.D1  No input causes a panic.
//	keystore.D2  No error contains a password or key material.
//	keystore.D3  A decoded key belongs to the first certificate of its chain, and each further certificate issued the one before it.
//	keystore.D4  A JKS or PKCS12 key store that serves as a trust store vouches for its own certificate and its trusted entries, as in
//	    Java. It does not vouch for the issuers in its chain.
package keystore
