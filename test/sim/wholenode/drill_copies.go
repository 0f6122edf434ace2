package wholenode

import (
	"time"

	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/node"
)

// copyDrills start directories where they do not belong.
func copyDrills() []Drill {
	return []Drill{
		{"node-cloned-broker", (*lab).clonedBroker},
		{"node-cloned-controller", (*lab).clonedController},
		{"node-unrecovered-backup", (*lab).unrecoveredBackup},
		{"node-other-history", (*lab).otherHistory},
	}
}

var threeControllers = []string{controllerOnly, controllerOnly, controllerOnly, brokerOnly}

// verifyRefused starts copies, none of which may come to serve.
func (l *lab) verifyRefused(copies ...*machine) {
	_ = l.tryStart(15*time.Second, copies...) // some are refused, and some wait
	for _, m := range copies {
		if m.process != nil {
			l.fail("a copy of node %d serves at %s", m.id, m.host)
		}
	}
}

// move gives a stopped machine a new address, in all configurations.
func (m *machine) move() { m.host = m.c.hostOf(200 + m.id) }

// clonedBroker starts a clone of a running broker, and again while the original is down with records of its own. Afterwards the
// original moves to a new address, which must work.
func (l *lab) clonedBroker() {
	c := l.startCluster([]string{combined, brokerOnly})
	original := c.machines[1]
	c.createTopic(topic, []*machine{original})
	c.write(topic)
	clone := original.clone()
	l.verifyRefused(clone)
	c.write(topic)
	original.takeDown()
	l.verifyRefused(clone)
	original.move()
	l.start(original)
	c.write(topic)
}

// clonedController starts a clone of a running voter, and again while the original is down. Afterwards the original moves to a
// new address, and must keep its vote.
func (l *lab) clonedController() {
	c := l.startDynamicCluster(threeControllers)
	c.createTopic(topic, c.brokers())
	c.write(topic)
	voters := l.shuffled(c.controllers())
	clone := voters[0].clone()
	l.verifyRefused(clone)
	voters[0].takeDown()
	l.verifyRefused(clone)
	voters[0].move()
	l.start(voters[0])
	time.Sleep(10 * time.Second)
	voters[1].takeDown()
	c.createTopic("later", c.brokers())
	c.write("later")
}

// unrecoveredBackup starts copies of all controllers on new addresses without kbroker recover, while a voter of the original is
// down. Their metadata logs have the addresses of the original, of which each may only ask its own who is there.
func (l *lab) unrecoveredBackup() {
	c := l.startDynamicCluster(threeControllers)
	c.createTopic(topic, c.brokers())
	c.write(topic)
	copied := c.restore(c.controllers()...)
	absent := l.shuffled(c.controllers())[0]
	absent.takeDown()
	l.verifyRefused(copied.machines...)
	for _, m := range copied.machines {
		m.verifyNeverCalled(c.machinesThat(func(other *machine) bool { return other.id != m.id }))
	}
	l.start(absent)
	c.createTopic("later", c.brokers())
	c.write("later")
}

// verifyNeverCalled checks that a copy has not dialed any of some originals.
func (m *machine) verifyNeverCalled(originals []*machine) {
	for _, other := range originals {
		for _, port := range []string{brokerPort, controllerPort} {
			if _, called := m.called.Load(other.host + port); called {
				m.c.fail("the copy of node %d has called %s in the original cluster", m.id, other)
			}
		}
	}
}

// otherHistory lets the controller found a new cluster with the old id on an empty disk. The broker must keep its logs until the
// right disk is back.
func (l *lab) otherHistory() {
	c := l.startCluster([]string{controllerOnly, brokerOnly})
	controller, broker := c.machines[0], c.machines[1]
	c.createTopic(topic, c.brokers())
	c.write(topic)
	id := c.clusterID()
	broker.takeDown()
	controller.takeDown()
	right := controller.disk
	controller.disk = memfs.New()
	controller.adapt = func(o *node.Options) { o.Config.Node.ClusterID = id }
	l.start(controller)
	if l.tryStart(15*time.Second, broker) == nil {
		l.stop(broker)
	}
	l.stop(controller)
	controller.disk = right
	l.start(controller, broker)
}
