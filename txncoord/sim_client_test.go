package txncoord

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/coordinator"
)

// simClient writes transactions one after another. It stops at a fatal error, and its successor starts with InitProducerId like a
// restarted process.
type simClient struct {
	s    *sim
	name int
	id   string
	// bumps is set for transaction version 2, where every transaction raises the epoch.
	bumps bool
	life  int

	producer  coordinator.Producer
	sequences map[int]int32 // next, by partition
	txn       *simTxn
}

// simTxn is one transaction, and what its client knows of it.
type simTxn struct {
	client, number int
	records        int
	// commit is the outcome that the client requested. told is set once it has the answer.
	commit, told bool
}

// ask retries a request until it gets a final answer or the client has stopped. The EndTxn of an old client is never delayed, because
// the protocol cannot tell a late one from a new one (KIP-890).
func (c *simClient) ask(late bool, request func(answer func(error)), then func(error)) {
	life, answered := c.life, false
	var try func()
	try = func() {
		if c.life != life || answered {
			return
		}
		send := c.s.sendOnce
		if late {
			send = c.s.send
		}
		send(func() {
			request(func(err error) {
				c.s.send(func() {
					if c.life != life || answered || passing(err) {
						return
					}
					answered = true
					then(err)
				})
			})
		})
		c.s.after(simTimeout, try)
	}
	try()
}

// later has the client do something, unless it is gone by then.
func (c *simClient) later(d time.Duration, fn func()) {
	life := c.life
	c.s.after(d, func() {
		if c.life == life {
			fn()
		}
	})
}

func passing(err error) bool {
	for _, e := range []error{kerr.ConcurrentTransactions, kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.NotLeaderForPartition} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

func (c *simClient) start() {
	c.life++
	c.bumps = c.s.version >= epochBump && c.s.rng.IntN(4) > 0
	c.initialize(nil)
}

// initialize asks for an identity, a new one or the next one after that which the client has (KIP-360).
func (c *simClient) initialize(from *coordinator.Producer) {
	req := &initRequest{id: c.id, timeoutMs: 10_000, expected: from}
	var p coordinator.Producer
	c.ask(true, func(answer func(error)) {
		c.s.coordinator.ask(func(s *Shard, now time.Time, fresh int64) (coordinator.Result, coordinator.Producer, error) {
			return s.initProducer(now, req, fresh)
		}, func(got coordinator.Producer, err error) {
			if err == nil && got.ID < 0 {
				err = kerr.ConcurrentTransactions // an open transaction is being aborted
			}
			if err == nil {
				p = got
			}
			answer(err)
		})
	}, func(err error) {
		if err != nil {
			c.restart(up, err)
			return
		}
		c.producer, c.sequences = p, map[int]int32{}
		c.s.note("client %d is %s %v", c.name, c.id, p)
		c.begin()
	})
}

const up = "gives up"

// restart stops the client and starts its successor a while later. Without faults, clients that share an id take turns slowly.
func (c *simClient) restart(what string, err error) {
	c.s.note("client %d %s: %v", c.name, what, err)
	c.life++
	if c.s.faults {
		c.s.after(c.s.upTo(5*time.Second), c.start)
	}
}

func (c *simClient) begin() {
	if !c.s.faults {
		return
	}
	c.txn = &simTxn{client: c.name, number: len(c.s.txns)}
	c.s.txns = append(c.s.txns, c.txn)
	c.write(1 + c.s.rng.IntN(4))
}

// write sends the records that are left, one after the other, and then ends the transaction.
func (c *simClient) write(left int) {
	if c.s.chance(2) {
		c.restart("dies", nil)
		return
	}
	if left == 0 {
		c.end(c.s.rng.IntN(4) > 0, false)
		return
	}
	i := c.s.rng.IntN(len(c.s.partitions))
	w := simWrite{txn: c.txn, id: c.id, producer: c.producer, sequence: c.sequences[i], bumps: c.bumps}
	send := func() {
		if c.s.chance(5) { // the client gives the record up, but it may still arrive
			c.s.send(func() { c.s.partitions[i].write(w, func(error) {}) })
			c.end(false, true)
			return
		}
		c.ask(true, func(answer func(error)) { c.s.partitions[i].write(w, answer) }, func(err error) {
			if err != nil {
				c.recover(err)
				return
			}
			c.sequences[i]++
			c.txn.records++
			if c.s.chance(2) { // it may take longer than its transaction may
				c.later(c.s.upTo(20*time.Second), func() { c.write(left - 1) })
				return
			}
			c.write(left - 1)
		})
	}
	if c.bumps {
		send()
		return
	}
	m := &Membership{TransactionalID: c.id, Producer: c.producer, Partitions: tps(c.s.partitions[i].tp.Topic)}
	c.ask(true, func(answer func(error)) { c.s.coordinator.join(m, answer) }, func(err error) {
		if err != nil {
			c.restart(up, err)
			return
		}
		send()
	})
}

// recover continues after an error, by ending the transaction or by asking for a new epoch. A replaced producer learns here that it is
// fenced.
func (c *simClient) recover(err error) {
	switch {
	case c.s.rng.IntN(3) == 0:
		c.restart(up, err)
	case c.bumps:
		c.end(false, true)
	default:
		c.initialize(&c.producer)
	}
}

// end ends the transaction. Abandoned records leave a gap in the sequence numbers, so the client then needs a new epoch.
func (c *simClient) end(commit, gaveUp bool) {
	if c.s.chance(5) {
		c.later(c.s.upTo(20*time.Millisecond), func() { c.restart("dies", nil) })
	}
	req := &endRequest{id: c.id, producer: c.producer, commit: commit}
	if c.bumps {
		req.version = epochBump
	}
	c.txn.commit = commit
	next := c.producer
	c.ask(c.bumps, func(answer func(error)) {
		c.s.coordinator.ask(func(s *Shard, now time.Time, fresh int64) (coordinator.Result, coordinator.Producer, error) {
			return s.end(now, req, fresh)
		}, func(p coordinator.Producer, err error) {
			if err == nil && c.bumps {
				next = p
			}
			answer(err)
		})
	}, func(err error) {
		if err != nil {
			c.restart(up, err)
			return
		}
		c.txn.told = true
		c.s.note("client %d: transaction %d of %v with %d records ended, commit=%t", c.name, c.txn.number, c.producer, c.txn.records, commit)
		switch {
		case c.producer != next:
			c.producer, c.sequences = next, map[int]int32{}
		case gaveUp:
			c.initialize(&next)
			return
		}
		c.later(c.s.upTo(100*time.Millisecond), c.begin)
	})
}
