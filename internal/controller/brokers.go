package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// These functions update partitions when a broker leaves or returns. Each scans all partitions, which takes milliseconds for
// 100,000. An index by broker would slow down every other change.

// checkBroker returns the registration that a request of a broker belongs to.
func (v *view) checkBroker(id int32, epoch int64) (*metadata.Broker, error) {
	b := v.img.Broker(id)
	if b == nil {
		return nil, refuse(kerr.BrokerIDNotRegistered, "Broker ID %d is not currently registered", id)
	}
	if b.Epoch != epoch {
		return nil, refuse(kerr.StaleBrokerEpoch, "Expected broker epoch %d, but got broker epoch %d", b.Epoch, epoch)
	}
	return b, nil
}

// afterBroker returns change, followed by the partition changes that edit derives from it. edit returns nil to skip a partition.
func (v *view) afterBroker(change metadata.Record, edit func(after *view, t *metadata.Topic, index int32) *partitionChange) ([]metadata.Record, error) {
	after, err := v.with(change)
	if err != nil {
		return nil, err
	}
	records := []metadata.Record{change}
	for t := range after.img.AllTopics() {
		for i := range t.Partitions {
			c := edit(after, t, int32(i))
			if c == nil {
				continue
			}
			if r := c.record(); r != nil {
				records = append(records, r)
			}
		}
	}
	return records, nil
}

// brokerLeaves takes a broker out of all ISRs and moves its leaders. With lost, its logs may be incomplete, so it leaves the ELRs
// too.
func (v *view) brokerLeaves(id int32, change metadata.Record, lost bool) ([]metadata.Record, error) {
	return v.afterBroker(change, func(after *view, t *metadata.Topic, index int32) *partitionChange {
		p := t.Partitions[index]
		if !slices.Contains(p.ISR, id) && !mayBeAwaited(p, id) && (!lost || !slices.Contains(p.ELR, id)) {
			return nil
		}
		c := after.newPartitionChange(t, index)
		c.isr = lists.Without(p.ISR, []int32{id})
		if lost {
			c.lost = []int32{id}
		}
		return c
	})
}

// mayBeAwaited reports whether an election may be waiting for a broker's log end, and could go on once the broker is offline.
func mayBeAwaited(p *metadata.Partition, id int32) bool {
	return p.Leader == model.NoLeader && p.HasReplica(id)
}

// brokerReturns holds elections for the leaderless partitions of a broker that was unfenced.
func (v *view) brokerReturns(id int32, change metadata.Record) ([]metadata.Record, error) {
	return v.afterBroker(change, func(after *view, t *metadata.Topic, index int32) *partitionChange {
		p := t.Partitions[index]
		if p.Leader != model.NoLeader || !p.HasReplica(id) {
			return nil
		}
		return after.newPartitionChange(t, index)
	})
}

// dirsFail takes the replicas in a broker's failed log directories out of the ISRs. They stay in the ELR: an offline
// directory may come back with all it held.
func (v *view) dirsFail(id int32, change metadata.Record, failed []model.UUID) ([]metadata.Record, error) {
	return v.afterBroker(change, func(after *view, t *metadata.Topic, index int32) *partitionChange {
		p := t.Partitions[index]
		if !slices.Contains(p.ISR, id) && !mayBeAwaited(p, id) || !slices.Contains(failed, p.Directory(id)) {
			return nil
		}
		c := after.newPartitionChange(t, index)
		c.isr = lists.Without(p.ISR, []int32{id})
		return c
	})
}

// leads reports whether a broker leads anything.
func (v *view) leads(id int32) bool {
	for t := range v.img.AllTopics() {
		for _, p := range t.Partitions {
			if p.Leader == id {
				return true
			}
		}
	}
	return false
}
