// Package kraftest stands in for Apache Kafka's controllers in tests, on any net.Listener.
//
// A Quorum serves a metadata log by the rules of KRaft's Fetch and FetchSnapshot. A test either writes that log itself, or lets
// Relay copy it from a controller of kbroker, which then makes the decisions:
//
//	broker --Kafka's requests--> Quorum --all but ApiVersions, DescribeCluster and the fetches--> a controller-only kbroker
//	                               ^------------------ its records, translated ------------------+
//
// Invariants:
//
//	kraftest.T1  A request that Kafka would log as an error, or that endangers its quorum, closes the connection and is listed by Violations.
//	kraftest.T2  No answer has one of kbroker's tags.
package kraftest
