package sim

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/record"
)

// The scenario of outages lets any number of nodes lose their unsynced data together. losses.go checks what may vanish.

// confirmedKey is the key of the producer that waits for all in-sync replicas.
const confirmedKey = "confirmed"

// startOutages runs clients that survive a loss of records: they keep no sequence numbers and no positions.
func startOutages(w *world) {
	const partitions = 2
	name := w.newName()
	w.faults = append(w.faults, slices.Repeat([]fault{w.outage}, 1+len(w.faults)/pick(w, 2, 4, 8))...)
	w.spawn("outages", func(c *client) {
		c.createTopics(newTopic(name, partitions, 3, pick(w, plainTopic, plainTopic, "segment.ms=4000")))
		for i := range int32(partitions) {
			s := w.newStream(name, i)
			w.spawn(fmt.Sprint("producer ", i), s.produceConfirmed)
			w.spawn(fmt.Sprint("careless producer ", i), s.produceCarelessly)
		}
		for !w.safe || w.absentBroker() != "" || w.unhealedPartition() != "" {
			c.pause(4 * time.Second)
			if w.safe {
				w.giveUpLostDisks()
			}
		}
	})
}

// produceConfirmed writes with acks=all and never retries.
func (s *stream) produceConfirmed(c *client) {
	for n := 0; !s.w.safe; n++ {
		req := s.request(record.Options{}, -1, confirmedKey, n, n+1)
		s.w.net.request(nil, s.w.leaderFor(s.tp), clientTimeout, req, func(resp kmsg.Response, err error) {
			if err != nil || produceCode(resp.(*kmsg.ProduceResponse)) != 0 {
				return
			}
			offset := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset
			c.note("record %d at offset %d", n, offset)
			s.promise(consumed{offset: offset, key: confirmedKey, value: strconv.Itoa(n)}, "acknowledged")
		})
		c.pause(600 * time.Millisecond)
	}
}

// outage takes down all nodes, or some, in the same instant. Each returns at a time of its own. A node loses its own share of
// what it had not synced: at once, or after its process was killed, or not at all.
func (w *world) outage(first *node) func() {
	all := w.chance(600)
	for _, n := range w.nodes {
		if n != first && !all && w.chance(500) {
			continue
		}
		w.strike(func(n *node) func() {
			if w.chance(600) {
				n.losePower(pick(w, 0, 0, w.rng.IntN(101)))
				return n.restart
			}
			n.kill()
			if w.chance(400) {
				w.schedule(nil, w.between(0, 2*w.faultLength), func() { w.cutPowerLater(n) })
			}
			return n.restart
		}, n)
	}
	return nil
}

// cutPowerLater cuts the power of a node whose process was killed, whether or not the next process has started.
func (w *world) cutPowerLater(n *node) {
	switch {
	case w.safe:
	case n.life == nil:
		n.losePower(0)
	default:
		w.strike(func(n *node) func() {
			n.losePower(0)
			return n.restart
		}, n)
	}
}

// giveUpLostDisks is the operator who elects uncleanly where a partition waits for a log that no longer exists. Every other
// partition has to recover by itself.
func (w *world) giveUpLostDisks() {
	if w.absentBroker() != "" {
		return
	}
	for tp, p := range w.partitions() {
		if p.Leader != model.NoLeader || !slices.Contains(p.Directories, model.MissingDirectory) {
			continue
		}
		const unclean = 1
		req := &kmsg.ElectLeadersRequest{Version: 2, ElectionType: unclean, Topics: []kmsg.ElectLeadersRequestTopic{{
			Topic: tp.Topic, Partitions: []int32{tp.Partition},
		}}}
		operate(w, req, func(r *kmsg.ElectLeadersResponse) int16 { return r.ErrorCode }, "elect uncleanly for %s", tp)
	}
}

// dataLost is told of the losses that the nodes report. None may be reported unless a fault or the operator has caused one.
func (w *world) dataLost(e dataloss.Event) {
	w.note(nil, "loss reported: %s: %v", e.Kind, e)
	w.reported = append(w.reported, e)
	switch {
	case w.violation != "":
	case e.Kind == dataloss.UncleanElection && w.unregistered && (!w.safe || w.absentBroker() != ""):
		w.givenUp = true // the operator has removed a broker that an election was waiting for
	case w.givenUp || w.scenario.lossy:
	case e.Kind == dataloss.IncompleteLeader && w.powerFails: // a disk was replaced, and the controller cannot know what it held
	case e.Kind == dataloss.IncompleteLeader && w.mayLookLost(e):
	case slices.ContainsFunc(w.damage, func(d damagedRange) bool { return d.explains(e, w.damagedFiles) }):
	default:
		w.fail("a node reports a loss without a cause: %s: %v", e.Kind, e)
	}
}
