package sim

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func shareDrills() []scenario {
	return []scenario{{name: "deposed-share-leader", script: (*drill).deposedShareLeader, nodes: smallCluster, settings: shareSettings}}
}

// deposedShareLeader has one member stay with a leader that has not heard of its successor, where another member finishes all
// records. The old leader still counts them as available.
func (d *drill) deposedShareLeader() {
	if d.controllerFor() == d.a.id {
		d.a, d.b = d.b, d.a
	}
	d.createStream()
	d.write()
	g := newShareGroup(d.tp.Topic)
	g.streams = []*stream{d.stream}
	var loyal *shareConsumer
	d.do("first share consumer", func(c *client) {
		c.configureGroup(g.id, "share.auto.offset.reset", "earliest")
		loyal = g.newMember(c)
		for len(loyal.assigned) == 0 || len(loyal.fetch(d.state().Leader, 0)) == 0 {
			loyal.heartbeat()
			c.pause(500 * time.Millisecond)
		}
	})
	d.wait(5 * time.Second) // its locks expire
	l := d.a.life
	if active, _ := l.control.quorum.Leader(); active == d.a.id || d.state().Leader != d.a.id {
		d.miss() // the active controller does not depose its own broker
	}
	l.outdated = true
	d.ends = append(d.ends, func() { l.outdated = false })
	d.stall(d.a, kmsg.BrokerHeartbeat)
	d.awaitLeader(d.b, d.c)
	d.do("second share consumer", func(c *client) {
		m := g.newMember(c)
		for range 10 {
			m.leaders[0] = d.state().Leader
			m.work(0)
			c.pause(500 * time.Millisecond)
		}
	})
	d.do("first share consumer", func(*client) {
		for range 3 {
			loyal.fetch(d.a.id, 0)
		}
	})
}
