package controller

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// unregisterBroker answers UnregisterBroker (key 64), by which an operator declares a broker gone for good. The broker stays in
// the assignments, as in Kafka, but compaction no longer waits for its replicas. If it returns, they start empty and the old
// logs become strays, except those that may hold the only copy of committed records.
func (v *view) unregisterBroker(req *kmsg.UnregisterBrokerRequest) decision {
	resp := req.ResponseKind().(*kmsg.UnregisterBrokerResponse)
	b := v.img.Broker(req.BrokerID)
	if b == nil {
		resp.ErrorCode, resp.ErrorMessage = answerOf(refuse(kerr.BrokerIDNotRegistered, "Broker ID %d is not currently registered", req.BrokerID))
		return decision{response: resp}
	}
	v.log.Info("a broker is unregistered", zap.Int32("broker", b.ID), zap.Int64("epoch", b.Epoch))
	records, err := v.afterBroker(&metadata.UnregisterBrokerRecord{ID: b.ID, Epoch: b.Epoch}, func(after *view, t *metadata.Topic, index int32) *partitionChange {
		p := t.Partitions[index]
		if !p.HasReplica(b.ID) {
			return nil
		}
		c := after.newPartitionChange(t, index)
		c.isr = lists.Without(p.ISR, []int32{b.ID})
		if p.Leader == model.NoLeader && len(c.lastInSync()) > 1 {
			c.lost = []int32{b.ID} // the election has been waiting for it, and goes on with the other last in-sync replicas
		}
		return c
	})
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = answerOf(err)
		return decision{response: resp}
	}
	return decision{response: resp, records: records, visible: true}
}
