package findings

var tier = []entry{
	{
		Code:    "tier-records-set-aside",
		Meaning: "Records have left a tier in favor of a log, and were saved under `set-aside/` in the bucket.",
		Remedy: "Download the objects, print them with `kbroker kafka-dump-log --print-data-log --files FILE`, write again what " +
			"the topic lacks, and delete the objects.",
		Page: "operate/disks.md#records-that-were-set-aside",
	},
	{
		Code:    "tier-store-unusable",
		Meaning: "A broker cannot use the object store.",
		Remedy: "Check the bucket, the network, the credentials and `remote.log.storage.url`; the message says what has failed. " +
			"The broker keeps trying.",
		Page: "operate/tiered-storage.md#while-the-bucket-is-down",
	},
	{
		Code:    "tier-not-configured",
		Meaning: "The cluster has tiered topics, but a broker has no tiered storage.",
		Remedy: "Set `remote.log.storage.system.enable=true` and `remote.log.storage.url` as on the other brokers, and restart " +
			"it.",
		Page: "operate/tiered-storage.md#set-up-the-bucket",
	},
	{
		Code:    "tier-mark-rewritten",
		Meaning: "The object that marks the bucket as this cluster's was missing, and was written again.",
		Remedy:  "Make sure that no expiry rule applies to the bucket, and run `kbroker tier check` to see whether more is missing.",
		Page:    "operate/object-stores.md#lifecycle-rule",
	},
	{
		Code:    "tier-upload-failing",
		Meaning: "A leader cannot keep a tier up to date, so its disk fills.",
		Remedy:  "Fix the cause in the message. `kbroker tier describe` shows each partition.",
		Page:    "operate/tiered-storage.md#see-what-is-where",
	},
	{
		Code:    "tier-read-failing",
		Meaning: "A broker cannot read from the bucket, so consumers of old records wait.",
		Remedy:  "Make the bucket reachable. If it is, find damaged and missing objects with `kbroker tier check`.",
		Page:    "operate/tiered-storage.md#check-the-bucket",
	},
	{
		Code:    "tier-download-failing",
		Meaning: "A topic is leaving the tier, but a replica cannot download it.",
		Remedy:  "Fix the cause in the message, or keep the tier with `kbroker tier leave TOPIC --cancel`.",
		Page:    "operate/tiered-storage.md#turn-it-off",
	},
	{
		Code:    "tier-deletion-failing",
		Meaning: "The objects of a deleted topic or tier are still in the bucket.",
		Remedy:  "Fix the cause in the message. The broker keeps trying.",
	},
	{
		Code:    "tier-backup-failing",
		Meaning: "Metadata or committed offsets cannot be saved in the bucket, so a restore would bring back older ones.",
		Remedy:  "Fix the cause in the message. The backup then catches up by itself.",
		Page:    "operate/backup.md#back-up-to-the-bucket",
	},
	{
		Code:    "tier-backup-lacks-passwords",
		Meaning: "The cluster has SCRAM users, but no secret with which to save their credentials in the bucket. After a restore, each needs a new password.",
		Remedy:  "Give all brokers the same `remote.log.backup.secret`, and keep a copy outside the cluster.",
		Page:    "operate/backup.md#back-up-to-the-bucket",
	},
	{
		Code:    "tier-cache-unusable",
		Meaning: "A broker cannot use its cache directory, and caches in memory instead.",
		Remedy:  "Repair that directory, or choose another with `remote.log.cache.dir`.",
	},
	{
		Code:    "schema-changes-waiting",
		Meaning: "The schema registry takes no new schemas, because the disks may be from a backup and the bucket may have later ones.",
		Remedy:  "Make the bucket reachable. If the cluster was not restored, you can set `schema.registry.wait.for.tier=false` instead.",
		Page:    "operate/tiered-storage.md#while-the-bucket-is-down",
	},
	{
		Code:    "tier-comparison-waiting",
		Meaning: "A leader takes no requests until it has compared its log with the tier.",
		Remedy:  "Make the bucket reachable. If its contents are gone for good, run `kbroker tier leave TOPIC --discard`.",
		Page:    "operate/tiered-storage.md#while-the-bucket-is-down",
	},
	{
		Code:    "tier-objects-damaged",
		Meaning: "Objects in the bucket are damaged or missing.",
		Remedy: "Elect a replica that still has the records, or put the objects back. Otherwise give the unreadable records up " +
			"with `kbroker tier check TOPIC --verify --give-up-missing`.",
		Page: "operate/tiered-storage.md#check-the-bucket",
	},
	{
		Code:    "tier-manifest-unusable",
		Meaning: "A partition's manifest in the bucket cannot be used.",
		Remedy: "Unless another cluster has restored the topic, run `kbroker tier check TOPIC --rewrite-manifests`. In a restored" +
			" cluster that replaces the old cluster, run `kbroker tier take-over`.",
		Page: "operate/tiered-storage.md#check-the-bucket",
	},
	{
		Code:    "tier-mismatch",
		Meaning: "The bucket's contents do not fit a partition's log, so nothing is uploaded or removed from the disk.",
		Remedy: "Put the newest objects and manifests back and run `kbroker tier check TOPIC --rewrite-manifests`, or take the " +
			"topic out of the tier with `kbroker tier leave TOPIC`.",
		Page: "operate/tiered-storage.md#check-the-bucket",
	},
	{
		Code:    "tier-deleted",
		Meaning: "A partition's tier was deleted from the bucket, so it has only the records on its disks.",
		Remedy:  "Put the objects back, or give them up with `kbroker tier leave TOPIC --discard`.",
		Page:    "operate/tiered-storage.md#turn-it-off",
	},
	{
		Code:    "tier-read-only",
		Meaning: "This restored cluster only reads the bucket. It saves no backup, and keeps all new records on disk.",
		Remedy:  "If the old cluster is gone for good, run `kbroker tier take-over`.",
		Page:    "operate/backup.md#claim-the-bucket",
	},
	{
		Code:    "tier-takeover-unfinished",
		Meaning: "Some partitions in the bucket are not taken over yet, and upload nothing.",
		Remedy:  "Run `kbroker tier take-over` again.",
		Page:    "operate/backup.md#claim-the-bucket",
	},
	{
		Code:    "tier-taken-over",
		Meaning: "Another cluster has taken over a tier, so this one refuses writes to the partition.",
		Remedy: "Stop that cluster and run `kbroker tier take-over` here, or copy this cluster's newer records there and move the" +
			" clients.",
		Page: "reference/restore.md#another-cluster-has-claimed-the-bucket",
	},
	{
		Code:    "tier-claimed-by-copy",
		Meaning: "A copy of this cluster has claimed a tier, so nothing is uploaded or removed from the disk.",
		Remedy:  "Stop that copy for good, and run `kbroker tier take-over`.",
		Page:    "reference/restore.md#another-cluster-has-claimed-the-bucket",
	},
	{
		Code:    "tier-conflict",
		Meaning: "A log and its tier have different records at the same offsets.",
		Remedy: "Run `kbroker tier take-over --dry-run`, and then choose with `--keep log` or `--keep tier`. The other records " +
			"are set aside.",
		Page: "reference/restore.md#choose-a-side-in-a-conflict",
	},
	{
		Code:    "tier-ahead-of-log",
		Meaning: "A log ends before its tier, and takes no writes until it continues at the tier's end.",
		Remedy:  "Make sure that the bucket and the controllers can be reached. The log then continues by itself.",
	},
	{
		Code:    "tier-objects-ahead",
		Meaning: "The bucket has objects beyond a partition's manifest and log, so the partition takes no writes.",
		Remedy:  "If the disks come from a backup, run `kbroker tier take-over`, which rebuilds the manifest.",
	},
	{
		Code:    "tier-copy-overtaken",
		Meaning: "This restored cluster may lack keys that the old cluster has written again.",
		Remedy:  "Restore the cluster again if you need a complete state.",
		Page:    "operate/backup.md#restore-from-the-bucket",
	},
	{
		Code:    "tier-manifest-outdated",
		Meaning: "This restored cluster reads an outdated manifest, so it may lack records.",
		Remedy: "If the old cluster is gone for good, run `kbroker tier take-over`. Otherwise run `kbroker tier check TOPIC " +
			"--rewrite-manifests` there, and make a new copy.",
		Page: "operate/backup.md#restore-from-the-bucket",
	},
	{
		Code:    "tier-detached",
		Meaning: "The bucket has records of a topic that this cluster has never tiered, as after a restore of older disks.",
		Remedy:  "If the cluster that wrote them is gone for good, run the commands in the message to get the records back.",
		Page:    "operate/recovery.md",
	},
	{
		Code:    "topic-only-in-tier",
		Meaning: "The bucket has a topic that the cluster does not know, as after a restore of older disks.",
		Remedy:  "Bring it back with `kbroker tier restore`, or delete its objects to give it up.",
		Page:    "operate/backup.md#restore-a-deleted-topic",
	},
	{
		Code:    "partitions-only-in-tier",
		Meaning: "A topic has more partitions in the bucket than in the cluster, as after a restore of older disks.",
		Remedy: "Add the partitions with the command in the message. If the old cluster is gone for good, then run `kbroker tier " +
			"take-over`.",
		Page: "operate/recovery.md",
	},
}
