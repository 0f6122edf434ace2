// Package admin answers an operator's questions about a cluster and carries out changes to it. The command line prints its
// results, and the console sends them as JSON. It is a plain Kafka client, so it has the permissions of its user and works with any
// Kafka-compatible cluster. Private requests add what only kbroker knows.
//
// This package has the single requests, and what all procedures share. A procedure of several steps belongs to a package below it
// that takes a *Client, such as moves, compaction, tiers, health, mirrors, keys or undo. The invariants hold there too.
//
// Invariants:
//
//  1. A broker that is down does not fail a question that the others can answer. The result has what they know, unknown
//     numbers are -1, and Lackf is told what is missing. A sum is a Figure, so it is unknown if one of its parts is.
//  2. The JSON field names are released: scripts depend on them. Lists are sorted, and an empty one encodes as [].
//  3. The number of requests depends on the number of brokers, not on that of topics or groups.
//  4. A call ends when its context does. A request to several brokers takes at most half of the time that is left.
package admin
