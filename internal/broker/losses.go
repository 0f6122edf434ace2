package broker

import (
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
