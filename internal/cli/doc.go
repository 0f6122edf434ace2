// Package cli holds the subcommands of kbroker that administer a cluster, and adds them and those of its subpackages to the
// root command in cmd/kbroker. A command parses its arguments, calls package admin and prints the result. It is a plain
// Kafka client, so it works with any Kafka-compatible cluster.
//
// Invariants:
//
//  1. Results go to Options.Out and nothing else does; notes, warnings and errors go to Options.Err.
//  2. With --json every command writes JSON: one value, or one per line where results come one by one.
//  3. No command changes more than it was asked for: resetting a group only shows its plan unless --execute is given.
//  4. A command that waits ends when its context does.
//  5. A broker that is down does not fail a command that the others can answer. The command shows what they know and warns
//     about what is missing. A change that needs the missing broker fails.
//  6. A profile's credentials go to another address only if --profile names it.
package cli
