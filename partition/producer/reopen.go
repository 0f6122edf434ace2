package producer

// OnlyOpenTransactions returns a snapshot that says where the open transactions of another one begin, and nothing else. It is for
// a cluster that may give the same ids to other producers, whose batches must count neither as duplicates nor as fenced.
func OnlyOpenTransactions(snapshot []byte) ([]byte, error) {
	infos, err := ParseSnapshot(snapshot)
	var s State
	for _, p := range infos {
		if p.TxnFirstOffset >= 0 {
			*s.entry(p.ProducerID, 0) = entry{coordinatorEpoch: -1, txnFirst: p.TxnFirstOffset, lastTimestamp: p.LastTimestamp}
		}
	}
	return s.AppendSnapshot(nil), err
}
