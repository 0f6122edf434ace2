package replication

// Admitter is a Follower that may refuse records, for example to keep a reserve on its disk. A follower that refuses them
// still adopts the leader's log start, because that is how DeleteRecords frees its disk.
type Admitter interface {
	// AdmitAppend returns an error if n bytes must not be appended now. The partition is fetched again after a pause.
	AdmitAppend(n int) error
}

func (p *followed) admit(n int) error {
	if a, ok := p.Replica.(Admitter); ok && n > 0 {
		return a.AdmitAppend(n)
	}
	return nil
}
