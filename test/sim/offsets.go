package sim

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

// committedOffset is the history of one group's offset for one partition. A fetch must never return a value that was surely
// overwritten before the fetch was sent. Every attempt to commit has a value of its own; a deletion has the value -1.
type committedOffset struct {
	group   string
	tp      model.TopicPartition
	updates []*update
	// clock orders the beginnings and ends of requests.
	clock int
}

// update took effect, if at all, between two readings of the clock.
type update struct {
	value      int64
	begin, end int
}

// open is the end of an update that was neither acknowledged nor read. It may take effect at any time.
const open = math.MaxInt

func newCommittedOffset(group string, tp model.TopicPartition) *committedOffset {
	return &committedOffset{group: group, tp: tp, updates: []*update{{value: -1}}}
}

func (o *committedOffset) tick() int {
	o.clock++
	return o.clock
}

// update records one attempt to change the offset.
func (o *committedOffset) update(c *client, value int64, attempt func() error) error {
	u := &update{value: value, begin: o.tick(), end: open}
	o.updates = append(o.updates, u)
	err := attempt()
	if err == nil {
		u.end = min(u.end, o.tick())
	}
	c.note("sets the offset of %s to %d: %v", o.group, value, err)
	return err
}

func (o *committedOffset) commit(c *client, to *route, member string, generation int32) error {
	value := int64(len(o.updates))
	return o.update(c, value, func() error {
		_, err := send(c, to, &kmsg.OffsetCommitRequest{
			Version: 9, Group: o.group, MemberID: member, Generation: generation, RetentionTimeMillis: -1,
			Topics: []kmsg.OffsetCommitRequestTopic{{
				Topic: o.tp.Topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: o.tp.Partition, Offset: value, Timestamp: -1, LeaderEpoch: -1}},
			}},
		}, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
		return err
	})
}

func (o *committedOffset) deleteGroup(c *client, to *route) error {
	return o.update(c, -1, func() error {
		req := &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{o.group}}
		_, err := send(c, to, req, func(r *kmsg.DeleteGroupsResponse) int16 { return r.Groups[0].ErrorCode })
		return err
	})
}

// verify fetches the offset and checks it against the history.
func (o *committedOffset) verify(c *client, from *route) {
	var newest *update // of those that have surely taken effect, the last to begin
	for _, u := range o.updates {
		if u.end != open {
			newest = u
		}
	}
	got := c.fetchOffset(from, o.group, o.tp)
	for _, u := range o.updates {
		if u.value == got && u.end >= newest.begin {
			if got >= 0 {
				u.end = min(u.end, o.tick()) // what was read must last, too
			}
			return
		}
	}
	c.w.fail("%s fetched offset %d of group %s after %d was acknowledged or read", c.name, got, o.group, newest.value)
}

// fetchOffset returns a committed offset, -1 for none. It waits for transactions that are about to change it.
func (c *client) fetchOffset(from *route, group string, tp model.TopicPartition) int64 {
	resp, err := ask(c, from, &kmsg.OffsetFetchRequest{
		Version: 7, Group: group, RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: tp.Topic, Partitions: []int32{tp.Partition}}},
	}, func(r *kmsg.OffsetFetchResponse) int16 {
		if r.ErrorCode != 0 {
			return r.ErrorCode
		}
		return r.Topics[0].Partitions[0].ErrorCode
	})
	c.must(err)
	offset := resp.Topics[0].Partitions[0].Offset
	c.note("the offset of %s is %d", group, offset)
	return offset
}
