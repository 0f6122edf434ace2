package findings

var partitions = []entry{
	{
		Code:    "transaction-coordinator-full",
		Meaning: "A transaction coordinator has reached its memory limit, and refuses new transactional ids.",
		Remedy: "Reuse ids, lower `transactional.id.expiration.ms`, or raise `transaction.coordinator.max.bytes` and restart the " +
			"brokers.",
		Page: "reference/limits.md",
	},
	{
		Code:    "transaction-waiting",
		Meaning: "A committed or aborted transaction cannot write to one of its partitions.",
		Remedy:  "Bring back that partition's leader and in-sync replicas. The transaction then completes by itself.",
		Page:    "operate/troubleshooting.md#transactions-and-compaction",
	},
	{
		Code:    "transaction-hanging",
		Meaning: "A transaction is open in a partition for longer than any may take. Compaction and `read_committed` consumers stop there.",
		Remedy:  "Find it with `kbroker transaction hanging`, and end it with `kbroker transaction abort`.",
		Page:    "operate/troubleshooting.md#transactions-and-compaction",
	},
	{
		Code:    "coordinator-loading",
		Meaning: "A coordinator has been reading its topic for more than 15 seconds, and its clients wait.",
		Remedy: "Wait. If it lasts, check the broker's disks, and see with `kbroker compaction describe TOPIC` whether the topic " +
			"is being compacted.",
	},
	{
		Code:    "internal-topic-needs-brokers",
		Meaning: "Clients wait for a coordinator whose topic needs more brokers than the cluster has.",
		Remedy:  "Start more brokers, or lower the replication factor that the message names on all nodes and restart them.",
		Page:    "operate/troubleshooting.md#clients-get-errors",
	},
	{
		Code:    "limit-almost-reached",
		Meaning: "A broker uses 80% or more of its limit on groups, transactional ids, producer ids or fetch sessions.",
		Remedy:  "Make room as the message says, or raise the property that it names and restart the broker.",
		Page:    "reference/limits.md#before-a-limit-is-reached",
	},
	{
		Code:    "producer-limit-reached",
		Meaning: "A broker has refused a new producer in the last minute, because it has reached `producer.id.max.count`.",
		Remedy:  "Reuse producers, or lower `producer.id.expiration.ms`. The broker's log names the partition with the most.",
		Page:    "reference/limits.md",
	},
	{
		Code: "tombstones-wait-for-replica",
		Meaning: "The removal of tombstones or transaction markers is more than an hour overdue, because a replica is down, is out of sync " +
			"or does not compact. They slow down every read from the start, and every failover of a coordinator.",
		Remedy: "Bring that broker back, move its replicas, or set `compaction.coordination.replica.timeout.ms`. If it is in sync, " +
			"`kbroker compaction run` says what stops it.",
		Page: "understand/compaction.md#why-a-tombstone-is-still-there",
	},
	{
		Code:    "replica-preparing",
		Meaning: "A follower is comparing its log with the leader's, or starting over above the tier, before it joins the ISR.",
		Remedy:  "Keep both brokers running, and the bucket reachable if the topic is tiered. The replica then joins by itself.",
	},
	{
		Code:    "replica-fetch-failing",
		Meaning: "A follower has failed to copy from its leader for 15 seconds.",
		Remedy:  "Fix the cause in the message, or check the leader and the network. The follower keeps trying.",
	},
	{
		Code:    "partitions-offline",
		Meaning: "Partitions have no leader, so they can be neither read nor written.",
		Remedy:  "Bring back the brokers that have their replicas. The finding `election-waiting` names the broker that is needed.",
		Page:    "understand/failover.md",
	},
	{
		Code:    "partitions-under-min-isr",
		Meaning: "Partitions have fewer in-sync replicas than `min.insync.replicas`, so writes with `acks=all` fail.",
		Remedy:  "Bring back the missing brokers as their own findings say, and let them catch up. Drain a broker that is gone for good.",
		Page:    "operate/operations.md#remove-a-broker",
	},
	{
		Code:    "partitions-under-replicated",
		Meaning: "Some replicas are not in sync.",
		Remedy: "Bring back the missing brokers, and wait with `kbroker health --wait 10m`. If a running broker does not catch up, see" +
			" its other findings and its log.",
		Page: "operate/operations.md#restart",
	},
	{
		Code: "partitions-depend-on-one-rack",
		Meaning: "The loss of one rack would leave partitions with fewer replicas than `min.insync.replicas`, or with none, and their " +
			"replicas could be spread better.",
		Remedy: "Run `kbroker balance --execute`, which also moves the internal topics.",
		Page:   "deploy/planning.md#nodes-and-zones",
	},
	{
		Code:    "election-waiting",
		Meaning: "An election waits for a broker that may have records which the other replicas lack.",
		Remedy: "Bring that broker and its log back. If they are lost, run `kbroker leader elect --unclean TOPIC`, which may lose" +
			" acknowledged records.",
		Page: "understand/failover.md",
	},
	{
		Code:    "leader-lacks-records",
		Meaning: "A follower has committed records that its leader lacks, and no replica can take over yet.",
		Remedy: "Bring back one of the brokers in the message, or accept the loss by removing them from the partition with `kbroker " +
			"reassign`.",
		Page: "operate/log-directories.md#a-leader-that-lacks-records",
	},
	{
		Code:    "data-loss",
		Meaning: "Acknowledged records were lost, or may have been.",
		Remedy: "Write the records again from their source; the node's log has each partition. The finding is an error for a " +
			"minute, and a warning for a week.",
		Page: "understand/guarantees.md",
	},
	{
		Code:    "records-damaged",
		Meaning: "A replica has damaged records, and is fetching them from another replica.",
		Remedy:  "Check the disk. If the repair waits, bring back the broker that has the records, or free disk space.",
		Page:    "operate/disks.md#damaged-files",
	},
	{
		Code:    "records-unrecoverable",
		Meaning: "Records are damaged, and no other replica has them. Consumers stop there.",
		Remedy: "After read errors, try to repair the disk. Otherwise give the records up with `kbroker scrub TOPIC " +
			"--accept-loss`.",
		Page: "operate/disks.md#damaged-files",
	},
	{
		Code:    "compaction-failing",
		Meaning: "The compaction of a partition, or the removal of its erased records, has failed more than once.",
		Remedy:  "Fix the cause in the message. The broker tries again by itself.",
		Page:    "reference/compaction-status.md#a-partition-that-is-not-compacted",
	},
	{
		Code:    "background-work-overdue",
		Meaning: "A compaction, an upload or a repair has waited for a worker for more than 30 minutes.",
		Remedy:  "Give that work more threads or bandwidth, or reduce the work of the topic that takes the time.",
		Page:    "operate/monitoring.md#background-work-that-is-overdue",
	},
	{
		Code:    "erasure-overdue",
		Meaning: "Deleted values of a topic may still exist after their deadline.",
		Remedy:  "Run `kbroker compaction describe TOPIC`, and resolve what the erasure waits for.",
		Page:    "operate/erasure.md",
	},
	{
		Code:    "tombstones-missed",
		Meaning: "A consumer has missed tombstones, so its local state may have deleted keys.",
		Remedy:  "Rebuild that state. `kbroker compaction describe TOPIC` prints the commands.",
		Page:    "operate/readers.md#when-a-reader-misses-tombstones",
	},
	{
		Code:    "tombstone-reports-dropped",
		Meaning: "A broker had no room for more reports of missed tombstones.",
		Remedy:  "Find the consumers in the broker's log, and make room with `kbroker compaction acknowledge`.",
		Page:    "operate/readers.md#when-a-reader-misses-tombstones",
	},
	{
		Code:    "reader-tracking-incomplete",
		Meaning: "Compacted topics have more clients than can be tracked, so one with its own offsets may miss tombstones without a warning.",
		Remedy:  "Add the client ids that keep no state across restarts to `compaction.coordination.ignored.readers`.",
		Page:    "operate/readers.md#end-a-report",
	},
	{
		Code:    "coordinator-load-failed",
		Meaning: "A coordinator cannot load a partition of its internal topic, so the groups or transactions there are not served.",
		Remedy: "If a newer release wrote the record, run that release. If the replica is damaged, stop the broker so that " +
			"another one leads, or run `kbroker scrub` if there is none.",
	},
	{
		Code:    "group-coordinator-full",
		Meaning: "A group coordinator has reached its memory limit, and refuses new groups.",
		Remedy: "Delete unused groups with `kbroker group delete`, or raise `group.coordinator.max.bytes` and restart the " +
			"brokers.",
		Page: "reference/limits.md",
	},
}
