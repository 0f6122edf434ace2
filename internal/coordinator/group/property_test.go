package group

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/classic"
	"github.com/kbroker/kbroker/internal/coordinator/group/consumer"
	"github.com/kbroker/kbroker/internal/coordinator/group/offsets"
	"github.com/kbroker/kbroker/internal/coordinator/group/streams"
	"github.com/kbroker/kbroker/test/long"
)

// chaos sends random requests for a few groups, with member ids, generations and producers that fit more often than not.
type chaos struct {
	t   *testing.T
	l   *lab
	rng *rand.Rand

	mu       sync.Mutex
	ids      []string
	sent     int
	answered int
}

func (c *chaos) group() string { return string(rune('A' + c.rng.IntN(3))) }

func (c *chaos) member() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.ids) == 0 || c.rng.IntN(4) == 0 {
		return ""
	}
	return c.ids[max(len(c.ids)-1-c.rng.IntN(8), 0)]
}

func (c *chaos) instance() *string {
	if c.rng.IntN(3) > 0 {
		return nil
	}
	return kmsg.StringPtr(fmt.Sprint("i", c.rng.IntN(2)))
}

// generation looks into the coordinator, so that requests fit.
func (c *chaos) generation(group string) int32 {
	g, err := coordinator.Peek(c.l.ctx, c.l.co.rt, 0, func(s *shard, _ time.Time) int32 {
		if g := s.classic.Snapshot(group); g != nil {
			return g.Generation
		}
		return -1
	})
	if err != nil || c.rng.IntN(6) == 0 {
		return c.rng.Int32N(3) - 1
	}
	return g
}

func (c *chaos) send(req kmsg.Request) {
	c.sent++
	go func() {
		resp := c.l.request(identity.Caller{ClientID: "m", Host: "h"}, req)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.answered++
		if j, ok := resp.(*kmsg.JoinGroupResponse); ok && j.MemberID != "" {
			c.ids = append(c.ids, j.MemberID)
		}
	}()
	if c.rng.IntN(3) > 0 {
		synctest.Wait()
	}
}

func (c *chaos) join() {
	r := kmsg.NewPtrJoinGroupRequest()
	r.Version, r.Group, r.InstanceID = int16(3+c.rng.IntN(7)), c.group(), c.instance()
	if r.MemberID = c.member(); r.Version < 5 {
		r.InstanceID = nil
	}
	r.SessionTimeoutMillis, r.RebalanceTimeoutMillis, r.ProtocolType = 6000+c.rng.Int32N(20000), c.rng.Int32N(30000), "consumer"
	for _, p := range [][]string{{"range", "rr"}, {"rr", "range"}, {"range"}}[c.rng.IntN(3)] {
		r.Protocols = append(r.Protocols, kmsg.JoinGroupRequestProtocol{Name: p, Metadata: subscription([]string{"t", "u"}[c.rng.IntN(2)])})
	}
	c.send(r)
}

func (c *chaos) sync() {
	r := kmsg.NewPtrSyncGroupRequest()
	r.Version, r.Group, r.MemberID, r.InstanceID = 3, c.group(), c.member(), c.instance()
	r.Generation = c.generation(r.Group)
	for range c.rng.IntN(4) {
		r.GroupAssignment = append(r.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: c.member(), MemberAssignment: []byte{byte(c.rng.IntN(250))}})
	}
	c.send(r)
}

func (c *chaos) commit() {
	r := kmsg.NewPtrOffsetCommitRequest()
	r.Version, r.Group, r.MemberID, r.RetentionTimeMillis = 8, c.group(), c.member(), -1
	if r.Generation = c.generation(r.Group); r.MemberID == "" {
		r.Generation = -1
	}
	if c.rng.IntN(5) == 0 {
		r.Version, r.RetentionTimeMillis = 3, c.rng.Int64N(3600_000)
	}
	r.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: []string{"t", "u", "v"}[c.rng.IntN(3)], Partitions: []kmsg.OffsetCommitRequestTopicPartition{
		{Partition: c.rng.Int32N(2), Offset: c.rng.Int64N(1000), LeaderEpoch: c.rng.Int32N(3) - 1, Metadata: kmsg.StringPtr("x")}}}}
	c.send(r)
}

