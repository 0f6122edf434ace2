package powercut

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// position is a group's offset in the first partition of a topic. sent differs from acknowledged while a commit is unanswered.
type position struct {
	topic              *topic
	group              string
	sent, acknowledged int64
}

// check waits until no transaction holds the offset, and settles an unanswered commit.
func (p *position) check(ctx context.Context, cl *kgo.Client) error {
	return retry(ctx, func() error {
		offsets, err := kadm.NewClient(cl).FetchOffsets(kadm.RequireStable(ctx), p.group)
		if err = cmp.Or(err, offsets.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return fmt.Errorf("fetch the stable offset: %w", err)
		}
		got := max(0, offsets[p.topic.name][0].At)
		if got != p.acknowledged && got != p.sent {
			return kit.Wrongf("the group has offset %d, and %d was committed", got, p.acknowledged)
		}
		p.sent, p.acknowledged = got, got
		return nil
	})
}

// commits keeps committing for a group without members.
func (c *cluster) commits() workload {
	p := &position{topic: c.newTopic("commits", 1), group: "commits"}
	return workload{topic: p.topic, check: p.check, round: func(ctx context.Context, cl *kgo.Client) error {
		p.sent++
		err := retry(ctx, func() error { return kadm.NewClient(cl).CommitAllOffsets(ctx, p.group, p.topic.at(p.sent)) })
		if err == nil {
			p.acknowledged = p.sent
		}
		return err
	}}
}

// memberCommits joins a new group before each cut and commits once. The two group protocols take turns.
func (c *cluster) memberCommits() workload {
	t, groups := c.newTopic("member-commits", 1), 0
	p := &position{topic: t}
	return workload{topic: t, check: p.check, last: func(ctx context.Context, cl *kgo.Client) error {
		groups++
		p.group = fmt.Sprint("members-", groups)
		opts := []kgo.Opt{kgo.ConsumerGroup(p.group), kgo.ConsumeTopics(t.name), kgo.DisableAutoCommit()}
		if groups%2 == 0 {
			opts = append(opts, kgo.ServerSideBalancer())
		}
		if err := t.write(ctx, cl, t.spread(1)...); err != nil {
			return err
		}
		member := c.connect(ctx, opts...)
		fetches := member.PollFetches(ctx)
		for r := range fetches.RecordsAll() {
			p.sent, p.acknowledged = r.Offset+1, r.Offset+1
		}
		return cmp.Or(fetches.Err(), member.CommitUncommittedOffsets(ctx))
	}}
}

// shareReader accepts the records of a partition. It sends the requests itself, so it knows exactly which acknowledgements succeeded.
type shareReader struct {
	topic    *topic
	accepted map[int64]bool
	sessions int
}

// shareGroup needs no other check than a round, because records whose acknowledgement was lost are delivered first.
func (c *cluster) shareGroup() workload {
	s := &shareReader{topic: c.newTopic("share-group", 1), accepted: map[int64]bool{}}
	return workload{topic: s.topic, round: s.round, check: s.round}
}

func (s *shareReader) round(ctx context.Context, cl *kgo.Client) error {
	t, admin := s.topic, kadm.NewClient(cl)
	if err := t.write(ctx, cl, t.spread(3)...); err != nil {
		return err
	}
	return retry(ctx, func() error {
		if s.sessions == 0 {
			results, err := admin.AlterShareGroupOffsets(ctx, t.name, t.at(0))
			if err = cmp.Or(err, results.Error()); err != nil {
				return err
			}
		}
		topics, err := admin.ListTopics(ctx, t.name)
		if err != nil {
			return err
		}
		s.sessions++
		leader := cl.Broker(int(topics[t.name].Partitions[0].Leader))
		member := model.UUID{0: 1, 14: byte(s.sessions >> 8), 15: byte(s.sessions)}.String()
		offsets, err := s.acquire(ctx, leader, member)
		if err == nil {
			err = s.accept(ctx, leader, member, offsets)
		}
		if err != nil && !errors.Is(err, kit.ErrWrongData) { // the failed attempt may have taken the last records
			err = errors.Join(err, t.write(ctx, cl, t.spread(1)...))
		}
		return err
	})
}

// acquire opens a session and returns the offsets that it gets.
func (s *shareReader) acquire(ctx context.Context, leader *kgo.Broker, member string) (offsets []int64, err error) {
	resp, err := (&kmsg.ShareFetchRequest{
		GroupID: &s.topic.name, MemberID: &member, MaxWaitMillis: 5000, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 500, BatchSize: 500,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: s.topic.id, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}).RequestWith(ctx, leader)
	if err != nil {
		return nil, err
	}
	code := resp.ErrorCode
	for _, t := range resp.Topics {
		code = cmp.Or(code, t.Partitions[0].ErrorCode)
		for _, acquired := range t.Partitions[0].AcquiredRecords {
			for offset := acquired.FirstOffset; offset <= acquired.LastOffset; offset++ {
				if s.accepted[offset] {
					return nil, kit.Wrongf("offset %d is delivered again, although it was accepted", offset)
				}
				offsets = append(offsets, offset)
			}
		}
	}
	if len(offsets) == 0 {
		return nil, errors.Join(errors.New("the share group gets no records"), kerr.ErrorForCode(code))
	}
	return offsets, nil
}

// accept also closes the session.
func (s *shareReader) accept(ctx context.Context, leader *kgo.Broker, member string, offsets []int64) error {
	var partition kmsg.ShareAcknowledgeRequestTopicPartition
	for _, offset := range offsets {
		partition.AcknowledgementBatches = append(partition.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
			FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{int8(kgo.AckAccept)},
		})
	}
	resp, err := (&kmsg.ShareAcknowledgeRequest{
		GroupID: &s.topic.name, MemberID: &member, ShareSessionEpoch: -1,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: s.topic.id, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{partition}}},
	}).RequestWith(ctx, leader)
	if err != nil {
		return err
	}
	if resp.ErrorCode != 0 {
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	for _, offset := range offsets {
		s.accepted[offset] = err == nil
	}
	return err
}
