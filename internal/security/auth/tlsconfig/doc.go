// Package tlsconfig turns Kafka's ssl.* settings into crypto/tls configurations, for listeners and for clients. It also names
// the principal of a client certificate and replaces certificates while a node runs.
//
// An Endpoint holds the settings of one listener name. A node uses it both to accept connections and to dial the same
// listener of other nodes.
//
// Invariants:
//
//	tlsconfig.T1  A handshake sees one complete set of keys and trusted certificates. A reload that fails changes nothing.
//	tlsconfig.T2  A reload changes only the two stores. It keeps the certificate's subject and host names, unless
//	    ssl.allow.dn.changes or ssl.allow.san.changes is set.
//	tlsconfig.T3  On a listener between nodes, a node that has reloaded and one that has not accept each other.
//	tlsconfig.T4  A client always verifies the server's chain. Only the check of the host name can be turned off.
//	tlsconfig.T5  An error is one line, names the setting, and contains no secret.
//	tlsconfig.T6  Every handshake, a resumed one too, verifies the chain and then checks it for revocation.
package tlsconfig
