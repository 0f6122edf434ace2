package group

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator/group/consumer"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
	"github.com/kbroker/kbroker/internal/coordinator/group/offsets"
)

// accept takes a new assignment. The client starts on new partitions at once, and revokes the others in a later step.
func (c *simClient) accept(told []model.PartitionID) {
	c.told, c.owned = told, modern.NewAssignment(slices.Concat(c.owned, told), 0).Units()
}

// failed handles the outcome of a modern heartbeat, and reports whether the client has no answer to act on.
func (w *world) failed(c *simClient, err error) bool {
	if errors.Is(err, kerr.FencedMemberEpoch) || errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.GroupIDNotFound) {
		c.epoch, c.owned, c.told = modern.JoinEpoch, nil, nil
	}
	c.upToDate = err == nil && !w.fault(8)
	return !c.upToDate
}

func (w *world) stepConsumer(c *simClient) {
	if !w.fault(2) {
		c.owned = c.told
	}
	r := consumerHeartbeat(c.id, c.epoch)
	r.InstanceID, r.Topics = modern.OrNil(c.instance), []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for _, p := range c.owned {
		r.Topics = append(r.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: p.Topic, Partitions: []int32{p.Partition}})
	}
	if !c.upToDate {
		r.RebalanceTimeoutMillis, r.SubscribedTopicNames, r.SubscribedTopicRegex = int32(simRebalance.Milliseconds()), c.topics, new("")
		if c.byRegex {
			r.SubscribedTopicNames, r.SubscribedTopicRegex, r.ServerAssignor = []string{}, new(strings.Join(c.topics, "|")), new("range")
		}
		if w.fault(4) {
			w.sendConsumerHeartbeat(r) // a duplicate
		}
	}
	resp, err := w.sendConsumerHeartbeat(r)
	if w.failed(c, err) || c.epoch < 0 {
		return
	}
	before, epochBefore := c.told, c.epoch
	if c.epoch = resp.MemberEpoch; resp.Assignment != nil {
		var told []model.PartitionID
		for _, t := range resp.Assignment.Topics {
			for _, p := range t.Partitions {
				told = append(told, model.PartitionID{Topic: t.TopicID, Partition: p})
			}
		}
		c.accept(told)
	}
	require.NoError(w.t, w.shard.find("g").MayFetch(&c.id, c.epoch), "a member's newest epoch is never stale")
	if c.epoch > epochBefore && r.SubscribedTopicNames == nil && len(before) > 0 && slices.Contains(c.told, before[0]) {
		w.commitInFlight(c.id, epochBefore, before[0])
	}
}

// commitInFlight commits for a partition that the member has kept, with the epoch before its last heartbeat (KIP-1251).
func (w *world) commitInFlight(member string, epoch int32, p model.PartitionID) {
	r, _, err := w.shard.offsets.Commit(w.now, w.shard.find("g"), &offsets.Commit{
		Group: "g", RetentionMs: offsets.DefaultRetention, Committer: kind.Committer{MemberID: member, Epoch: epoch, Version: 9},
		Items: []offsets.Item{{Topic: string(p.Topic[:1]), TopicID: p.Topic, Partition: p.Partition, Offset: w.end, CommitMs: kind.NoTimestamp}},
	})
	require.NoError(w.t, err)
	w.run(r)
	w.seen["commit with an older epoch"]++
}

func (w *world) sendConsumerHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) (*kmsg.ConsumerGroupHeartbeatResponse, error) {
	h, err := consumer.NewHeartbeat(w.config.Load(), identity.Caller{}, req)
	require.NoError(w.t, err)
	r, a, err := w.shard.consumerHeartbeat(w.now, h)
	if err = cmp.Or(err, w.run(r)); err == nil && a.Resolution != nil && !w.fault(8) {
		a.Resolution.Match(func() time.Time { return w.now }, func(string) bool { return true })
		w.run(w.shard.consumer.Resolved(w.now, a.Resolution))
	}
	return a.Response, err
}

// stepClassic is a classic consumer with a cooperative assignor.
func (w *world) stepClassic(c *simClient) {
	switch host := w.shard.hostOf("g"); {
	case c.epoch == modern.LeaveEpoch:
		r, _ := host.Leave(w.now, &kmsg.LeaveGroupRequest{Group: "g", Members: []kmsg.LeaveGroupRequestMember{{MemberID: c.id}}})
		w.run(r)
	case c.parked:
	case c.joined != nil:
		w.syncClassic(c)
	case !c.upToDate:
		w.joinClassic(c)
	default:
		r, err := host.Heartbeat(w.now, &kmsg.HeartbeatRequest{Group: "g", MemberID: c.id, Generation: c.epoch})
		if w.run(r) == nil && err != nil {
			w.classicAnswered(c, err.Code)
		}
	}
}

