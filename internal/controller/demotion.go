package controller

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// An operator demotes a broker for a fault that the cluster cannot see, such as a blocked client port. The broker keeps its replicas
// and its place in the ISRs, and leads only where no other replica can (controller.C15).

const (
	// demotionCheckInterval is how soon a demoted broker hands over a partition once another replica can lead it.
	demotionCheckInterval = time.Second
	// resignationInterval spaces the attempts to hand over the quorum. One that fails holds up all changes for an election timeout.
	resignationInterval = 10 * time.Second
)

// demoteBroker answers DemoteBroker (private). The mark and the elections that follow from it are one entry of the log.
func (v *view) demoteBroker(req *private.DemoteBrokerRequest) decision {
	resp := &private.DemoteBrokerResponse{}
	records, after, err := v.setDemoted(req.BrokerID, req.Demoted)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = answerOf(err)
		return decision{response: resp}
	}
	for t := range after.img.AllTopics() {
		for _, p := range t.Partitions {
			if p.Leader == req.BrokerID {
				resp.Leaders++
			}
		}
	}
	return decision{response: resp, records: records, visible: true}
}

func (v *view) setDemoted(id int32, demoted bool) (records []metadata.Record, after *view, err error) {
	b := v.img.Broker(id)
	if b == nil {
		return nil, nil, refuse(kerr.BrokerIDNotRegistered, "Broker ID %d is not currently registered", id)
	}
	if b.Demoted == demoted {
		return nil, v, nil
	}
	mark := &metadata.BrokerDemotedRecord{ID: id, Epoch: b.Epoch, Demoted: demoted}
	marked, err := v.with(mark)
	if err != nil {
		return nil, nil, err
	}
	if demoted {
		v.log.Info("a broker is demoted", zap.Int32("broker", id))
		records = marked.replaceDemotedLeaders()
	} else {
		v.log.Info("a broker is no longer demoted", zap.Int32("broker", id))
		records = marked.returnLeaderships(id)
	}
	after, err = marked.with(records...)
	return append([]metadata.Record{mark}, records...), after, err
}

// firstLeader returns the first replica that may lead, and a demoted one only if there is no other. Without any it returns model.NoLeader.
func (v *view) firstLeader(replicas []int32, mayLead func(int32) bool) int32 {
	fallback := model.NoLeader
	for _, r := range replicas {
		switch {
		case !mayLead(r):
		case !v.img.Demoted(r):
			return r
		case fallback == model.NoLeader:
			fallback = r
		}
	}
	return fallback
}

func demotedLeadersDue(v *view, last time.Time) time.Time {
	for b := range v.img.Brokers() {
		if b.Demoted && b.Eligible() {
			return last.Add(demotionCheckInterval)
		}
	}
	return time.Time{}
}

// replaceDemotedLeaders hands the partitions of demoted brokers to members of the ISR that work. An impaired one would only hand them back.
func (v *view) replaceDemotedLeaders() (records []metadata.Record) {
	a := v.assess()
	for t := range v.img.AllTopics() {
		for i, p := range t.Partitions {
			canReplace := func(r int32) bool { return !v.img.Demoted(r) && a.fitness(p, r) <= onProbation }
			if !v.img.Demoted(p.Leader) || !slices.ContainsFunc(p.ISR, canReplace) {
				continue
			}
			c := v.newPartitionChange(t, int32(i))
			c.election = electAny
			c.usable = func(r int32, _ model.UUID) bool { return canReplace(r) }
			if r := c.record(); r != nil {
				records = append(records, r)
			}
		}
	}
	return records
}

// returnLeaderships elects a broker wherever it is the preferred leader and in sync.
func (v *view) returnLeaderships(id int32) (records []metadata.Record) {
	for t := range v.img.AllTopics() {
		for i, p := range t.Partitions {
			if p.Replicas[0] != id {
				continue
			}
			if r, err := v.electLeader(t.Name, int32(i), preferredElection); err == nil {
				records = append(records, r)
			}
		}
	}
	return records
}

func resignationDue(v *view, last time.Time) time.Time {
	if v.self.onlyVoter || !v.img.Demoted(v.self.nodeID) {
		return time.Time{}
	}
	return last.Add(resignationInterval)
}

// resignDemoted hands the quorum's leadership over if another voter can do better than this demoted node.
func (c *Controller) resignDemoted(ctx context.Context) (more bool, err error) {
	v := c.taskView()
	if !v.img.Demoted(v.self.nodeID) {
		return false, nil
	}
	if !c.opts.Quorum.Image().Demoted(v.self.nodeID) {
		return true, nil // The demotion is not committed yet.
	}
	if err := c.describeMembers(ctx, v); err != nil {
		return false, err
	}
	canTakeOver := func(r quorum.Replica) bool {
		b := v.img.Broker(r.ID)
		return v.caughtUp(r.Member) && (b == nil || (b.Eligible() && !b.Demoted && len(b.Impairments) == 0))
	}
	if !slices.ContainsFunc(v.members.Voters, canTakeOver) {
		return false, nil
	}
	c.log.Info("this node is demoted: another controller takes over")
	return false, c.opts.Quorum.Resign(ctx)
}
