// Package handover replaces Apache Kafka's controllers in place while the brokers keep serving. A Successor holds the directory of
// a stopped KRaft voter. Once a majority of the voters have one, they close their directories to Kafka, agree on the seed, which is
// the first image of kbroker's quorum, and install it.
//
//	Kafka's <--> Waiting --majority present, approved--> Sealed --majority accepted one seed--> Serving
//
// machine.go decides, store.go keeps the files, and peers.go reads the status of the other controllers. No controller writes to
// another. docs/internals/takeover.md has the reasons.
//
// Invariants (tests cite them):
//
//	handover.H1  No seed is installed before a majority of KRaft's voters are sealed. KRaft can commit nothing from then on.
//	handover.H2  The seed comes from the newest log of such a majority, so it holds everything that KRaft has ever committed.
//	handover.H3  All controllers install the same seed, or a later image of the quorum that began with it.
//	handover.H4  A directory stays unchanged until a majority is present and its newest log approves, or the handover has happened.
//	handover.H5  A status is durable before it is published. After a crash, exactly one of the two programs can run the controller.
package handover
