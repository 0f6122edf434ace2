package producer

// OnlyOpenTransactions returns a snapshot that says where the open transactions of another one begin, and otherwise has only the producers
// for which keep holds. It is for a cluster that may give the same ids and epochs to other producers, whose batches must count neither
// as duplicates nor as fenced.
func OnlyOpenTransactions(snapshot []byte, keep func(Info) bool) ([]byte, error) {
	infos, err := ParseSnapshot(snapshot)
	var s State
	for _, p := range infos {
		if keep(p) {
			*s.entry(p.ProducerID, p.Epoch) = entryOf(p)
		} else if p.TxnFirstOffset >= 0 {
			*s.entry(p.ProducerID, 0) = entry{coordinatorEpoch: -1, txnFirst: p.TxnFirstOffset, lastTimestamp: p.LastTimestamp}
		}
	}
	return s.AppendSnapshot(nil), err
}
