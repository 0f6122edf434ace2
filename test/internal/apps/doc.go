// Package apps measures a fault where users feel it. It runs applications with the Java client, librdkafka and franz-go against
// real nodes, and records when each gets its work done. The clients keep their default settings unless a test passes others,
// and the brokers keep their default timeouts.
//
// Each library has these applications, and each application has a client of its own:
//
//	producer        sends a numbered record every 200 ms (600 ms in zones), without waiting for the previous one
//	idempotent      does the same with enable.idempotence; only for librdkafka, where that is not the default
//	transactions    commits one numbered record after another
//	group           reads the topic Feed in a group, and commits what it has read
//	consumer        reads that topic without a group
//
// The cluster has three combined nodes (Cluster), or is that of docs/deploy/zones.md (Zones). In the second, each library also has these:
//
//	rack-a, -b, -c  read Feed with that client.rack
//	table           changes the compacted topic Table, whose leaders are in all zones. Transaction n sets the key NAME/n, and
//	                deletes NAME/n-8 if n is odd. Every fifth one is aborted
//	cache           reads Table with read_committed and a client.rack, and prints each record
//
// An application is named like java-producer, and so are its topic, group and transactional id. The programs in the folder clients
// print that name and a number for each success. Feed has a writer with short timeouts, so that the readers' stalls are their own.
package apps
