package controller

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/test/long"
	"github.com/kbroker/kbroker/test/topicgen"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// chaos drives a cluster through random events. Invariants of single images are checked after every batch by apply; here
// are those between one image and the next.
type chaos struct {
	*world
	lives map[int32]byte
	// crashed are brokers whose last process did not end cleanly.
	crashed map[int32]bool
	// asked is the ISR that a leader wants in this event: it knows that its members hold everything.
	asked []int32
	// names are the topics that are still to be created.
	names []string
}

func newChaos(t *testing.T, seed uint64) *chaos {
	w, orders := newWorld(t, 4), topicgen.Orders()
	w.rng = rand.New(rand.NewPCG(seed, 7))
	w.v.rng = w.rng
	names := topicgen.Names(w.rng, 100, orders[int(seed)%len(orders)])
	return &chaos{world: w, names: names, lives: map[int32]byte{1: 1, 2: 1, 3: 1, 4: 1}, crashed: map[int32]bool{}}
}

// transition checks every partition against what it was before the event.
func (c *chaos) transition(before *metadata.Image, event string, uncleanRestart int32) {
	c.t.Helper()
	for t := range before.AllTopics() {
		now := c.v.img.TopicByID(t.ID)
		if now == nil {
			require.Equal(c.t, "delete "+t.Name, event, "a topic is lost")
			continue
		}
		for i, o := range t.Partitions {
			n := now.Partitions[i]
			if n == o {
				continue
			}
			at := fmt.Sprintf("%s: %s-%d\nfrom %+v\nto   %+v", event, t.Name, i, *o, *n)
			require.Greater(c.t, n.PartitionEpoch, o.PartitionEpoch, at)
			require.GreaterOrEqual(c.t, n.LeaderEpoch, o.LeaderEpoch, at)
			if n.Leader != model.NoLeader {
				require.NotEqual(c.t, model.MissingDirectory, n.Directory(n.Leader), at)
			}
			if n.Leader == o.Leader {
				continue
			}
			require.Greater(c.t, n.LeaderEpoch, o.LeaderEpoch, "a new leader has a new epoch: %s", at)
			if n.Leader == model.NoLeader || n.Recovering {
				continue
			}
			in := slices.Contains(o.ISR, n.Leader) || slices.Contains(o.ELR, n.Leader) || slices.Contains(c.asked, n.Leader)
			require.True(c.t, in, "a clean leader holds all that is committed: %s", at)
			require.NotEqual(c.t, uncleanRestart, n.Leader, "what it held may be gone: %s", at)
			require.True(c.t, n.Incarnation(n.Leader) == o.Incarnation(n.Leader) || slices.Contains(c.asked, n.Leader), "controller.C7: %s", at)
		}
	}
	if uncleanRestart < 0 {
		return
	}
	for t := range c.v.img.AllTopics() {
		for i, p := range t.Partitions {
			trusted := slices.Contains(p.ELR, uncleanRestart) || slices.Contains(p.ISR, uncleanRestart) && !p.Recovering
			require.False(c.t, trusted, "%s: %s-%d trusts broker %d: %+v", event, t.Name, i, uncleanRestart, *p)
		}
	}
}

func (c *chaos) pick() *metadata.Broker {
	return slices.Collect(c.v.img.Brokers())[c.rng.IntN(c.v.img.BrokerCount())]
}

func (c *chaos) pickTopic() *metadata.Topic {
	ts := slices.Collect(c.v.img.AllTopics())
	if len(ts) == 0 {
		return nil
	}
	return ts[c.rng.IntN(len(ts))]
}

