// Package hostname chooses the name that listeners without a host advertise.
//
// Kafka asks Java for the canonical name at every start. Java takes the address of the machine's name, looks up the name of that
// address, and checks that this name leads back to it. Otherwise it uses the address itself. This package does the same, except
// that it prefers the machine's name to localhost, which no other machine could use.
//
// Certificates and clients depend on the name, so a node also remembers it in its directories. On the machine kafka1:
//
//   - A node that was registered as kafka1 before it had that file stays kafka1. Releases up to 0.7.0 did no lookup.
//   - A full name, such as kafka1.prod.example, stays until the resolver says that it does not lead to this machine. If the
//     resolver cannot tell, only another full name replaces it, as after an edit of /etc/hosts on a machine without a name server.
//   - Any other name stays only while the resolver fails, because it may be the result of an earlier failure.
//
// The file does not count on a machine with another name, such as a new container on the same volume.
package hostname
