package findings

var disks = []entry{
	{
		Code:    "damaged-bytes-kept",
		Meaning: "A damaged log keeps its unreadable bytes in `*.damaged` files.",
		Remedy:  "Leave the files. The broker removes them once the records are repaired or given up.",
		Page:    "operate/disks.md#damaged-files",
	},
	{
		Code:    "set-aside-unfinished",
		Meaning: "A crash has interrupted a copy of records that were being set aside. Erasures of all topics wait for that file.",
		Remedy:  "Once the broker's replicas are in sync, save what you need of the file and remove it.",
		Page:    "operate/disks.md#records-that-were-set-aside",
	},
	{
		Code:    "disk-space-low",
		Meaning: "Less than 10% of a log directory's volume is free.",
		Remedy: "Enlarge the volume, lower `retention.ms` or `retention.bytes`, or move partitions. `kbroker logdir describe` " +
			"shows what takes the space.",
		Page: "operate/disks.md#when-a-disk-is-full",
	},
	{
		Code:    "disk-full",
		Meaning: "A disk is full and takes no records.",
		Remedy: "Lower `retention.ms` or `retention.bytes`, delete records or topics, move partitions, or enlarge the volume. Do " +
			"not delete segment files by hand. For a mirrored topic, lower the retention in the source.",
		Page: "operate/disks.md#when-a-disk-is-full",
	},
	{
		Code:    "topic-names-collide",
		Meaning: "Two topics differ only in case, and a broker's file system cannot keep their directories apart.",
		Remedy: "Delete one of the topics, or use a file system that is case-sensitive. If the message says that a log was found " +
			"under another name, put that log back first.",
		Page: "operate/log-directories.md#topic-names-that-differ-only-in-case",
	},
	{
		Code:    "disk-read-only",
		Meaning: "A file system has become read-only.",
		Remedy:  "Check the kernel's log, and make the file system writable.",
	},
	{
		Code:    "disk-not-responding",
		Meaning: "Writes to a disk do not return.",
		Remedy:  "Check the kernel's log and the storage behind the volume.",
	},
	{
		Code:    "disk-slow",
		Meaning: "Even small writes to a disk are slow.",
		Remedy:  "Check the disk, its limits on I/O, and what else uses it.",
		Page:    "operate/disks.md#when-a-disk-is-slow",
	},
	{
		Code:    "disks-not-checked",
		Meaning: "The log directories could not be described.",
		Remedy:  "Run the command again. If the finding stays, check the brokers' logs and disks.",
	},
	{
		Code:    "log-dir-offline",
		Meaning: "A log directory has failed, and its replicas are offline.",
		Remedy:  "Find the cause in the broker's log. Repair or replace the disk, and restart the broker.",
		Page:    "operate/recovery.md#a-lost-disk",
	},
	{
		Code:    "metadata-log-unwritable",
		Meaning: "A controller cannot write its metadata log, or has almost no space left for it.",
		Remedy:  "Free space on the volume of `metadata.log.dir`, enlarge it, or fix the error in the message.",
		Page:    "operate/disks.md#when-a-disk-is-full",
	},
	{
		Code:    "replica-offline",
		Meaning: "Replicas are offline after an error that can pass, such as a lack of space or file descriptors.",
		Remedy:  "Fix the cause in the message. The broker then opens the replicas by itself.",
	},
	{
		Code:    "replica-cannot-open",
		Meaning: "A broker cannot open the logs of some replicas.",
		Remedy:  "Keep their files. Fix the cause in the message, and restart the broker.",
		Page:    "operate/recovery.md",
	},
	{
		Code:    "log-move-waiting",
		Meaning: "A move between a broker's log directories cannot continue.",
		Remedy:  "Make room in the target directory, or cancel the move by moving the replica to where it is.",
	},
	{
		Code:    "log-creation-stalled",
		Meaning: "A broker is waiting for a disk to create or delete logs.",
		Remedy:  "Check the broker's disks. The new replicas can be used as soon as the disk responds.",
		Page:    "operate/disks.md#when-a-disk-is-slow",
	},
	{
		Code:    "journal-stuck",
		Meaning: "A journal file cannot be removed, because its records are not yet safe in their logs.",
		Remedy:  "Check the disk. Do not delete the file: it may have the only copy of some records.",
		Page:    "operate/disks.md#damaged-files",
	},
	{
		Code:    "syncs-limit-producers",
		Meaning: "For most of a minute, a producer had as much in flight as it may, and waited for the disk's syncs. Nothing is wrong with the records.",
		Remedy:  "If the producer has to be faster, raise its `batch.size`, give its topic more partitions, or use a disk with faster syncs.",
		Page:    "operate/syncs.md#if-producers-are-too-slow",
	},
	{
		Code:    "damaged-files-at-start",
		Meaning: "A node found a checkpoint, its journal or another small file damaged when it started.",
		Remedy:  "Check the disk, and run `kbroker audit` if the message asks for it. The warning ends after a day.",
		Page:    "operate/disks.md#damaged-files",
	},
	{
		Code:    "stray-directories",
		Meaning: "A log directory has partition directories that the cluster does not use.",
		Remedy:  "Check whether you need their records, and then remove the directories whose names end in `-stray`.",
		Page:    "operate/recovery.md#records-in-a-stray-directory",
	},
	{
		Code:    "replicas-rebuilt",
		Meaning: "Compaction has stopped waiting for this broker while it was away. It has copied those partitions again, and kept their old logs.",
		Remedy:  "Remove the old logs with the command in the message. Until then they take space and block erasures.",
		Page:    "understand/compaction.md#a-replica-that-stays-away",
	},
	{
		Code:    "stray-of-offline-partition",
		Meaning: "A stray directory belongs to a partition without a leader, and may have the only copy of its records.",
		Remedy:  "Keep the directory. Put its records back if no other replica returns.",
		Page:    "operate/recovery.md#records-in-a-stray-directory",
	},
	{
		Code:    "records-set-aside",
		Meaning: "A replica had to drop committed records, and saved them in `*.truncated.log` files.",
		Remedy: "Print each file with `kbroker kafka-dump-log --print-data-log --files FILE`, write again what the topic lacks, " +
			"and remove the file.",
		Page: "operate/disks.md#records-that-were-set-aside",
	},
	{
		Code:    "removed-values-saved",
		Meaning: "A replica removed values that its leader or the source of its mirror did not have, and saved them in `kbroker-removed-*.json` files.",
		Remedy: "Check the files, and then remove them. If the values should exist, first write them again with `kbroker produce " +
			"TOPIC --format json < FILE`. For a mirrored topic, do that in the source.",
	},
	{
		Code:    "set-aside-blocked",
		Meaning: "A replica stays out of sync, because it cannot save the records that it has to drop.",
		Remedy:  "Free space in the log directory, or move the files that were saved earlier to another place.",
		Page:    "operate/disks.md#records-that-were-set-aside",
	},
}
