// Package copies has the types with which the parts of a broker, and the brokers of a cluster, tell each other where deleted values
// may remain. Package internal/broker/erasure draws the conclusions.
package copies