func (c *chaos) txn() {
	if c.rng.IntN(3) == 0 {
		c.sent++
		m := model.Marker{ProducerID: c.rng.Int64N(3), Commit: c.rng.IntN(2) == 0}
		go func() {
			_ = c.l.end(c.l.ctx, 0, m)
			c.mu.Lock()
			defer c.mu.Unlock()
			c.answered++
		}()
		return
	}
	r := kmsg.NewPtrTxnOffsetCommitRequest()
	r.Version, r.Group, r.ProducerID, r.Generation = 5, c.group(), c.rng.Int64N(3), -1
	r.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: []string{"t", "u"}[c.rng.IntN(2)], Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{
		{Partition: c.rng.Int32N(2), Offset: c.rng.Int64N(1000)}}}}
	c.send(r)
}

func (c *chaos) admin() {
	switch c.rng.IntN(6) {
	case 0:
		r := kmsg.NewPtrDeleteGroupsRequest()
		r.Groups = []string{c.group(), c.group()}
		c.send(r)
	case 1:
		r := kmsg.NewPtrOffsetDeleteRequest()
		r.Group = c.group()
		r.Topics = []kmsg.OffsetDeleteRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 0}, {Partition: 1}}}}
		c.send(r)
	case 2:
		c.l.co.ImageChanged(c.l.recreateTopic("v", model.NewUUID()))
	default:
		r := kmsg.NewPtrOffsetFetchRequest()
		r.Version, r.RequireStable = 9, c.rng.IntN(2) == 0
		r.Groups = []kmsg.OffsetFetchRequestGroup{{Group: c.group()}}
		c.send(r)
	}
}

func (c *chaos) step() {
	switch n := c.rng.IntN(40); {
	case n < 9:
		c.join()
	case n < 15:
		c.sync()
	case n < 19:
		r := kmsg.NewPtrHeartbeatRequest()
		r.Version, r.Group, r.MemberID = 3, c.group(), c.member()
		r.Generation = c.generation(r.Group)
		c.send(r)
	case n < 21:
		r := kmsg.NewPtrLeaveGroupRequest()
		r.Version, r.Group, r.Members = 4, c.group(), []kmsg.LeaveGroupRequestMember{{MemberID: c.member(), InstanceID: c.instance()}, {MemberID: c.member()}}
		c.send(r)
	case n < 25:
		c.commit()
	case n < 29:
		c.txn()
	case n < 32:
		c.admin()
	case n < 34:
		c.l.log.Manual(c.rng.IntN(3) == 0)
	case n < 36:
		c.l.log.CommitAll()
	case n < 39:
		time.Sleep(time.Duration(c.rng.IntN(8000)) * time.Millisecond)
	default:
		time.Sleep(time.Duration(c.rng.IntN(20)) * time.Minute)
	}
}

// fault has the log refuse records or take them again, or begins an epoch, the next one or one after another coordinator's.
func (c *chaos) fault() {
	switch c.rng.IntN(3) {
	case 0:
		c.l.log.FailAppends(kerr.NotEnoughReplicas)
	case 1:
		c.l.log.FailAppends(nil)
	default:
		c.l.epoch += 1 + c.rng.Int32N(2)
		c.l.log.Lead(offsetsTP, c.l.epoch)
		c.l.co.Elected(0, c.l.epoch)
		synctest.Wait()
	}
}

// consistent checks what must hold between any two operations. The shard must be the only one that uses its counters.
func (s *shard) consistent(t require.TestingT) {
	for _, k := range s.kinds {
		require.NoError(t, k.CheckInvariants())
	}
	ids := s.groupIDs()
	require.Len(t, slices.Compact(slices.Clone(ids)), len(ids), "kind.K1")
	var stored, pending int64
	byState := map[string]int64{}
	for _, id := range ids {
		listing := s.find(id).Listing()
		byState[listing.GroupType+listing.GroupState]++
		for e := range s.offsets.Entries(id) {
			if e.Producer == offsets.NoProducer {
				stored++
			} else {
				pending++
			}
		}
	}
	require.Equal(t, [2]int64{stored, pending}, [2]int64{s.stats.offsets.Offsets.Load(), s.stats.offsets.Pending.Load()}, "group.G8")
	for state, n := range snapshot(&s.stats.consumer).Groups {
		require.Equal(t, byState[consumer.Type+state.String()], n)
		require.Equal(t, byState[streams.Type+state.String()], s.stats.streams.Groups[state].Load())
	}
	for state := range s.stats.classic.Groups {
		require.Equal(t, byState[classic.Type+classic.State(state).String()], s.stats.classic.Groups[state].Load())
	}
}

