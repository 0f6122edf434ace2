package model

// Marker is a transaction coordinator's decision, which every partition of the transaction writes to its log.
type Marker struct {
	ProducerID    int64
	ProducerEpoch int16
	// Commit makes the transaction's records visible; otherwise they are aborted.
	Commit bool
	// CoordinatorEpoch is the leader epoch of the coordinator that decided.
	CoordinatorEpoch int32
	// TransactionVersion is 0, 1 or 2 as in WriteTxnMarkers. At 2 the marker's epoch must be above that of the transaction's
	// records (KIP-890). The log does not store it.
	TransactionVersion int16
}
