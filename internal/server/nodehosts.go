package server

import (
	"sync"

	"github.com/kbroker/kbroker/internal/server/api"
)

// maxNodeHosts is far more than a cluster has at one time. Pods get a new address with each restart.
const maxNodeHosts = 4096

// nodeHosts remembers the addresses from which other nodes have connected. Before its login, a node can be told from a client only
// by its address. It is safe for concurrent use.
type nodeHosts struct {
	mu    sync.Mutex
	known map[string]bool
}

func (n *nodeHosts) has(host string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.known[host]
}

// add starts over when the set is full. Each node comes back with its next connection.
func (n *nodeHosts) add(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.known == nil || len(n.known) >= maxNodeHosts {
		n.known = map[string]bool{}
	}
	n.known[host] = true
}

// recognizeNode notes whether the newest request shows the peer to be another node or a client. Only the reader may call it, after
// the login.
func (c *conn) recognizeNode() {
	if !c.fromNode && c.listener.ForNodes && c.s.o.Service.IsNode(c.peer, c.clientID) {
		c.fromNode = true
		c.s.nodeHosts.add(c.host)
	}
	c.fromClient.Store(!c.fromNode && !api.IsOwnProgram(c.clientID))
}
