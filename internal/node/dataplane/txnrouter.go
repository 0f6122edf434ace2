package dataplane

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/server/api"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/txncoord"
)

// txnRouter takes transaction checks to their coordinator and markers to their partitions, on this broker or another.
type txnRouter struct {
	*txncoord.Client
	o     Options
	plane *Plane
	full  fullBrokers
}

// Verify implements group.Verifier.
func (t *txnRouter) Verify(ctx context.Context, tp model.TopicPartition, id string, p coordinator.Producer, add bool) error {
	if !add && !t.plane.Broker.Config().Transactions.VerifyPartitions {
		return nil
	}
	return t.Join(ctx, &txncoord.Membership{TransactionalID: id, Producer: p, Partitions: []model.TopicPartition{tp}, VerifyOnly: !add, EpochBump: add})[0]
}

// Leader implements txncoord.Leaders.
func (t *txnRouter) Leader(tp model.TopicPartition) (broker int32, exists bool) {
	if p := t.o.Image().Partition(tp); p != nil {
		return p.Leader, true
	}
	return model.NoLeader, false
}

// WriteTxnMarkers implements txncoord.Markers.
func (t *txnRouter) WriteTxnMarkers(ctx context.Context, broker int32, req *kmsg.WriteTxnMarkersRequest) (*kmsg.WriteTxnMarkersResponse, error) {
	if broker == t.o.Broker.NodeID {
		return api.WriteTxnMarkers(ctx, t.plane.Broker, req), nil
	}
	t.plane.Broker.StampMarkers(req)
	answer, err := t.o.Peers.Do(ctx, broker, req)
	if err != nil {
		return nil, err
	}
	resp, ok := answer.(*kmsg.WriteTxnMarkersResponse)
	if !ok {
		return nil, fmt.Errorf("broker %d answered %T to WriteTxnMarkers", broker, answer)
	}
	t.full.note(broker, private.IsFullOfProducers(resp))
	return resp, nil
}
