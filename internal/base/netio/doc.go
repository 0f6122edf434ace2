// Package netio sends bytes and file ranges over a connection, and sets socket options. Each system's fast path has its
// own file. On Linux, sendfile copies a range from the page cache to the socket, and MSG_MORE delays the preceding header
// so that both share packets.
//
// Connections that are not plain TCP (TLS, pipes of tests) and other systems read the file into a pooled buffer and write
// that. TLSConn batches the records of crypto/tls in both directions. The package opens nothing and starts no goroutine.
package netio
