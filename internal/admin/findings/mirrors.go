package findings

var mirrors = []entry{
	{
		Code:    "mirror-diverged",
		Meaning: "The source no longer has the history that was copied, or has turned compaction off, so the topic has stopped. It keeps its records.",
		Remedy: "If the message names `kbroker audit`, the source has revived deleted keys: keep the copy, and follow the message. " +
			"If the source is right, run `kbroker topic delete TOPIC` here, and the topic is copied anew. " +
			"To keep this copy instead, run `kbroker mirror failover NAME TOPIC`.",
		Page: "reference/mirror.md#states",
	},
	{
		Code:    "mirror-unsupported",
		Meaning: "A topic has stopped, because it cannot be copied safely. It keeps its records.",
		Remedy:  "Remove the cause in the message, and run `kbroker mirror resume NAME TOPIC`.",
		Page:    "reference/mirror.md#states",
	},
	{
		Code:    "mirror-resume-unfinished",
		Meaning: "A promotion is being undone, so the topic takes no writes and is not copied. That lasts only if a node has failed meanwhile.",
		Remedy:  "Run `kbroker mirror resume NAME TOPIC` again. To leave the topic promoted, run `kbroker mirror failover NAME TOPIC --execute`.",
		Page:    "reference/mirror.md#states",
	},
	{
		Code:    "mirror-source-unreachable",
		Meaning: "The source, or the leader of a partition there, has not answered for two minutes. The mirror keeps trying.",
		Remedy: "Bring the source back, or correct its address and login with `kbroker mirror alter`. " +
			"If it is lost, run `kbroker mirror failover NAME`.",
		Page: "operate/second-site.md",
	},
	{
		Code:    "mirror-not-permitted",
		Meaning: "The mirror's user may no longer read a topic in the source.",
		Remedy:  "Grant it READ and DESCRIBE_CONFIGS on the topic there.",
	},
	{
		Code:    "mirror-topic-missing",
		Meaning: "A mirrored topic was deleted in the source. A mirror never deletes its copy by itself.",
		Remedy:  "Remove such copies with `kbroker mirror prune NAME`, or keep one as an ordinary topic with `kbroker mirror failover NAME TOPIC`.",
	},
	{
		Code:    "mirror-topic-skipped",
		Meaning: "A selected topic cannot be created here, cannot get the source's partitions or configs, or is new since all topics were promoted.",
		Remedy:  "Remove the cause in the message, or add the topic to `topics.exclude` with `kbroker mirror alter`.",
	},
	{
		Code:    "mirror-offsets-not-copied",
		Meaning: "For two minutes, the offsets of a group could not be read in the source or committed here.",
		Remedy:  "Remove the cause in the message, or add the group to `groups.exclude` with `kbroker mirror alter`.",
	},
	{
		Code:    "mirror-stalled",
		Meaning: "A partition has waited for five minutes, for a transaction in the source or for something in this cluster.",
		Remedy: "Let the producer end its transaction in the source, because an abort or a timeout discards records that Flink has " +
			"checkpointed. `kbroker transaction hanging` finds a transaction without a producer there. For other waits, follow the other findings.",
	},
	{
		Code:    "mirror-behind",
		Meaning: "A partition is more than five minutes behind its source, so group offsets no longer wait for it.",
		Remedy:  "If the lag does not shrink, raise the mirror's `bytes.per.second`, or `socket.send.buffer.bytes` in the source.",
		Page:    "reference/mirror.md#speed",
	},
	{
		Code: "mirror-records-not-copied",
		Meaning: "The source has removed records before they were copied. The finding lasts for a day, or until the broker restarts. " +
			"For a repartition topic of Kafka Streams, it ends once the copied group offsets have passed those records.",
		Remedy: "Tell the owners of this cluster's consumers. Give the source a retention that outlasts the mirror's outages.",
	},
	{
		Code:    "mirror-source-damaged",
		Meaning: "The source sends a batch with a wrong checksum. The partition waits there, and skips nothing.",
		Remedy: "In the source, move the leadership to an intact replica. If there is none, delete the records up to the damage there. " +
			"That deletes them here too, so first save this copy with `kbroker copy`.",
	},
	{
		Code:    "mirror-fill-blocked",
		Meaning: "A compacted partition has more keys that the source lacks than the source can have deleted. The mirror keeps them.",
		Remedy: "After an election in the source, wait until its new leader has compacted. If the source has lost records, save this copy " +
			"with `kbroker copy`, and delete the topic here to copy it anew.",
	},
	{
		Code:    "mirror-late-write",
		Meaning: "The source has records that were not copied before a promotion or a failover. They are never copied.",
		Remedy: "Move the producers that still write there, and fetch the records with `kbroker copy --offset`. " +
			"`kbroker mirror acknowledge NAME` then ends the finding, until the next such write.",
		Page: "migrate/mirror.md",
	},
}
