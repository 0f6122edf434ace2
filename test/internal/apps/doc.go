// Package apps measures an event where users feel it. It runs applications with popular client libraries against real nodes, and records
// when each gets its work done and what errors it sees. The clients keep their default settings unless a test passes others, and the
// brokers keep their default timeouts.
//
// Each application has a client of its own, and is of one of these kinds:
//
//	producer        sends numbered records at its pace; Java, librdkafka and franz-go do not wait for the previous one
//	idempotent      does the same with idempotence, in a library where that is not the default
//	acks-all        does the same with acks=all, in kafka-go, whose default is not to wait for an answer
//	tenants         is a producer that also sends a record to a new topic at every 50th one, and ignores what becomes of that. It reports
//	                an error if a numbered record is acknowledged after more than ten seconds. Only Java, librdkafka and franz-go have it
//	transactions    commits one numbered record after another
//	group           reads the topic Feed in a group; Java, librdkafka and franz-go also commit after each poll
//	group-848       does the same with the consumer protocol of KIP-848
//	consumer        reads the first partition of that topic without a group
//	table           changes the compacted topic Table, whose leaders are in all zones. Transaction n sets the key NAME/n, and
//	                deletes NAME/n-8 if n is odd. Every fifth one is aborted
//	cache           reads Table with read_committed and a client.rack, and prints each record
//
// An application is named like java-producer, and so are its topic, group and transactional id. Feed has a writer with short timeouts,
// so that the readers' stalls are their own. There are three sets of applications:
//
//	Start                    one of each common kind, on three combined nodes (run.go)
//	Zones.StartApplications  those, the table, a cache and a consumer in each zone, on the cluster of docs/deploy/zones.md (zones.go)
//	StartCrowd               many groups, because some faults hit one consumer in ten (crowd.go); Run.Harm counts what they have seen
//
// franz-go runs in the test's process. Each other library has a program in the folder clients, which starts an application for each line
// of its input (Application.line). If APPS_CA names a certificate, it connects with TLS and logs in with PLAIN. It prints these lines:
//
//	done NAME NUMBER                        a record is acknowledged, a transaction has ended, or records were consumed
//	read NAME PARTITION OFFSET              a member of a group has got a record
//	row NAME PARTITION OFFSET KEY DELETED   a cache has got one
//	error NAME TEXT                         the application has got an error, and goes on with its client
//	crash NAME TEXT                         its client has given up, and starts over
package apps
