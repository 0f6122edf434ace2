package broker

// Usage tells how much of its limits a broker uses. The functions answer from memory, and are safe for concurrent use.
type Usage struct {
	ProducerIDs, TailCache func() (used, limit int64)
	// MostProducerIDs names the partition that had the most at the last count, or is empty.
	MostProducerIDs func() string
	// FullOfProducers reports whether the broker has used up even the reserve above producer.id.max.count. The coordinators that send
	// it markers then refuse new transactional ids.
	FullOfProducers func() bool
}

// Usage returns the sources of those figures.
func (b *Broker) Usage() Usage {
	return Usage{
		ProducerIDs: b.producers.usage, MostProducerIDs: b.producers.fullestName, FullOfProducers: b.producers.full,
		TailCache: b.store.TailCacheUsage,
	}
}
