package sim

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/protocol/record"
)

// detectionTimeout is the default of failure.detection.timeout.ms.
const detectionTimeout = 2 * time.Second

func pauseDrills() []scenario {
	defaults := []string{
		"broker.heartbeat.interval.ms=2000", "broker.session.timeout.ms=9000", "replica.lag.time.max.ms=30000",
		fmt.Sprint("failure.detection.timeout.ms=", detectionTimeout.Milliseconds()),
		"leader.imbalance.check.interval.seconds=300", // Any election may lose records with acks=1, even a preferred one.
	}
	return []scenario{{name: "paused-leader", script: (*drill).pausedLeader, nodes: smallCluster, settings: defaults, leases: true}}
}

// pausedLeader sends writes with acks=1 to a leader during its pause and afterwards. Each that it acknowledges must stay.
func (d *drill) pausedLeader() {
	d.createStream()
	d.write()
	for _, n := range d.nodes {
		n.life.lease.Watched(true)
		d.probe(n.life, map[*node]time.Duration{}, 0)
	}
	d.wait(d.between(time.Second, 3*time.Second))

	pause := d.between(time.Second+grain, 8*time.Second)
	resume, l := pick(d.world, d.freeze, d.unplug, d.cutFromNodes)(d.a), d.a.life
	l.outdated = true
	d.schedule(nil, pause, resume)
	d.schedule(nil, pause+d.between(0, time.Second), func() { l.outdated = false })
	d.wait(detectionTimeout / 2) // The lease lasts so long.
	acknowledged := d.writeToLeaderAlone(pause + 2*time.Second)

	d.wait(10 * time.Second)
	held := d.node(d.state().Leader).holds(d.tp)
	for _, r := range *acknowledged {
		if held[r.offset] != r {
			d.fail("%s: %v was acknowledged after a pause of %s, and is lost", d.tp, r, pause)
		}
	}
}

// writeToLeaderAlone sends records with acks=1 to a for some time. The result grows as their answers arrive.
func (d *drill) writeToLeaderAlone(duration time.Duration) *[]consumed {
	var acknowledged []consumed
	for i, end := 0, d.now+duration; d.now < end; i++ {
		req := d.stream.request(record.Options{}, 1, carelessKey, i, i+1)
		d.net.request(nil, d.a.id, healTime, req, func(resp kmsg.Response, err error) {
			if r, ok := resp.(*kmsg.ProduceResponse); err == nil && ok && produceCode(r) == 0 {
				acknowledged = append(acknowledged, consumed{offset: r.Topics[0].Partitions[0].BaseOffset, key: carelessKey, value: fmt.Sprint(i)})
			}
		})
		d.wait(10 * grain)
	}
	return &acknowledged
}

func (d *drill) unplug(n *node) func()       { return d.cutFrom(outside, n) }
func (d *drill) cutFromNodes(n *node) func() { return d.cutFrom(1, n) }

// cutFrom cuts the links between a node and all hosts from first on.
func (d *drill) cutFrom(first int32, n *node) (heal func()) {
	set := func(cut bool) {
		d.note(n, "is cut off from the hosts from %d on: %t", first, cut)
		for other := first; other <= int32(len(d.nodes)); other++ {
			if other != n.id {
				d.net.setCut(n.id, other, cut)
				d.net.setCut(other, n.id, cut)
			}
		}
	}
	set(true)
	return func() { set(false) }
}

// probe stands in for internal/controller/liveness in a cluster of three, and repeats itself. answered has the time of each neighbor's
// last answer, and reported counts the suspects of the last round.
func (d *drill) probe(l *life, answered map[*node]time.Duration, reported int) {
	var silent []private.Suspicion
	for _, n := range d.nodes {
		switch {
		case n == l.node:
		case n.life != nil && !n.life.stopped && !d.net.cut[n.id][l.node.id]:
			answered[n] = d.now
			l.lease.NeighborAnswered(n.id)
		case d.now-answered[n] >= detectionTimeout:
			silent = append(silent, private.Suspicion{Node: n.id, Epoch: d.image.Broker(n.id).Epoch})
		}
	}
	if len(silent) > 1 { // A broker that hears nobody reports nobody.
		silent = nil
	}
	if len(silent) != reported {
		l.data.broker.Registration().Suspect(silent)
	}
	d.schedule(l, detectionTimeout/4, func() { d.probe(l, answered, len(silent)) })
}
