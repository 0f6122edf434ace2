// Package restore brings topics or a whole cluster back from the object store. It runs on the broker that is asked, and
// downloads no records.
//
//	source.go    finds the backup, and choose.go the topics in it and those that are newer
//	records.go   adds ACLs, credentials, quotas and configs, and skips the ids that may have been used
//	partitions.go compares each manifest with the objects
//	takeover.go  makes a partition's manifest this cluster's, and ends its open transactions
//	topic.go     has the controller create the topic, whose leaders then continue the tier
//	offsets.go   gives the groups their offsets, and rewind.go chooses which
//	rollback.go  finds the schema ids and the tiers that disks from a backup do not know, and forgotten.go the topics
//	inventory.go lists the tiers for that, and loose.go names those that an erasure waits for
//	schemas.go   keeps the registry from writing while the store may have later schemas
//
// Invariants:
//
//	restore.RS1  A restore only adds, and each step can be repeated. Running it again completes an interrupted one.
//	restore.RS2  A manifest of this cluster is changed only in the version that was read before the controller said that no
//	    topic uses it. So a second restore cannot disturb the leader that the first has given it.
//	restore.RS3  A topic is created after its ACLs, and after all its manifests are taken over and have no open transaction.
//	restore.RS4  No group gets an offset above the first new record of a partition.
//	restore.RS5  No group gets an offset that it had committed after a record was written which the store lacks.
//	restore.RS6  No topic is created with a hole at which consumers would stop, and none is given up unasked.
package restore
