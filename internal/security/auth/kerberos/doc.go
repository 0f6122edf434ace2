// Package kerberos is both halves of SASL/GSSAPI with Kerberos 5 (RFC 4752, RFC 4121). It is the only user of gokrb5.
//
//	client                      server
//	AP-REQ               -->
//	                     <--    AP-REP               only if the client asks for mutual authentication
//	(empty)              -->
//	                     <--    wrap(layers on offer)
//	wrap(layer, authzid) -->
//
// Kafka uses no security layer, so the session key ends with the exchange.
//
// Invariants:
//
//	kerberos.K1  The client's name and realm come from the ticket, which the KDC has sealed, never from the authenticator.
//	kerberos.K2  An authenticator is accepted once.
//	kerberos.K3  A panic of the library becomes an error. Its errors about keytabs, which quote their keys, are dropped.
package kerberos
