package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/metadata/settings"
)

// This file keeps a new topic safe from the loss of a disk if nobody has chosen its replicas.

// defaultFactor does without cordoned brokers unless the operator has chosen the factor, so that a drain refuses no new topic.
func (v *view) defaultFactor() int {
	factor := settings.DefaultReplicas(v.cfg, v.img)
	if v.cfg.IsGiven(settings.ReplicasKey) {
		return factor
	}
	return max(1, min(factor, v.img.BrokerCount()-len(v.cordonedBrokers())))
}

// addDefaultMinISR gives a new topic two in-sync replicas if it can spare one. A default for the whole cluster would change existing
// topics, and would block those with two replicas at every restart. Every cluster stores a default of 1, so that shows no choice.
func (v *view) addDefaultMinISR(configs map[string]string, replicas int) {
	_, chosen := configs[minISRKey]
	if !chosen && replicas >= settings.SafeReplicas && !v.cfg.IsGiven(minISRKey) && v.minISR("") == 1 {
		configs[minISRKey] = "2"
	}
}

// checkBrokersStarted refuses the default replication factor while a new cluster waits for its third broker. The topic would have one
// replica for good, only because its client was early.
func (v *view) checkBrokersStarted() error {
	registered := v.img.BrokerCount()
	if registered >= settings.SafeReplicas || v.img.TopicCount() > 0 || v.cfg.IsGiven(settings.ReplicasKey) || !v.expectsSafeReplicas() {
		return nil
	}
	return refuse(kerr.InvalidReplicationFactor, "The cluster is still starting: a new topic gets %d replicas, but only %d broker(s) have "+
		"registered. Try again when the others run, or give a replication factor.", settings.SafeReplicas, registered)
}

// expectsSafeReplicas reports whether the cluster is known to get three brokers or more. Only brokers that vote are known
// before they have started.
func (v *view) expectsSafeReplicas() bool {
	if len(v.self.voters) < settings.SafeReplicas {
		return false
	}
	coming := slices.DeleteFunc(slices.Clone(v.self.voters), func(id int32) bool { return v.img.Broker(id) != nil || !v.mayBeBroker(id) })
	return v.img.BrokerCount()+len(coming) >= settings.SafeReplicas
}

// mayBeBroker takes a voter that has not announced itself to have the roles of this node.
func (v *view) mayBeBroker(voter int32) bool {
	for member, r := range v.self.reports {
		if member.Node() == voter {
			return r.broker
		}
	}
	return v.cfg.Node.Broker
}
