package sim

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// These faults are an operator's requests at bad moments.

// operate sends one request to the controller. The result is only traced.
func operate[R kmsg.Response](w *world, req kmsg.Request, code func(R) int16, format string, args ...any) {
	w.note(nil, format, args...)
	w.net.request(nil, w.controllerFor(), requestTimeout, req, func(resp kmsg.Response, err error) {
		if err == nil {
			err = kerr.ErrorForCode(code(resp.(R)))
		}
		w.note(nil, format+": %v", append(args, err)...)
	})
}

// somePartition returns a random partition, those of the coordinators included.
func (w *world) somePartition() (tp model.TopicPartition, ok bool) {
	var all []model.TopicPartition
	for tp := range w.partitions() {
		all = append(all, tp)
	}
	if len(all) == 0 {
		return tp, false
	}
	return pick(w, all...), true
}

// someCopies returns a number of replicas. One is too few where a power failure may take it.
func (w *world) someCopies() int {
	if w.powerFails && !w.scenario.lossy || w.scenario.damaging { // these faults may destroy one copy
		return pick(w, 2, 3)
	}
	return pick(w, 1, 2, 3)
}

// reassign moves a partition to other brokers, or cancels such a move.
func (w *world) reassign(*node) func() {
	tp, ok := w.somePartition()
	if !ok {
		w.faultCounts.skip(noPartition)
		return nil
	}
	var replicas []int32
	if !w.chance(200) {
		for _, i := range w.rng.Perm(len(w.nodes))[:w.someCopies()] {
			replicas = append(replicas, w.nodes[i].id)
		}
	}
	w.assign(tp, replicas)
	return nil
}

// assign asks for a partition's replicas. nil cancels a move.
func (w *world) assign(tp model.TopicPartition, replicas []int32) {
	p := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: tp.Partition, Replicas: replicas}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: tp.Topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{p}}}
	operate(w, req, func(r *kmsg.AlterPartitionAssignmentsResponse) int16 {
		if len(r.Topics) == 0 {
			return r.ErrorCode
		}
		return r.Topics[0].Partitions[0].ErrorCode
	}, "move %s to %v", tp, p.Replicas)
}

func (w *world) electPreferred(*node) func() {
	operate(w, &kmsg.ElectLeadersRequest{Version: 2}, func(r *kmsg.ElectLeadersResponse) int16 { return r.ErrorCode }, "elect preferred leaders")
	return nil
}

// changeMinISR changes min.insync.replicas of a topic or of the cluster.
func (w *world) changeMinISR(*node) func() {
	value := strconv.Itoa(w.someCopies())
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker}
	c := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "min.insync.replicas", Value: &value}
	if tp, ok := w.somePartition(); ok && w.chance(500) {
		r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeTopic, tp.Topic
		if w.chance(500) {
			c.Op, c.Value = kmsg.IncrementalAlterConfigOpDelete, nil
		}
	}
	r.Configs = append(r.Configs, c)
	operate(w, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}},
		func(r *kmsg.IncrementalAlterConfigsResponse) int16 { return r.Resources[0].ErrorCode },
		"%s min.insync.replicas=%s of %q", c.Op, value, r.ResourceName)
	return nil
}

// unregister declares a broker gone for good, whether it runs or not.
func (w *world) unregister(n *node) func() {
	id := pick(w, n, pick(w, w.nodes...)).id
	w.unregistered = true
	operate(w, &kmsg.UnregisterBrokerRequest{BrokerID: id}, func(r *kmsg.UnregisterBrokerResponse) int16 { return r.ErrorCode }, "unregister broker %d", id)
	return nil
}

// toggleELR turns eligible leader replicas off, sometimes only for a while.
func (w *world) toggleELR(*node) func() {
	w.setFeature(metadata.FeatureELRVersion, 0)
	return pick(w, nil, nil, func() { w.setFeature(metadata.FeatureELRVersion, 1) })
}

// provokeELR may turn eligible leader replicas on while a partition waits for its last leader, and then crash that leader.
func (w *world) provokeELR(p *metadata.Partition) {
	if !w.safe && p.Leader == model.NoLeader && len(p.ISR) == 1 && w.chance(500) {
		w.setFeature(metadata.FeatureELRVersion, 1)
		w.schedule(nil, grain, func() { w.strike(w.crash, w.node(p.ISR[0])) })
	}
}

func (w *world) setFeature(name string, level int16) {
	const upgrade, unsafeDowngrade = 1, 3
	u := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: name, MaxVersionLevel: level, UpgradeType: upgrade}
	if level == 0 {
		u.UpgradeType = unsafeDowngrade
	}
	operate(w, &kmsg.UpdateFeaturesRequest{Version: 2, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{u}},
		func(r *kmsg.UpdateFeaturesResponse) int16 { return r.ErrorCode }, "set %s to %d", name, level)
}
