package controller

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// adoptOrphan makes a topic on one broker for logs that the broker holds and the metadata have lost (see internal/broker/salvage).
// A repeated request succeeds.
func (v *view) adoptOrphan(b *metadata.Broker, o private.OrphanTopic, resp *kmsg.AssignReplicasToDirsResponse) decision {
	records, err := v.orphanRecords(b, o)
	if resp.ErrorCode, _ = answerOf(err); err == nil {
		private.SetOrphan(&resp.UnknownTags, o)
	}
	return decision{response: resp, records: records}
}

func (v *view) orphanRecords(b *metadata.Broker, o private.OrphanTopic) ([]metadata.Record, error) {
	name := metadata.SalvagedName(o.Name, o.ID)
	switch {
	case v.img.TopicByID(o.ID) != nil:
		return nil, nil
	case checkTopicName(name) != nil || o.ID.IsReserved() || o.LeaderEpoch < 0 || o.Partitions < 1 || o.Partitions > maxPartitionsPerRequest:
		return nil, kerr.InvalidRequest
	case v.img.Topic(name) != nil:
		return nil, kerr.TopicAlreadyExists
	case !b.Eligible():
		return nil, kerr.BrokerNotAvailable
	}
	records := append([]metadata.Record{&metadata.TopicRecord{Name: name, ID: o.ID}}, metadata.UnlimitedRetention(name)...)
	for i := range o.Partitions {
		p := v.newPartition([]int32{b.ID}, v.img.NextIncarnation())
		p.LeaderEpoch = o.LeaderEpoch
		records = append(records, &metadata.PartitionRecord{TopicID: o.ID, Index: i, State: *p})
	}
	records = append(records, &metadata.UntrackedRecord{TopicID: o.ID})
	v.log.Warn("a topic is created for the records of a lost topic that a broker has found", zap.String("topic", name), zap.Int32("broker", b.ID))
	return records, nil
}