// dumpOffsets prints a group's offsets in order, with their positions in the log.
func (s *shard) dumpOffsets(id string) string {
	var lines []string
	for e := range s.offsets.Entries(id) {
		lines = append(lines, fmt.Sprintf("offset %v producer=%d %+v\n", e.Key, e.Producer, *e.Value))
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// dump prints what a reload must restore: all offsets, and the classic groups that are not rebalancing.
func (s *shard) dump(only map[string]bool) (string, map[string]bool) {
	var b strings.Builder
	resting := map[string]bool{}
	for _, id := range s.groupIDs() {
		g, state := s.classic.Snapshot(id), s.find(id).Listing().GroupState
		if only == nil && (state == "Empty" || state == "Stable") || only[id] {
			resting[id] = true
			fmt.Fprintf(&b, "group %s %s type=%q generation=%d leader=%q protocol=%s subscribed=%v,%v", id, state, g.ProtocolType, g.Generation,
				g.Leader, text(g.Protocol), s.find(id).Subscribes("t"), s.find(id).Subscribes("u"))
			if state == "Empty" {
				fmt.Fprintf(&b, " since=%d", g.SinceMs)
			}
			for _, m := range g.Members {
				fmt.Fprintf(&b, " [%s %v %s %s %d/%d %x %x]", m.ID, text(m.InstanceID), m.ClientID, m.ClientHost, m.SessionMs, m.RebalanceMs,
					m.Protocols.Metadata(*g.Protocol), m.Assignment)
			}
			b.WriteString("\n")
		}
		b.WriteString(s.dumpOffsets(id))
	}
	return b.String(), resting
}

func text(s *string) string {
	if s == nil {
		return "-"
	}
	return *s
}

func (c *chaos) dump(only map[string]bool) (out string, resting map[string]bool) {
	_, err := coordinator.Peek(c.l.ctx, c.l.co.rt, 0, func(s *shard, _ time.Time) int {
		s.consistent(c.t)
		out, resting = s.dump(only)
		return 0
	})
	require.NoError(c.t, err)
	return out, resting
}

// offsetsOf leaves out the groups. Their members may be ahead of a log that refuses records.
func offsetsOf(dump string) (lines []string) {
	for line := range strings.Lines(dump) {
		if !strings.HasPrefix(line, "group") {
			lines = append(lines, line)
		}
	}
	return lines
}

// offsets.G1, classic.G2: the offsets equal those in the log, also when the log fails at times.
func TestOffsetsOutliveFaults(t *testing.T) {
	long.Test(t)
	for seed := range uint64(24) {
		inLab(t, func(l *lab) {
			c := &chaos{t: l.t, l: l, rng: rand.New(rand.NewPCG(seed, 4))}
			for range 400 {
				if c.step(); c.rng.IntN(10) == 0 {
					c.fault()
					c.dump(nil)
				}
			}
			l.log.Manual(false)
			l.log.FailAppends(nil)
			l.log.CommitAll()
			synctest.Wait()
			time.Sleep(l.opts.Config().Offsets.CheckInterval) // Deletions that the log refused are repeated (group.G9).
			synctest.Wait()
			live, _ := c.dump(nil)
			l.elect()
			reloaded, _ := c.dump(nil)
			require.Equal(c.t, offsetsOf(live), offsetsOf(reloaded), "seed %d", seed)
			synctest.Wait()
			c.mu.Lock()
			defer c.mu.Unlock()
			require.Equal(c.t, c.sent, c.answered, "seed %d: requests and answers", seed)
		}, func(o *Options) { o.Config().Offsets.Retention, o.Config().Groups.MaxSize = 10*time.Minute, 5 })
	}
}

// offsets.G1, classic.G2, offsets.G4: after any history the state is what the log says, and every request is answered.
func TestReloadedStateIsTheLiveState(t *testing.T) {
	groups := 0
	for seed := range uint64(24) {
		inLab(t, func(l *lab) {
			c := &chaos{t: l.t, l: l, rng: rand.New(rand.NewPCG(seed, 3))}
			for range 400 {
				c.step()
				if c.rng.IntN(10) == 0 {
					c.dump(nil)
				}
			}
			l.log.Manual(false)
			l.log.CommitAll()
			synctest.Wait()
			live, resting := c.dump(nil)
			groups += len(resting)
			l.elect()
			reloaded, _ := c.dump(resting)
			require.Equal(c.t, live, reloaded, "seed %d", seed)
			synctest.Wait()
			c.mu.Lock()
			defer c.mu.Unlock()
			require.Equal(c.t, c.sent, c.answered, "seed %d: requests and answers", seed)
		}, func(o *Options) { o.Config().Offsets.Retention, o.Config().Groups.MaxSize = 10*time.Minute, 5 })
	}
	require.Greater(t, groups, 16, "most histories must end with groups that are at rest")
}
