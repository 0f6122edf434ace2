// Command matrix runs third-party clients against kbroker and reports which of their cases pass. It can also run them against
// Apache Kafka, to check the cases themselves. With -secure, clients connect with TLS and SCRAM to a cluster with ACLs.
//
//	clients.yaml --> runner --> cases --> verdict --> docs/reference/compatibility.md
//	                   |
//	                   fresh cluster (test/compat/kafka)
//
// clients.yaml is the list: each client, how it is run, how many cases must pass, and which join later and why. A runner
// is Go code in this package, or a program in ../clients that prints a line per case.
//
// Invariants:
//
//  1. A client that cannot be installed or started fails the run by name.
//  2. A case that skips itself fails the run by name, unless clients.yaml says why it is skipped.
//  3. A client that ran fewer cases than clients.yaml says fails, and so does one that ran more: the list is kept true.
//  4. A case that fails gets a second attempt, with no other client running. A pass at that attempt is reported and
//     keeps the logs, but does not fail the run.
//  5. Every client gets a broker of its own, and nothing of it is left behind.
//  6. Clients run in parallel, after everything is installed, so their times cover only their cases.
//  7. The last line is the sum: N passed, N failed, N skipped.
//  8. A client uses legacy request versions if and only if clients.yaml says so. Serving them must not change what the others send.
package main
