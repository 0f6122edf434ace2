// Package live is a running node's part in a takeover from Apache Kafka. A broker outside the quorum learns from its first
// contact whether the controllers are Kafka's, follows them while they are, and leaves them at the handover (broker.go,
// leave.go). A dedicated controller waits for the handover on the directory of one of Kafka's (successor.go), and a split
// node runs such a controller in its own process (host.go).
package live
