// Package ordinary checks that everyday events do not set off the guards against disasters. It is the counterpart of test/chaos, and
// has the same cluster, workloads and checks of records, from package rig. make ordinary runs the test, and
// README.md describes its options.
//
// Each event declares which findings of kbroker health it explains, and which services it stops or delays. Any other finding fails
// the test. All other services must work while the event lasts, and afterwards health must lose its findings without an operator.
//
// No verdict rests on a stopwatch. A bucket stays away until the services have worked, so a wait for it never ends. And waits are
// counted in writes to an untiered control topic, which a busy machine slows down as well.
//
// A new feature adds rows to the tables of package rig, and to these:
//
//	basicEvents     something that happens to a cluster, and what it explains (events_test.go)
//	bucketFaults    a state of the bucket, which is combined with the events (events_test.go)
//	services        something that users expect to work during an event (services_test.go)
//	lookalikes      a situation in which a healthy leader must keep its clients (lookalikes_test.go)
//	zoneEvents      something that happens to a cluster in three zones (zones_test.go)
//
// make maintenance takes the applications of package apps through such events on kbroker and on Apache Kafka, and compares what they see.
// Its table is maintenanceEvents (maintenance_events_test.go).
package ordinary
