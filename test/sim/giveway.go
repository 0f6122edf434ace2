package sim

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// In some seeds brokers are alive but report that they cannot work. The reports stand in for internal/controller/liveness, and need
// not be true. The checks are those of the controller's rule controller.C10: giving way never makes a partition worse.

// impairments is the state of these faults in a run.
type impairments struct {
	enabled bool
	// reported holds the nodes that have been reported at any time.
	reported map[int32]bool
}

// drawImpairments adds the faults to the seeds in which nodes do not suspect each other anyway.
func (w *world) drawImpairments(seed uint64) {
	if seed%8 == 5 && w.scenario.script == nil {
		w.impairments = impairments{true, map[int32]bool{}}
		w.faults = append(w.faults, slices.Repeat([]fault{w.impairDisk, w.impairDisk, w.impairAllDisks, w.blockPort}, 1+len(w.faults)/4)...)
	}
}

// impairDisk makes a node report its disk. Sometimes it really stops fetching.
func (w *world) impairDisk(n *node) func() {
	l, cause := n.life, pick(w, model.DiskFull, model.DiskReadOnly, model.DiskHanging)
	w.note(n, "reports %s", cause)
	w.impairments.reported[n.id] = true
	report := func(faults ...model.Impairment) {
		w.schedule(l, 0, func() { l.data.broker.Registration().ReportDiskFaults(faults) })
	}
	report(model.Impairment{Cause: cause, Path: logDir, Dir: pick(w, model.UUID{}, l.data.dirs[0].ID())})
	var resume func()
	if w.chance(500) {
		resume = w.net.stall(connection{n.id, int16(kmsg.Fetch)})
	}
	return func() {
		w.note(n, "reports a working disk")
		report()
		if resume != nil {
			resume()
		}
	}
}

func (w *world) impairAllDisks(*node) func() {
	for _, n := range w.nodes {
		w.schedule(nil, w.between(0, 200*time.Millisecond), func() { w.strike(w.impairDisk, n) })
	}
	return nil
}

// blockPort makes the other nodes report a node whose heartbeats go on.
func (w *world) blockPort(n *node) func() {
	b := w.image.Broker(n.id)
	if b == nil {
		w.faultCounts.skip("the broker was not registered")
		return nil
	}
	w.note(n, "is reported as unreachable")
	w.impairments.reported[n.id] = true
	report := func(suspicions ...private.Suspicion) {
		for _, other := range w.nodes {
			if l := other.life; l != nil && other != n {
				w.schedule(l, 0, func() { l.data.broker.Registration().Suspect(suspicions) })
			}
		}
	}
	report(private.Suspicion{Node: b.ID, Epoch: b.Epoch})
	return func() { report() }
}

// provokeImpairment may make a leader report its disk just when it proposes a change of an ISR.
func (w *world) provokeImpairment(req *kmsg.AlterPartitionRequest) {
	if w.impairments.enabled && w.chance(150) {
		w.strike(w.impairDisk, w.node(req.BrokerID))
	}
}

// verifyGivingWay checks the change of a partition by one entry of the metadata log.
func (w *world) verifyGivingWay(before, after *metadata.Image, tp model.TopicPartition) {
	was, p := before.Partition(tp), after.Partition(tp)
	if !w.impairments.enabled || after.Offset() != before.Offset()+1 || was == nil || !slices.Equal(was.Replicas, p.Replicas) {
		return
	}
	// serves is true of replicas that nothing but an impairment or lag can have displaced.
	serves := func(id int32) bool {
		old, b := before.Broker(id), after.Broker(id)
		return old != nil && b != nil && b.Eligible() && b.Epoch == old.Epoch && slices.Contains(b.LogDirs, p.Directory(id)) &&
			was.Incarnation(id) == p.Incarnation(id)
	}
	if !serves(was.Leader) {
		return
	}
	impaired := func(img *metadata.Image, id int32) bool { return img.Broker(id).Impaired(p.Directory(id)) }
	minISR := min(minInSync(after, tp.Topic), len(p.Replicas))
	switch moved := p.Leader != was.Leader; {
	case p.Leader == model.NoLeader:
		w.fail("%s: broker %d has given way to nobody", tp, was.Leader)
	case moved && slices.Contains(p.ISR, was.Leader) && impaired(after, p.Leader):
		w.fail("%s: impaired broker %d has taken over from broker %d", tp, p.Leader, was.Leader)
	case moved && len(p.ISR) < len(was.ISR) && len(p.ISR) < minISR:
		w.fail("%s: broker %d has given way and left only %v in sync", tp, was.Leader, p.ISR)
	case moved && !impaired(before, was.Leader) && hasDiskFault(after.Broker(was.Leader)) && onlyDiskFaults(after.Broker(was.Leader)):
		w.fail("%s: broker %d has given way before others could report their disks", tp, was.Leader)
	}
	for _, id := range p.Replicas {
		joins, leaves := !slices.Contains(was.ISR, id) && slices.Contains(p.ISR, id), slices.Contains(was.ISR, id) && !slices.Contains(p.ISR, id)
		switch {
		case !serves(id):
		case joins && impaired(before, id) && len(was.ISR) >= minISR:
			w.fail("%s: impaired broker %d has joined %v", tp, id, was.ISR)
		case leaves && !w.impairments.reported[id] && hasDiskFault(before.Broker(was.Leader)):
			w.fail("%s: impaired broker %d has removed broker %d from the ISR", tp, was.Leader, id)
		}
	}
}

func hasDiskFault(b *metadata.Broker) bool {
	return slices.ContainsFunc(b.Impairments, func(i model.Impairment) bool { return !i.Recovering && i.Cause != model.Unreachable })
}

func onlyDiskFaults(b *metadata.Broker) bool {
	return !slices.ContainsFunc(b.Impairments, func(i model.Impairment) bool { return i.Cause == model.Unreachable })
}

func minInSync(img *metadata.Image, topic string) int {
	const key = "min.insync.replicas"
	n, _ := strconv.Atoi(cmp.Or(img.Config(metadata.ResourceTopic, topic)[key], img.Config(metadata.ResourceBroker, "")[key], "2")) // validated
	return n
}