// classicAnswered reports whether the client got a successful answer. Otherwise it joins again.
func (w *world) classicAnswered(c *simClient, code int16) bool {
	if code == kerr.UnknownMemberID.Code {
		c.id = ""
	}
	if c.id == "" || code == kerr.IllegalGeneration.Code {
		c.owned, c.told = nil, nil
	}
	ok := code == 0 && !w.fault(12)
	c.parked, c.upToDate = false, c.upToDate && ok
	return ok
}

func (w *world) joinClassic(c *simClient) {
	c.owned, c.parked, c.upToDate = c.told, true, true
	sub := kmsg.ConsumerMemberMetadata{Version: 1, Topics: c.topics}
	for _, p := range c.owned {
		if t := w.image.Load().TopicByID(p.Topic); t != nil {
			sub.OwnedPartitions = append(sub.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: t.Name, Partitions: []int32{p.Partition}})
		}
	}
	req := &kmsg.JoinGroupRequest{Version: 5, Group: "g", MemberID: c.id, ProtocolType: "consumer",
		SessionTimeoutMillis: int32(simSession.Milliseconds()), RebalanceTimeoutMillis: int32(simRebalance.Milliseconds()),
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "cooperative", Metadata: sub.AppendTo(nil)}}}
	if w.run(w.shard.join(w.now, identity.Caller{ClientID: "classic"}, req, func(r *kmsg.JoinGroupResponse) {
		if c.id = cmp.Or(r.MemberID, c.id); w.classicAnswered(c, r.ErrorCode) {
			c.joined, c.epoch = r, r.Generation
		}
	})) != nil {
		w.classicAnswered(c, kerr.CoordinatorNotAvailable.Code)
	}
}

func (w *world) syncClassic(c *simClient) {
	req := &kmsg.SyncGroupRequest{Group: "g", MemberID: c.id, Generation: c.epoch, GroupAssignment: w.assignAsLeader(c.joined.Members)}
	c.joined, c.parked = nil, true
	w.run(w.shard.hostOf("g").Sync(w.now, req, func(r *kmsg.SyncGroupResponse) {
		if !w.classicAnswered(c, r.ErrorCode) {
			return
		}
		var a kmsg.ConsumerMemberAssignment
		require.NoError(w.t, a.ReadFrom(r.MemberAssignment))
		var told []model.PartitionID
		for _, t := range a.Topics {
			told = append(told, slices.DeleteFunc(w.partitionsOf(t.Topic), func(p model.PartitionID) bool { return !slices.Contains(t.Partitions, p.Partition) })...)
		}
		c.accept(told)
		c.upToDate = c.upToDate && len(c.owned) == len(told)
	}))
}

// assignAsLeader deals the partitions out in turn, and withholds those that another member still owns (KIP-429).
func (w *world) assignAsLeader(members []kmsg.JoinGroupResponseMember) (out []kmsg.SyncGroupRequestGroupAssignment) {
	subscribers, owner := map[string][]int{}, map[model.TopicPartition]int{}
	for i, m := range members {
		var sub kmsg.ConsumerMemberMetadata
		require.NoError(w.t, sub.ReadFrom(m.ProtocolMetadata))
		for _, t := range sub.Topics {
			subscribers[t] = append(subscribers[t], i)
		}
		for _, o := range sub.OwnedPartitions {
			owner[model.TopicPartition{Topic: o.Topic, Partition: o.Partitions[0]}] = i
		}
	}
	assignments := make([]kmsg.ConsumerMemberAssignment, len(members))
	for _, t := range lists.SortedKeys(subscribers) {
		for i, p := range w.partitionsOf(t) {
			to := subscribers[t][i%len(subscribers[t])]
			if from, owned := owner[model.TopicPartition{Topic: t, Partition: p.Partition}]; !owned || from == to {
				assignments[to].Topics = append(assignments[to].Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t, Partitions: []int32{p.Partition}})
			}
		}
	}
	for i, m := range members {
		out = append(out, kmsg.SyncGroupRequestGroupAssignment{MemberID: m.MemberID, MemberAssignment: assignments[i].AppendTo(nil)})
	}
	return out
}
