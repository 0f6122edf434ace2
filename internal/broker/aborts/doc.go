// Package aborts finds the batches of aborted transactions in the result of a read, as a read_committed consumer does. It is pure.
package aborts
