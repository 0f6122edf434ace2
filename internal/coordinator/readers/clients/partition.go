package clients

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/base/reading"
)

const (
	// A broker remembers maxOfPartition clients of a partition, and maxOfBroker in all. Each partition may have minOfPartition anyway.
	minOfPartition = 4
	maxOfPartition = 1024
	maxOfBroker    = 100_000
	// maxPorts bounds the connections that are followed for one client.
	maxPorts = 8
	// strangersMs is how long the clients of another broker take to arrive here.
	strangersMs = 30_000
	// watchMs is how long the end of a read is awaited after its last Fetch.
	watchMs = 60_000
)

// Partition is what one replica remembers of its clients. The zero value is ready.
type Partition struct {
	// watchUntilMs is 0 unless a read from the start may end soon.
	watchUntilMs     atomic.Int64
	strangersUntilMs atomic.Int64
	// sharedUntilMs is in the future while several clients write to the partition in turns.
	sharedUntilMs atomic.Int64

	mu      sync.Mutex
	clients map[reading.Reader]*client
	// positions has an entry for each connection that has fetched lately.
	positions map[Client]*position
	// lastWriter is the key of the last writer's position. lastWroteUnread is set if it had not read the writes of the one before.
	lastWriter      Client
	lastWriteMs     int64
	lastWroteUnread bool
}

// client is one client id on one host.
type client struct {
	// note may be ahead of the metadata.
	note   reading.Note
	usedMs int64
	// ports are the connections that read below the floor. finished is set once all of them have reached it.
	ports    []string
	finished bool
	// waitingSinceMs is when it first had to wait for the metadata, or 0.
	waitingSinceMs int64
	refusals       int
}

// IsWatching reports whether Judge needs the fetches above the compacted tombstones too.
func (p *Partition) IsWatching() bool { return p.watchUntilMs.Load() != 0 }

// ExpectStrangers reports that clients may arrive whose reads from the start have been forgotten.
func (p *Partition) ExpectStrangers(nowMs int64) { p.strangersUntilMs.Store(nowMs + strangersMs) }

// Forget releases the memory of a replica that is gone. t may be nil.
func (t *Tracker) Forget(p *Partition) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if t != nil {
		t.remembered.Add(-int64(len(p.clients)))
	}
	p.clients = nil
}

// remember adds a client, in place of the one that has been silent longest if there is no room.
func (t *Tracker) remember(p *Partition, k reading.Key, nowMs int64) *client {
	if n := len(p.clients); n >= maxOfPartition || n >= minOfPartition && t.remembered.Load() >= maxOfBroker {
		oldest := slices.MinFunc(slices.Collect(maps.Values(p.clients)), func(a, b *client) int { return cmp.Compare(a.usedMs, b.usedMs) })
		if delete(p.clients, oldest.note.Reader); !oldest.finished && nowMs-oldest.usedMs < strangersMs {
			p.ExpectStrangers(nowMs)
		}
	} else {
		t.remembered.Add(1)
	}
	if p.clients == nil {
		p.clients = map[reading.Reader]*client{}
	}
	k.Name = strings.Clone(k.Name) // it may be the beginning of a much longer id
	c := &client{note: reading.Note{Key: k}}
	p.clients[k.Reader] = c
	return c
}

// readsOn records a Fetch below the floor. With too many connections, the read never counts as finished.
func (c *client) readsOn(port string) {
	switch c.finished = false; {
	case slices.Contains(c.ports, port):
	case len(c.ports) < maxPorts:
		c.ports = append(c.ports, port)
	default:
		c.ports[0] = "many"
	}
}

// reachesFloor records a Fetch at or above the floor, and reports whether that was the last connection below it.
func (c *client) reachesFloor(port string) bool {
	i := slices.Index(c.ports, port)
	if i < 0 {
		return false
	}
	c.ports = slices.Delete(c.ports, i, i+1)
	c.finished = len(c.ports) == 0
	return c.finished
}
