package findings

var config = []entry{
	{
		Code:    "upgrade-not-finalized",
		Meaning: "All brokers support a higher `kbroker.version` than the cluster uses, so some safeguards are off.",
		Remedy:  "Once every node is upgraded and you will not go back, run `kbroker feature upgrade`.",
		Page:    "operate/upgrading.md#steps",
	},
	{
		Code:    "config-overridden",
		Meaning: "A property in a node's configuration has no effect, because a dynamic config overrides it.",
		Remedy:  "Correct the node's configuration, or change the dynamic config with the command in the message.",
	},
	{
		Code: "flush-interval-costly",
		Meaning: "A broker that does not sync every write has `log.flush.interval.ms`, or `log.flush.interval.messages` above 1. " +
			"However high the value is, every " +
			"transactional write then waits for the disk, which it does not in Apache Kafka.",
		Remedy: "If replication is protection enough, remove the property from all brokers. If you need the limit, set `flush.ms` or " +
			"`flush.messages` on the topics instead, which ends the warning but costs as much.",
		Page: "operate/syncs.md#clusters-with-both-kinds-of-topics",
	},
	{
		Code: "retention-defaults-differ",
		Meaning: "The brokers have different defaults for retention. A topic keeps whatever one of its brokers would keep, so disks can fill. " +
			"Below `kbroker.version` 9, the leader's value applies.",
		Remedy: "Give all brokers the same value.",
	},
	{
		Code:    "protection-not-applied",
		Meaning: "A node has settings that would protect a broker of Apache Kafka, and that kbroker does not apply.",
		Remedy:  "Remove the settings once nothing depends on them.",
		Page:    "reference/other-differences.md#security-and-quotas",
	},
	{
		Code:    "tls-unused",
		Meaning: "A node has settings for TLS, but all its Kafka listeners are plaintext.",
		Remedy:  "Give a listener the protocol SSL or SASL_SSL, or remove the settings.",
		Page:    "deploy/security.md",
	},
	{
		Code:    "certificate-reload-failed",
		Meaning: "A listener cannot load its changed key store or trust store, and uses the previous ones.",
		Remedy:  "Correct the files before the next restart. The node reads them again by itself.",
		Page:    "deploy/security.md",
	},
	{
		Code:    "unverified-email",
		Meaning: "Within the last day, a user was named by an email address that the OAuth token did not mark as verified.",
		Remedy:  "Set `sasl.oauthbearer.verified.email.required=true`. If the provider does not send `email_verified`, name users by another claim.",
		Page:    "operate/single-sign-on.md#names",
	},
	{
		Code:    "group-acls-ignored",
		Meaning: "The cluster has ACLs for `Group:NAME`, but a broker reads no groups from OAuth tokens, or has admitted clients without them during a takeover.",
		Remedy:  "Set `sasl.oauthbearer.groups.claim.name` on every broker and finish the takeover, or delete those ACLs. Clients get their groups with their next token.",
		Page:    "reference/security.md#groups-of-users",
	},
	{
		Code:    "group-logins-refused",
		Meaning: "A broker refuses OAuth tokens with a group that a DENY names, because other nodes might ignore that DENY.",
		Remedy:  "Finish the takeover, or remove `sasl.oauthbearer.groups.claim.name` until then.",
		Page:    "reference/security.md#groups-of-users",
	},
	{
		Code:    "groups-claim-missing",
		Meaning: "The cluster has ACLs for `Group:NAME`, but no token has had the claim for groups since a broker started.",
		Remedy:  "Correct `sasl.oauthbearer.groups.claim.name`, or let the provider send that claim. The first token that has it ends the warning.",
		Page:    "operate/single-sign-on.md#set-it-up",
	},
	{
		Code: "groups-claim-not-a-list",
		Meaning: "Within the last day, a token had its groups in one string, such as `[eng, contractors]`. That counts as one name. " +
			"Or its groups could not be read, which is accepted only during a takeover.",
		Remedy: "Let the provider send a complete JSON array of names, or choose a claim that is one.",
		Page:   "reference/security.md#groups-of-users",
	},
	{
		Code:    "fallback-name-escapes-deny",
		Meaning: "A DENY names a user, and within the last day somebody was named by a fallback claim that people have too.",
		Remedy:  "Set `sasl.oauthbearer.fallback.sub.claim.name` to a claim that only service accounts have, or name everybody by `sub`.",
		Page:    "operate/single-sign-on.md#names",
	},
	{
		Code:    "deny-principal-not-a-pattern",
		Meaning: "A DENY has a principal such as `User:*@partner.example`, which matches only exactly that name.",
		Remedy:  "Deny each user or a group instead, and delete that ACL.",
		Page:    "reference/security.md#groups-of-users",
	},
	{
		Code:    "certificate-expiring",
		Meaning: "A certificate or an authority that handshakes need expires within 14 days, or an authority that only some clients may need has expired.",
		Remedy:  "Renew it in the store that the message names. The node rereads its files without a restart.",
		Page:    "reference/security.md#expiry",
	},
	{
		Code:    "certificate-expired",
		Meaning: "A certificate or an authority that handshakes need has expired, so new connections fail.",
		Remedy:  "Renew it, and replace the key store or the trust store. The node rereads its files without a restart.",
		Page:    "reference/security.md#expiry",
	},
	{
		Code:    "node-certificate-expired",
		Meaning: "The certificate that a node shows to other nodes has expired, or one of its authorities has.",
		Remedy:  "Renew it before you restart any node, because only open connections still work. The node rereads its files without a restart.",
		Page:    "reference/security.md#expiry",
	},
	{
		Code:    "certificate-revoked",
		Meaning: "Peers refuse a node's own certificate when they check it for revocation.",
		Remedy:  "Replace the node's key store.",
		Page:    "deploy/security.md#revoke-a-certificate",
	},
	{
		Code:    "revocation-check-incomplete",
		Meaning: "A listener cannot fully check certificates for revocation.",
		Remedy:  "Renew or correct the revocation list that the message names.",
		Page:    "deploy/security.md#revoke-a-certificate",
	},
	{
		Code:    "erased-lists-nearly-full",
		Meaning: "The lists of erased records take 80% or more of `record.erasure.max.bytes`. Once they are full, no record can be erased.",
		Remedy:  "Raise that config for the cluster. Entries also leave once retention has passed them, or when their topic is deleted.",
	},
	{
		Code:    "node-log-unwritable",
		Meaning: "A node's standard error is not being read, or cannot be written. The node works on without its log.",
		Remedy:  "Repair the program or the disk that takes the log. If the reader of a pipe has ended, restart the node.",
		Page:    "operate/logs.md#when-nobody-reads-the-log",
	},
	{
		Code:    "node-log-lines-lost",
		Meaning: "A node has dropped lines of its log within the last hour.",
		Remedy:  "Check the program or the disk that takes the log, or lower `logging.level`.",
		Page:    "operate/logs.md#when-nobody-reads-the-log",
	},
	{
		Code:    "audit-log-unwritable",
		Meaning: "Writes to the audit log fail or hang. Lines wait in memory, and are lost when that is full.",
		Remedy:  "Free or repair the disk of the audit log.",
		Page:    "operate/logs.md#the-audit-log",
	},
	{
		Code:    "audit-log-lines-lost",
		Meaning: "The audit log has lost lines that its disk did not take in time.",
		Remedy:  "Use a faster disk or a lower `audit.log.level`.",
		Page:    "operate/logs.md#the-audit-log",
	},
}
