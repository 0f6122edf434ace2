package group

import (
	"context"
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/coordtest"
	"github.com/kbroker/kbroker/internal/coordinator/group/consumer"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
	"github.com/kbroker/kbroker/internal/coordinator/group/offsets"
)

// discard is a log that takes everything and keeps nothing, so that a benchmark measures the coordinator.
type discard struct {
	*coordtest.Log
	end atomic.Int64
}

func (d *discard) Append(_ context.Context, _ model.TopicPartition, _ int32, batch []byte) (int64, error) {
	n := int64(batch[57])<<24 | int64(batch[58])<<16 | int64(batch[59])<<8 | int64(batch[60])
	return d.end.Add(n) - 1, nil
}

func (d *discard) OnCommitted(_ model.TopicPartition, _ int32, _ int64, fn func(error)) { fn(nil) }

func benchCoordinator(b *testing.B, c *cluster) *Coordinator {
	b.Helper()
	log := &discard{Log: coordtest.New()}
	log.Lead(offsetsTP, 1)
	o := c.options(log, 1)
	o.Config().Groups.MaxSize = 1 << 30
	co, err := New(o)
	if err != nil {
		b.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- co.Run(ctx) }()
	b.Cleanup(func() {
		cancel()
		<-done
	})
	co.Elected(0, 1)
	for co.Stats().Runtime.Active == 0 {
		runtime.Gosched()
	}
	return co
}

// BenchmarkOffsetCommit is one commit of two partitions, from request to answer.
func BenchmarkOffsetCommit(b *testing.B) {
	co := benchCoordinator(b, newCluster())
	s := &scene{peer: &localPeer{}, group: "g"}
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if got := codes(co.OffsetCommit(context.Background(), identity.Caller{}, s.commitReq(9, "", -1))); got[0] != 0 {
				b.Error(got)
			}
		}
	})
}

// BenchmarkHeartbeat is a heartbeat of one of a thousand members.
func BenchmarkHeartbeat(b *testing.B) {
	co := benchCoordinator(b, newCluster())
	ids := fill(b, co, 1000)
	var n atomic.Int64
	b.ReportAllocs()
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			r := kmsg.NewPtrHeartbeatRequest()
			r.Version, r.Group, r.MemberID, r.Generation = 4, "big", ids[n.Add(1)%int64(len(ids))], 1
			if resp := co.Heartbeat(context.Background(), identity.Caller{}, r); resp.ErrorCode != 0 {
				b.Error(resp.ErrorCode)
			}
		}
	})
}

// fill makes a stable group of n members by replaying its record.
func fill(b *testing.B, co *Coordinator, n int) []string {
	b.Helper()
	g := kind.ClassicGroup{ID: "big", ProtocolType: kind.ConsumerProtocolType, Protocol: new("range"), Generation: 1, Leader: "member-000000"}
	ids := make([]string, n)
	for i := range n {
		ids[i] = fmt.Sprintf("member-%06d", i)
		g.Members = append(g.Members, kind.ClassicMember{ID: ids[i], SessionMs: 1800000, RebalanceMs: 60000, Protocols: kind.Protocols{{Name: "range", Metadata: subscription("t")}}})
	}
	_, err := coordinator.Peek(context.Background(), co.rt, 0, func(s *shard, now time.Time) error {
		if err := s.Replay(coordinator.Position{}, g.Record(kind.LatestVersions)); err != nil {
			return err
		}
		s.Loaded(now)
		return nil
	})
	if err != nil {
		b.Fatal(err)
	}
	return ids
}

// BenchmarkLoad is the replay of a partition with committed offsets, in records per second.
func BenchmarkLoad(b *testing.B) {
	const groups, partitions = 1000, 20
	var recs []coordinator.Record
	for g := range groups {
		for p := range int32(partitions) {
			c := offsets.Value{Offset: 1, CommitMs: 1, ExpireMs: offsets.NoExpiry, TopicID: topicID("t")}
			recs = append(recs, c.Record(offsets.Key{Group: fmt.Sprint("group-", g), Topic: "topic", Partition: p}, kind.LatestVersions))
		}
	}
	b.ReportAllocs()
	for b.Loop() {
		s := newCluster().bareShard()
		for i, r := range recs {
			if err := s.Replay(coordinator.Position{Offset: int64(i)}, r); err != nil {
				b.Fatal(err)
			}
		}
	}
	b.ReportMetric(float64(len(recs))*float64(b.N)/b.Elapsed().Seconds(), "records/s")
	b.ReportMetric(0, "ns/op")
}