func (c *chaos) step() {
	b, t := c.pick(), c.pickTopic()
	before := c.v.img
	event, unclean := "", int32(-1)
	c.asked = nil
	switch n := c.rng.IntN(100); {
	case n < 10 || t == nil:
		event = "create"
		name := c.names[0]
		c.names = append(c.names[1:], name)
		ask[*kmsg.CreateTopicsResponse](c.world, createRequest(topicRequest(name, 1+c.rng.Int32N(3), 1+int16(c.rng.IntN(3)))))
	case n < 13:
		event = "delete " + t.Name
		r := kmsg.NewPtrDeleteTopicsRequest()
		r.TopicNames = []string{t.Name}
		ask[*kmsg.DeleteTopicsResponse](c.world, r)
	case n < 30 && !b.Fenced:
		event = fmt.Sprintf("silence %d", b.ID)
		c.silence(b.ID)
		c.crashed[b.ID] = c.rng.IntN(2) == 0
	case n < 60 && b.Fenced:
		clean := !c.crashed[b.ID]
		event = fmt.Sprintf("restart %d, clean %t", b.ID, clean)
		c.lives[b.ID]++
		r := registration(b.ID, c.lives[b.ID])
		if clean {
			r.PreviousBrokerEpoch = b.Epoch
		} else {
			unclean = b.ID
		}
		c.v.now = c.v.now.Add(time.Minute)
		require.Zero(c.t, ask[*kmsg.BrokerRegistrationResponse](c.world, r).ErrorCode)
		c.transition(before, event, unclean)
		before = c.v.img
		c.heartbeat(b.ID)
	case n < 70 && !b.Fenced:
		event = fmt.Sprintf("shutdown step %d", b.ID)
		c.crashed[b.ID] = false
		c.heartbeat(b.ID, wantShutdown)
	case n < 75:
		event = "min isr of " + t.Name
		c.alter(false, one(ofTopic, t.Name, change{opSet, minISRKey, fmt.Sprint(1 + c.rng.IntN(3))}))
	case n < 78:
		event = "unclean elections of " + t.Name
		c.alter(false, one(ofTopic, t.Name, change{opSet, uncleanKey, fmt.Sprint(c.rng.IntN(2) == 0)}))
	case n < 80:
		event = fmt.Sprintf("%d loses %s", b.ID, t.Name)
		if !t.Partitions[0].HasReplica(b.ID) {
			return
		}
		if t.Partitions[0].Directory(b.ID) == model.MissingDirectory && c.rng.IntN(2) == 0 {
			event = fmt.Sprintf("%d finds %s", b.ID, t.Name)
			c.assign(b.ID, t.Name, dirOf(b.ID, 0), 0)
			break
		}
		c.lose(b.ID, t.Name)
		p := c.v.img.TopicByID(t.ID).Partitions[0]
		if p.Directory(b.ID) == model.MissingDirectory {
			require.Equal(c.t, model.NoLeader, p.Leader, "nobody waits for a log while somebody leads: %+v", *p)
			break
		}
		require.False(c.t, slices.Contains(slices.Concat(p.ELR, p.LastKnownELR), b.ID), "controller.C7: %+v", *p)
		require.False(c.t, slices.Contains(p.ISR, b.ID) && !p.Recovering, "controller.C7: %+v", *p)
	case n < 83:
		event = "elect leaders of " + t.Name
		c.elect(int8(c.rng.IntN(2)), electTopic(t.Name, 0))
		if p := c.v.img.TopicByID(t.ID).Partitions[0]; p.Recovering {
			return // an unclean election is meant to lose data
		}
	case n < 88:
		event = "reassign " + t.Name
		var to []int32
		for _, b := range c.rng.Perm(4)[:c.rng.IntN(4)] {
			to = append(to, int32(b+1))
		}
		c.reassignAll(reassignRequest(target{t.Name, 0, to}))
	default:
		event = "alter ISR of " + t.Name
		c.randomISR(t)
	}
	c.transition(before, event, unclean)
	if c.rng.IntN(10) == 0 {
		before, c.asked = c.v.img, nil
		c.apply(c.v.balanceLeaders(1000)...)
		c.transition(before, "balance after "+event, -1)
		require.Empty(c.t, c.v.balanceLeaders(1000), "nothing is left to do after %s", event)
	}
}

// randomISR lets a leader ask for any ISR with itself in it; the controller refuses what cannot be.
func (c *chaos) randomISR(t *metadata.Topic) {
	p := t.Partitions[0]
	if p.Leader == model.NoLeader {
		return
	}
	isr := []int32{p.Leader}
	for _, r := range p.Replicas {
		if r != p.Leader && c.rng.IntN(2) == 0 {
			isr = append(isr, r)
		}
	}
	c.asked = isr
	c.alterISR(p.Leader, t.Name, isr...)
}

func TestRandomEventsKeepTheInvariants(t *testing.T) {
	long.Search(t)
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			c := newChaos(t, seed)
			for range 200 {
				c.step()
			}
		})
	}
}

// Same seed, same history, byte for byte (controller.C1).
func TestDecisionsAreReproducible(t *testing.T) {
	run := func() []byte {
		c := newChaos(t, 2)
		for range 300 {
			c.step()
		}
		return metadata.AppendBatch(nil, slices.Collect(c.v.img.Records()))
	}
	require.Equal(t, run(), run())
}
