package findings

var schemas = []entry{
	{
		Code:    "schemas-topic-missing",
		Meaning: "The cluster has given out schema ids, but the topic `_schemas` does not exist.",
		Remedy: "Restore the topic, or give its schemas up with `kbroker topic create _schemas --partitions 1 --config " +
			"cleanup.policy=compact`.",
	},
	{
		Code:    "schemas-topic-not-compacted",
		Meaning: "Retention can delete schemas from `_schemas`.",
		Remedy:  "Run `kbroker topic alter _schemas --config cleanup.policy=compact`.",
	},
	{
		Code:    "schemas-topic-unreadable",
		Meaning: "A broker cannot read `_schemas`, and answers only for the schemas that it has.",
		Remedy:  "Run `kbroker topic describe _schemas`, and bring back the topic's leader.",
	},
	{
		Code:    "schemas-not-tiered",
		Meaning: "A restore from tiered storage would bring back no schemas.",
		Remedy:  "Run `kbroker topic alter _schemas --config remote.storage.enable=true --config remote.upload.interval.ms=10000`.",
		Page:    "operate/backup.md#back-up-to-the-bucket",
	},
	{
		Code:    "schema-ids-low",
		Meaning: "A schema context has few or no ids left.",
		Remedy:  "Register new schemas in another context, or import them with unused ids.",
	},
	{
		Code:    "schema-memory-low",
		Meaning: "The schemas take 90% or more of their memory limit, at which new versions are refused.",
		Remedy:  "Delete versions permanently, or raise `schema.registry.max.bytes`.",
	},
	{
		Code:    "schema-id-conflict",
		Meaning: "One id stands for two different schemas.",
		Remedy:  "Delete the wrong version with `kbroker schema delete SUBJECT@VERSION --permanent`.",
	},
	{
		Code:    "schema-setting-ignored",
		Meaning: "Another registry has stored a setting that this one does not apply.",
		Remedy:  "Remove the setting with the request in the message.",
		Page:    "migrate/schema-registry.md",
	},
	{
		Code:    "schema-unparsable",
		Meaning: "The latest version of a subject cannot be parsed, so only its text is served.",
		Remedy:  "Set the subject's compatibility level to NONE while you register a corrected version.",
		Page:    "migrate/schema-registry.md",
	},
	{
		Code:    "schema-compatibility-unset",
		Meaning: "Another registry created `_schemas` and stored no default compatibility level, so BACKWARD applies.",
		Remedy:  "Set `schema.registry.compatibility.level`, or run `kbroker schema compatibility --set LEVEL`.",
		Page:    "migrate/schema-registry.md",
	},
	{
		Code:    "schema-record-invalid",
		Meaning: "Records in `_schemas` cannot be read, and are ignored.",
		Remedy:  "Produce a valid record or a tombstone with the key in the message.",
	},
}
