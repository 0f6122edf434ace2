package harness

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// Names treats the address of a node as a name. By default it stands for itself, and a look-up takes no time. It is safe for
// concurrent use.
type Names struct {
	mu      sync.Mutex
	delay   time.Duration
	failing bool
	answers map[string][]string
	lookUps int
}

// Slow makes every look-up take some time, and then fail if failing is set.
func (n *Names) Slow(delay time.Duration, failing bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay, n.failing = delay, failing
}

// Point makes the name of a node lead to the host of another, or of itself. With several, each look-up gets the next one, as each
// connection does from a load balancer.
func (n *Names) Point(name int32, at ...int32) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.answers == nil {
		n.answers = map[string][]string{}
	}
	n.answers[HostOf(name)] = nil
	for _, id := range at {
		n.answers[HostOf(name)] = append(n.answers[HostOf(name)], HostOf(id))
	}
}

func (n *Names) resolve(ctx context.Context, address string) (string, error) {
	host, port, _ := net.SplitHostPort(address)
	n.mu.Lock()
	delay, failing, answer := n.delay, n.failing, host
	if hosts := n.answers[host]; len(hosts) > 0 {
		answer = hosts[n.lookUps%len(hosts)]
		n.lookUps++
	}
	n.mu.Unlock()
	if (delay > 0 && !loop.Sleep(ctx, delay, nil)) || failing {
		return "", &net.OpError{Op: "dial", Net: "tcp", Err: &net.DNSError{Name: host, Err: "i/o timeout", IsTimeout: true}}
	}
	if answer == host {
		return address, nil
	}
	return net.JoinHostPort(answer, port), nil
}
