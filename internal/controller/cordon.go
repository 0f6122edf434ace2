package controller

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// cordoned reports whether all online log directories of a broker are cordoned (KIP-1066). Such a broker keeps its replicas and gets no
// new ones. Every heartbeat repeats the list, so a new controller knows it after one heartbeat interval. The stored
// configuration speaks for a broker that is down.
func (v *view) cordoned(b *metadata.Broker) bool {
	if v.img.Cordoned(b.ID) {
		return true
	}
	s := v.sessions.byID[b.ID]
	return s != nil && len(s.cordoned) > 0 &&
		!slices.ContainsFunc(b.LogDirs, func(d model.UUID) bool { return !slices.Contains(s.cordoned, [16]byte(d)) })
}

// cordonsAbsentBroker reports whether a change only cordons or uncordons a registered broker that may be down. Other settings
// must come through the broker itself, which checks them, but these two values fit every broker.
func (v *view) cordonsAbsentBroker(res metadata.ConfigResource, ops []config.Op, replacing bool) bool {
	id, err := strconv.ParseInt(res.Name, 10, 32)
	if res.Type != metadata.ResourceBroker || err != nil || v.img.Broker(int32(id)) == nil || replacing || len(ops) != 1 {
		return false
	}
	op := ops[0]
	cordons := op.Op == kmsg.IncrementalAlterConfigOpSet && op.Value != nil && *op.Value == "*"
	return op.Name == metadata.CordonKey && (cordons || op.Op == kmsg.IncrementalAlterConfigOpDelete)
}

func (v *view) cordonedBrokers() (ids []int32) {
	for b := range v.img.Brokers() {
		if v.cordoned(b) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// checkNotCordoned refuses new replicas on cordoned brokers. The brokers must be registered.
func (v *view) checkNotCordoned(added []int32) error {
	for _, id := range added {
		if v.cordoned(v.img.Broker(id)) {
			return refuse(kerr.InvalidReplicaAssignment, "Broker %d takes no new replicas: cordoned.log.dirs lists all of its log directories.", id)
		}
	}
	return nil
}
