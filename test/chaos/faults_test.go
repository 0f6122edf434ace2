package chaos

import (
	"time"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
	"github.com/kbroker/kbroker/test/internal/netns"
	"github.com/kbroker/kbroker/test/internal/rig"
)

// forAWhile turns a fault into an action. About half of them last longer than a broker's session.
func forAWhile(begin func(*chaos, *kafka.Node) (heal func())) func(*chaos, *kafka.Node) {
	return func(c *chaos, n *kafka.Node) {
		heal := begin(c, n)
		c.linger()
		heal()
	}
}

// linger lets a fault last. No check depends on what happens in that time.
func (c *chaos) linger() {
	lasts := time.Duration(c.Rand.Int64N(2*rig.Session.Milliseconds())) * time.Millisecond
	c.Notef("  for %s", lasts)
	time.Sleep(lasts)
}

func (c *chaos) crash(n *kafka.Node) (heal func()) {
	c.Kill(n)
	return func() { c.Start(n) }
}

// crashAll spares the survivor.
func (c *chaos) crashAll(*kafka.Node) (heal func()) {
	for _, n := range c.Except(c.survivor) {
		c.Kill(n)
	}
	return func() { c.Start(c.Nodes...) }
}

// rollingRestart spares the survivor. It may begin while replicas are still catching up after the previous fault.
func (c *chaos) rollingRestart(*kafka.Node) { c.RestartInTurn(c.Except(c.survivor)) }

// slowDisk makes each write and each sync of a node take 20 ms longer.
func (c *chaos) slowDisk(n *kafka.Node) (heal func()) {
	release, err := kit.DelayCalls(c.Ctx, n, kit.DiskCalls, 20*time.Millisecond)
	if err != nil {
		c.T.Logf("no disk is slow: %s", err)
		return func() {}
	}
	return func() { c.Must(release()) }
}

// mute loses what a node sends to the other nodes.
func (c *chaos) mute(n *kafka.Node) (heal func()) {
	others := c.Except(n)
	return netns.Both(c.net.Cut(n.ID, others[0].ID), c.net.Cut(n.ID, others[1].ID))
}

// deafen loses what the other nodes send to a node.
func (c *chaos) deafen(n *kafka.Node) (heal func()) {
	others := c.Except(n)
	return netns.Both(c.net.Cut(others[0].ID, n.ID), c.net.Cut(others[1].ID, n.ID))
}

// isolate leaves a node only the clients.
func (c *chaos) isolate(n *kafka.Node) (heal func()) { return netns.Both(c.mute(n), c.deafen(n)) }

func (c *chaos) unplug(n *kafka.Node) (heal func()) {
	return netns.Both(c.isolate(n), c.net.Cut(n.ID, netns.ClientHost))
}
