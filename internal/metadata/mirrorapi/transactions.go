package mirrorapi

// OpenTransactionAdvice follows a message about a transaction that stays open in the source. Flink leaves a transaction open on
// purpose when a job is canceled after a savepoint, and commits it when the job is restored.
const OpenTransactionAdvice = "let its producer end it in the source, and start the producer there again if it has stopped, " +
	"because an abort or a timeout discards records that Flink has checkpointed. In the source, " +
	"'kbroker transaction list' shows the producer, and 'kbroker transaction hanging' finds a transaction that has none"

// Transactions says who has written to the topics of a promotion in transactions, as far as the source remembers.
type Transactions struct {
	Writers []TransactionalWriter `json:"writers"`
	// OmittedIDs counts the transactional ids that were found but did not fit into Writers.
	OmittedIDs int `json:"omittedIds"`
	// Unknown has the reasons why there may be other writers. An empty Writers means "none" only if Unknown is empty too.
	Unknown []string `json:"unknown"`
}

// TransactionalWriter is one transactional id, or several that differ only in their numbers and so probably belong to one job.
type TransactionalWriter struct {
	// Name is the id. For several ids it has an asterisk in place of each number, as in "billing-*-*".
	Name string `json:"name"`
	IDs  int    `json:"ids"`
	// Topics are those of the promotion that the ids have written to.
	Topics []string `json:"topics"`
	// LastWriteMs is the timestamp of the newest record or transaction marker, or Unknown.
	LastWriteMs int64 `json:"lastWriteMs"`
	// Open counts the ids that have an open transaction in those topics, and OpenIDs has the first few of them.
	Open    int      `json:"open"`
	OpenIDs []string `json:"openIds"`
}
