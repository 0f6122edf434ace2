package partition

// ProducerLimit decides whether a partition may remember one more producer id.
type ProducerLimit interface {
	// AdmitProducer returns the error for the batch of an unknown producer, or nil. known is the number of producers that the
	// partition has. It runs under the partition's lock, and must not call any partition.
	AdmitProducer(known int) error
}

// ProducerCount returns the number of producer ids that the partition remembers.
func (p *Partition) ProducerCount() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.producers.Len()
}
