package chaos

import (
	"os"
	"strconv"
	"syscall"
	"time"

	"github.com/kbroker/kbroker/test/compat/kafka"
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
	lasts := time.Duration(c.rng.Int64N(2*session.Milliseconds())) * time.Millisecond
	c.notef("  for %s", lasts)
	time.Sleep(lasts)
}

func (c *chaos) crash(n *kafka.Node) (heal func()) {
	c.kill(n)
	return func() { c.start(n) }
}

// crashAll spares the survivor.
func (c *chaos) crashAll(*kafka.Node) (heal func()) {
	for _, n := range c.except(c.survivor) {
		c.kill(n)
	}
	return func() { c.start(c.nodes...) }
}

func (c *chaos) freeze(n *kafka.Node) (heal func()) {
	c.must(syscall.Kill(n.PID(), syscall.SIGSTOP))
	return func() { c.must(syscall.Kill(n.PID(), syscall.SIGCONT)) }
}

// slowDisk makes each write and each sync of a node take 20 ms longer.
func (c *chaos) slowDisk(n *kafka.Node) (heal func()) {
	tracer := kafka.Command(c.ctx, "strace", "-f", "-qq", "-o", os.DevNull, "-e", "trace=pwrite64,pwritev,fdatasync,fsync",
		"-e", "inject=pwrite64,pwritev,fdatasync,fsync:delay_enter=20000", "-p", strconv.Itoa(n.PID()))
	if err := tracer.Start(); err != nil {
		c.t.Logf("no disk is slow: %s", err)
		return func() {}
	}
	return func() {
		// It lets the process go. A background job ignores SIGINT, so that signal would be lost while strace is starting.
		c.must(tracer.Process.Signal(syscall.SIGTERM))
		_ = tracer.Wait() // the error only reports the signal
	}
}

// mute loses what a node sends to the other nodes.
func (c *chaos) mute(n *kafka.Node) (heal func()) {
	others := c.except(n)
	return both(c.net.cut(n.ID, others[0].ID), c.net.cut(n.ID, others[1].ID))
}

// deafen loses what the other nodes send to a node.
func (c *chaos) deafen(n *kafka.Node) (heal func()) {
	others := c.except(n)
	return both(c.net.cut(others[0].ID, n.ID), c.net.cut(others[1].ID, n.ID))
}

// isolate leaves a node only the clients.
func (c *chaos) isolate(n *kafka.Node) (heal func()) { return both(c.mute(n), c.deafen(n)) }

func (c *chaos) unplug(n *kafka.Node) (heal func()) {
	return both(c.isolate(n), c.net.cut(n.ID, clientHost))
}

func both(first, second func()) func() { return func() { first(); second() } }
