// Command eos moves records through transactions while everything around them is killed, and checks that each arrives
// exactly once. Three brokers and some processes of a client run; the client reads one topic, writes another, and commits
// what it has read with what it has written. Brokers and clients are killed (SIGKILL), frozen for longer than their sessions
// last, and started again, at moments that a seed chooses.
//
//	make eos                                     every client, a minute each
//	go run ./test/eos -clients kgo -for 5m       one of them, for longer
//	go run ./test/eos -software kafka            the same with Apache Kafka's brokers
//
//	feed      numbers every record of the input, idempotently                                  (feed.go)
//	program   the client: copies records, or counts them by key                                (programs.go, copy.go, clients/)
//	faults    what happens meanwhile, to brokers and to the client's processes                 (faults.go, crew.go)
//	watch     reads committed output from the first record on, and again at the end            (watch.go)
//	ledger    pure: whether that is what exactly once gives                                    (ledger.go)
//
// A run passes when every input record has had its effect once and in order, the group's offsets stand at the end of the
// input, and no transaction is left open, all within a bounded time after the last fault. It is inconclusive, and fails too, if it
// runs out of that time on an overloaded machine, or if nothing was committed during the faults. A failed run prints what each client
// was doing, and keeps the logs of all processes (evidence.go).
package main
