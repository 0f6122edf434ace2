// Package readers judges compacted topics as applications do. A consumer that reads one from its start, within
// delete.retention.ms, must reach the end, get no offset twice and hold the true table. test/suites.md says how to run it.
//
// Each client library runs in a process of its own, its driver, which makes many reads at once. A driver gets the brokers'
// addresses as its last argument, and these lines on its standard input:
//
//	read ID TOPIC ISOLATION RACK PAUSE_MS SLOW_MS   a new consumer reads partition 0 from its start
//	stop ID                                         that consumer is closed
//
// For its first SLOW_MS, a read sleeps for PAUSE_MS after each record. Such a read also has small fetches and buffers, because
// the client would otherwise fetch the whole small topic at once. A driver prints:
//
//	ID record OFFSET KEY VALUE   key and value are hexadecimal, and a tombstone's value is empty
//	ID error TEXT                the client has returned an error; the driver goes on, as an application would
//
// A driver filters nothing and does not know where the topic ends. All judging is in judge_test.go.
//
// away_test.go has readers with state, Kafka Streams among them, return after a long absence, on kbroker and on Apache Kafka.
// tables_test.go has three of the libraries write tables, to judge what kbroker's commands do to them. examples_test.go runs
// the programs and commands of docs/start/tables.md.
package readers
