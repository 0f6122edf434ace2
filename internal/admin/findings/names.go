package findings

import (
	"slices"
	"strings"
)

// Names says what the messages with some code can name. A node shows a message only to a user who may describe all of that.
type Names uint8

const (
	// ExistingTopics are named by words of the message, such as "orders" or "orders-0".
	ExistingTopics Names = 1 << iota
	// AnyTopic also covers those that the cluster does not have, such as a deleted one or one in a mirror's source.
	AnyTopic
	// QuotedGroup follows the word "group" at the start of the message, if it has one.
	QuotedGroup
	// AnyGroup can be anywhere in the message.
	AnyGroup
	// QuotedTransactionalID is the first text of the message that is in quotation marks.
	QuotedTransactionalID
	// AnyTransactionalID can be anywhere in the message.
	AnyTransactionalID
)

// namesByCode lists the exceptions. The messages of all other codes count as naming AnyTopic, so a new one reveals no topic by mistake.
var namesByCode = []struct {
	names Names
	codes string
}{
	{0, `audit-log-lines-lost audit-log-unwritable broker-heartbeat-failing broker-isolated broker-not-checked broker-recovering
		broker-out-of-contact broker-slows-writes certificate-expired certificate-expiring certificate-reload-failed certificate-revoked clock-untrusted
		config-overridden controller-clock-wrong controller-not-checked controller-not-in-quorum erased-lists-nearly-full
		flush-interval-costly group-coordinator-full log-creation-stalled metadata-log-unwritable name-not-resolved node-certificate-expired
		node-log-lines-lost node-log-unwritable node-stopping producer-limit-reached protection-not-applied revocation-check-incomplete
		tls-unused tombstone-reports-dropped transaction-coordinator-full upgrade-not-finalized voter-diverged voters-misconfigured
		group-acls-ignored group-logins-refused tier-backup-lacks-passwords unverified-email
		deny-principal-not-a-pattern fallback-name-escapes-deny groups-claim-missing groups-claim-not-a-list`},
	// These name only the topics that kbroker creates itself.
	{0, `coordinator-loading internal-topic-needs-brokers schema-compatibility-unset schema-memory-low schemas-not-tiered
		schemas-topic-missing schemas-topic-not-compacted schemas-topic-unreadable`},
	{ExistingTopics, `compaction-failing disk-full disk-not-responding disk-read-only disk-slow election-waiting leader-lacks-records
		limit-almost-reached log-move-waiting mirror-behind mirror-diverged mirror-fill-blocked mirror-resume-unfinished
		mirror-source-damaged mirror-topic-missing mirror-unsupported node-starting reader-tracking-incomplete records-damaged
		records-unrecoverable replica-cannot-open replica-fetch-failing replica-offline replica-preparing syncs-limit-producers tier-ahead-of-log
		tier-comparison-waiting tier-conflict tier-download-failing tier-objects-damaged tier-upload-failing tombstones-wait-for-replica`},
	{ExistingTopics | QuotedGroup, "tombstones-missed"},
	{ExistingTopics, "transaction-hanging"},
	{ExistingTopics | QuotedTransactionalID, "transaction-waiting"},
	{AnyTopic | AnyGroup, "mirror-offsets-not-copied"},
	{AnyTopic | AnyGroup | AnyTransactionalID, "coordinator-load-failed"},
}

// NamesOf also takes a code of another release, or none.
func NamesOf(code string) Names {
	for _, row := range namesByCode {
		if slices.Contains(strings.Fields(row.codes), code) {
			return row.names
		}
	}
	if _, known := find(code); known {
		return AnyTopic
	}
	return AnyTopic | AnyGroup | AnyTransactionalID
}

// Meaning returns sentences that can stand in for any message with a code.
func Meaning(code string) string {
	if e, known := find(code); known {
		return strings.ReplaceAll(e.Meaning, "`", "")
	}
	return "A node of another release reports a problem."
}

// WithoutRecords returns a message, or its Meaning if it can quote from a record.
func WithoutRecords(code, message string) string {
	if code == "schema-record-invalid" || code == "schema-unparsable" {
		return Meaning(code)
	}
	return message
}