// BenchmarkMemory measures the memory of committed offsets, groups and members.
func BenchmarkMemory(b *testing.B) {
	commitTo := func(s *shard, group string, p int) {
		c := &offsets.Value{Offset: 1, CommitMs: 1, ExpireMs: offsets.NoExpiry, TopicID: topicID("t")}
		_ = s.Replay(coordinator.Position{}, c.Record(offsets.Key{Group: group, Topic: "topic", Partition: int32(p)}, kind.LatestVersions))
	}
	var offset, group, perMember float64
	for b.Loop() {
		offset = heapPer(200000, func(s *shard, i int) { commitTo(s, fmt.Sprint("group-", i/20), i%20) })
		group = heapPer(100000, func(s *shard, i int) { commitTo(s, fmt.Sprint("group-", i), 0) })
		perMember = heapPer(1000, func(s *shard, i int) {
			g := kind.ClassicGroup{ID: fmt.Sprint("group-", i), ProtocolType: kind.ConsumerProtocolType, Protocol: new("range")}
			for j := range 10 {
				g.Members = append(g.Members, kind.ClassicMember{ID: fmt.Sprint("member-", j), ClientID: "client", ClientHost: "/10.0.0.1",
					Protocols: kind.Protocols{{Name: "range", Metadata: subscription("t")}}, Assignment: make([]byte, 40)})
			}
			_ = s.Replay(coordinator.Position{}, g.Record(kind.LatestVersions))
		}) / 10
	}
	b.ReportMetric(offset, "B/offset(20_per_group)")
	b.ReportMetric(group, "B/group(1_offset)")
	b.ReportMetric(perMember, "B/member(10_per_group)")
	b.ReportMetric(0, "ns/op")
}

// heapPer calls fn n times on an empty shard and returns by how much the heap grew each time.
func heapPer(n int, fn func(s *shard, i int)) float64 {
	s := newCluster().bareShard()
	before := liveHeap()
	for i := range n {
		fn(s, i)
	}
	after := liveHeap()
	runtime.KeepAlive(s)
	return float64(after-before) / float64(n)
}

// BenchmarkConsumerHeartbeat is a heartbeat in stable consumer groups with one partition per member, from request to answer.
func BenchmarkConsumerHeartbeat(b *testing.B) {
	for _, shape := range []struct{ groups, members int }{{1, 10_000}, {10_000, 10}} {
		b.Run(fmt.Sprintf("%dx%d", shape.groups, shape.members), func(b *testing.B) {
			c := newCluster()
			c.apply(topicRecords("t", topicID("t"), 2, int32(shape.members))...)
			c.config.Load().ConsumerGroups.SessionTimeout = time.Hour
			co, requests := benchCoordinator(b, c), make([]*kmsg.ConsumerGroupHeartbeatRequest, shape.groups*shape.members)
			for i := range requests {
				requests[i] = consumerHeartbeat(fmt.Sprintf("%022d", i), 0)
				requests[i].Group = fmt.Sprint("group-", i%shape.groups)
			}
			send := func(r *kmsg.ConsumerGroupHeartbeatRequest) {
				resp := co.ConsumerGroupHeartbeat(b.Context(), identity.Caller{ClientID: "consumer-group-1", Host: "127.0.0.1"}, r, nil)
				if r.MemberEpoch, r.SubscribedTopicNames = resp.MemberEpoch, nil; resp.ErrorCode != 0 {
					b.Fatal(code(resp.ErrorCode))
				}
			}
			before := liveHeap()
			for co.Stats().Modern[consumer.Type].Groups[modern.Stable] < int64(shape.groups) {
				for _, r := range requests {
					send(r)
				}
			}
			perMember := float64(liveHeap()-before) / float64(len(requests))
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				send(requests[i%len(requests)])
			}
			b.ReportMetric(perMember, "B/member")
		})
	}
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
