// Package clienttable counts what each client of a broker does, for kbroker client list.
//
// A connection counts its requests in its own Meter. The Table empties the meters every Interval, when it is read, and when a
// connection ends. A full table adds its lightest clients to one row for their user and host, and the lightest of those rows to one last row.
// The bytes of records are counted once more for each client and topic, and the lightest of those rows are added up by topic.
//
// Invariants (tests cite them):
//
//	clienttable.T1  Counting a request allocates nothing, and takes no lock that another connection takes.
//	clienttable.T2  The number of rows and the size of each are bounded.
//	clienttable.T3  The clients with the most connections, or the most of any count, keep their rows.
//	clienttable.T4  Every count is in exactly one row until it is too old.
//
// Lock order: Table.mu, then Table.open or a Meter's lock.
package clienttable
