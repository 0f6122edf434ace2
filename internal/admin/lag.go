package admin

import (
	"context"
	"maps"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/private"
)

// Lag is the one definition of lag, for the commands, the console and the metrics. It counts the offsets that a group has yet to read
// in a partition, and applies to every partition of a topic in which the group has a commit.
//
// committed is negative if this partition has none, and then all of it counts. recordsEnd is the answer to private.AskForRecordsEnd.
// The result is -1 if start or recordsEnd is.
func Lag(committed, start, recordsEnd int64) int64 {
	if start < 0 || recordsEnd < 0 {
		return -1
	}
	return max(0, recordsEnd-max(committed, start))
}

// LagOffsetsRequest asks for an argument of Lag: with EarliestTimestamp for start, and with LatestTimestamp for recordsEnd.
func LagOffsetsRequest(partitions []model.TopicPartition, timestamp int64) *kmsg.ListOffsetsRequest {
	req := ListOffsetsRequest(partitions, timestamp, false)
	for _, t := range req.Topics {
		for i := range t.Partitions {
			private.AskForRecordsEnd(&t.Partitions[i])
		}
	}
	return req
}

// LagByTopic sums up the lag of the group's partitions.
func (g *Group) LagByTopic() map[string]Figure {
	byTopic := map[string]Figure{}
	for _, p := range g.Partitions {
		f := byTopic[p.Topic]
		f.Add(p.Lag)
		byTopic[p.Topic] = f
	}
	return byTopic
}

// TotalLag sums up the lag in all topics.
func (g *Group) TotalLag() (total Figure) {
	for _, p := range g.Partitions {
		total.Add(p.Lag)
	}
	return total
}

// CommittedTopics returns the topics in which the group has a commit.
func (g *Group) CommittedTopics() map[string]bool {
	topics := map[string]bool{}
	for _, p := range g.Partitions {
		if p.Committed >= 0 {
			topics[p.Topic] = true
		}
	}
	return topics
}

// computeLag adds the other partitions of the groups' topics, and compares the commits with the results of OffsetRanges.
func computeLag(ctx context.Context, c *Client, groups []*Group, starts, ends kadm.ListedOffsets) {
	behind := map[model.TopicPartition]bool{}
	for _, g := range groups {
		g.addOtherPartitions(ends)
		for i := range g.Partitions {
			o := &g.Partitions[i]
			o.Start, o.End = OffsetOf(starts, o.Topic, o.Partition), OffsetOf(ends, o.Topic, o.Partition)
			if Lag(o.Committed, o.Start, o.End) > 0 {
				behind[o.key()] = true
			}
		}
	}
	recordsEnds := recordsEnds(ctx, c, lists.SortedFunc(maps.Keys(behind), model.TopicPartition.Compare))
	for _, g := range groups {
		g.setLag(recordsEnds)
	}
}

// addOtherPartitions leaves a share group alone, whose coordinator decides where it begins in a partition.
func (g *Group) addOtherPartitions(ends kadm.ListedOffsets) {
	if g.Type == ShareGroup {
		return
	}
	listed := map[model.TopicPartition]bool{}
	for _, o := range g.Partitions {
		listed[o.key()] = true
	}
	for topic := range g.CommittedTopics() {
		for p := range ends[topic] {
			if p >= 0 && !listed[model.TopicPartition{Topic: topic, Partition: p}] { // kadm files an unknown topic under partition -1
				g.Partitions = append(g.Partitions, GroupOffset{Topic: topic, Partition: p, Committed: -1})
			}
		}
	}
	lists.SortFunc(g.Partitions, func(a, b GroupOffset) int { return a.key().Compare(b.key()) })
}

func (g *Group) setLag(recordsEnds map[model.TopicPartition]int64) {
	committedTopics := g.CommittedTopics()
	for i := range g.Partitions {
		o := &g.Partitions[i]
		end := o.End
		if earlier, ok := recordsEnds[o.key()]; ok {
			end = min(end, earlier)
		}
		lag := Lag(o.Committed, o.Start, end)
		switch {
		case lag > 0 && o.Committed < 0 && (!committedTopics[o.Topic] || g.Type == ShareGroup):
			o.Lag = -1 // The members may keep their positions elsewhere.
		case g.Type == ShareGroup && o.Lag >= 0:
			o.Lag = min(o.Lag, lag) // A share group reports its own lag, which leaves out finished records but not deleted ones.
		default:
			o.Lag = lag
		}
	}
	g.Lag = g.AtLeast.Put("lag", g.TotalLag())
}

// recordsEnds leaves out the partitions whose leaders do not answer. Their high watermarks are known, and hardly differ.
func recordsEnds(ctx context.Context, c *Client, partitions []model.TopicPartition) map[model.TopicPartition]int64 {
	if len(partitions) == 0 {
		return nil
	}
	ctx, cancel := HalfOfDeadline(ctx)
	defer cancel()
	ends := map[model.TopicPartition]int64{}
	for _, shard := range c.Kgo.RequestSharded(ctx, LagOffsetsRequest(partitions, LatestTimestamp)) {
		resp, ok := shard.Resp.(*kmsg.ListOffsetsResponse)
		if !ok || shard.Err != nil {
			continue
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 {
					ends[model.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.Offset
				}
			}
		}
	}
	return ends
}
