// Package reading has the notes that the metadata keep about the readers of compacted partitions: where a client began, what a
// client or a group has missed, and what an operator has acknowledged. docs/internals/own-offsets.md explains them.
//
// Several brokers write notes about the same reader, and their requests may be late or repeated. So a note is never replaced. It is
// merged with the stored one, and it does not matter which of the two came first.
package reading
