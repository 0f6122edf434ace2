package broker

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// truncationReporter returns the fetchers' link to Options.DataLost, or nil if there is none.
func (b *Broker) truncationReporter() func(tp model.TopicPartition, from, highWatermark int64) {
	if b.o.DataLost == nil {
		return nil
	}
	return func(tp model.TopicPartition, from, highWatermark int64) {
		b.o.DataLost(dataloss.Event{
			Kind: dataloss.Truncation, Topic: tp.Topic, Partition: tp.Partition, Broker: b.o.NodeID,
			From: from, Committed: highWatermark,
		})
	}
}

// missingFilesReporter returns logstore.Spec.Lost. It is nil if other replicas can bring the records back.
func (b *Broker) missingFilesReporter(tp model.TopicPartition, p *metadata.Partition) func(from, to int64) {
	if b.o.DataLost == nil || len(p.Replicas) > 1 {
		return nil
	}
	return func(from, to int64) {
		b.o.DataLost(dataloss.Event{
			Kind: dataloss.MissingFiles, Topic: tp.Topic, Partition: tp.Partition, Broker: b.o.NodeID, From: from, Committed: to,
		})
	}
}

// damagedJournalReporter returns logstore.Spec.EndInDoubt. It is nil if another replica has synced the same records.
func (b *Broker) damagedJournalReporter(tp model.TopicPartition, p *metadata.Partition) func(end int64) {
	other := func(id int32) bool { return id != b.o.NodeID }
	if b.o.DataLost == nil || slices.ContainsFunc(slices.Concat(p.ISR, p.ELR, p.LastKnownELR), other) {
		return nil
	}
	return func(end int64) { b.reportDamagedJournal(tp, end) }
}

func (b *Broker) reportDamagedJournal(tp model.TopicPartition, from int64) {
	b.o.DataLost(dataloss.Event{Kind: dataloss.DamagedJournal, Topic: tp.Topic, Partition: tp.Partition, Broker: b.o.NodeID, From: from})
}

// reportDoubtfulEnd is for a new leader. If it has not caught up with another since its journal was damaged, no replica has more, and
// all of them may have lost the same records. The report includes the open transactions, whose markers may be among those.
func (r *hosted) reportDoubtfulEnd() {
	from, inDoubt := r.Stored.EndInDoubt()
	if !inDoubt || r.b.o.DataLost == nil {
		return
	}
	for _, p := range r.Log().DescribeProducers() {
		if p.TxnFirstOffset >= 0 {
			from = min(from, p.TxnFirstOffset)
		}
	}
	r.b.reportDamagedJournal(r.Name, from)
	r.Stored.ResolveEndDoubt()
}

func (b *Broker) reportGivenUp(tp model.TopicPartition, from, to int64) {
	if b.o.DataLost != nil {
		b.o.DataLost(dataloss.Event{Kind: dataloss.GivenUp, Topic: tp.Topic, Partition: tp.Partition, Broker: b.o.NodeID, From: from, Committed: to})
	}
}
