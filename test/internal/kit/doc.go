// Package kit has what all tests on real processes share: commands, waits, clients, and the nodes' logs after a failure.
// The processes themselves come from test/compat/kafka. Tests of whole nodes in one process use test/internal/harness instead.
//
// A suite embeds Cluster in a type of its own, which adds only what is special to the suite:
//
//	c := kit.Start(t, kit.Workspace(t), kafka.Options{Nodes: 3, Binary: *binary})
//	c.Run("topic create orders --replication-factor %d", 3)
//	c.Node(2).Kill()
//	c.AwaitOutput("broker-down", "health --json")
//	c.StartNodes(c.Node(2))
//	c.AwaitInSync()
//
// Cluster is made of Program, Wait and InSync. They return errors and need no test, so programs and background goroutines use them
// directly.
//
// Invariants:
//
//  1. Every wait and every command of a Cluster has a time limit. A wait that fails reports what it last saw, and is
//     inconclusive if the machine is overloaded.
//  2. Replicas count as in sync only when all running brokers say so and agree, because any one of them may have old metadata.
//  3. Nodes and clients end with their test. A failed test prints the last lines of each node, and keeps its whole output.
package kit
