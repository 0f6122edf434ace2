package txncoord

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
)

// simCoordinator runs a Shard as package coordinator does, and brings its markers to the partitions.
type simCoordinator struct {
	s   *sim
	cfg config.Transactions

	// records is the partition of the transaction topic. Every later leader has the records below committed.
	records   []coordinator.Record
	committed int

	shard  *Shard // nil while there is no leader
	timers *coordinator.Timers
	epoch  int32
	waits  []simWait
	nextID int64
}

// simWait is a result that waits until everything below upTo is committed.
type simWait struct {
	upTo int
	then func(time.Time, error) coordinator.Result
	done func(error)
}

func newSimCoordinator(s *sim, cfg config.Transactions) *simCoordinator {
	c := &simCoordinator{s: s, cfg: cfg, nextID: 1000}
	for i := range simIDs { // producer ids that will not do for the whole run
		c.nextID++
		t := &txn{producer: coordinator.Producer{ID: c.nextID, Epoch: lastUsableEpoch - int16(s.rng.IntN(100))}, previousID: c.nextID,
			nextID: model.NoProducerID, startedMs: -1, updatedMs: s.now.UnixMilli()}
		c.records = append(c.records, coordinator.Record{Key: encodeKey(simID(i)), Value: t.encode(false)})
	}
	c.committed = simIDs
	c.lead()
	return c
}

func (c *simCoordinator) lead() {
	c.epoch++
	c.timers = &coordinator.Timers{}
	shard := NewShard(ShardOptions{Config: c.cfg, Version: func() int16 { return c.s.version }, Deliver: c.deliver, Abandon: func() {},
		Logger: zap.NewNop(), Stats: &ShardStats{}}, c.timers)
	c.shard = shard
	for _, r := range c.records {
		if err := shard.Replay(coordinator.Position{}, r); err != nil {
			panic(err)
		}
	}
	c.s.note("coordinator %d begins with %d records", c.epoch, len(c.records))
	c.commitLater()
	c.apply(shard.Loaded(c.s.now), nil)
	c.tick(shard)
}

// fail stops a coordinator. Its successor has some of the uncommitted records.
func (c *simCoordinator) fail() {
	if c.shard == nil {
		return
	}
	c.records = c.records[:c.committed+c.s.rng.IntN(len(c.records)-c.committed+1)]
	c.shard.Unloaded()
	c.shard, c.waits = nil, nil
	c.s.after(c.s.upTo(time.Second), c.lead)
}

// tick runs the timers of one life.
func (c *simCoordinator) tick(of *Shard) {
	if c.shard != of {
		return
	}
	for t := c.timers.Pop(c.s.now); t != nil; t = c.timers.Pop(c.s.now) {
		c.apply(t.Fire(c.s.now), nil)
	}
	c.s.after(200*time.Millisecond, func() { c.tick(of) })
}

func (c *simCoordinator) apply(r coordinator.Result, done func(error)) {
	if len(r.Records) > 0 && c.s.chance(2) { // too few replicas are in sync
		c.finish(simWait{then: r.Then, done: done}, kerr.NotEnoughReplicas)
		return
	}
	for _, rec := range r.Records {
		c.records = append(c.records, rec)
		if err := c.shard.Replay(coordinator.Position{}, rec); err != nil {
			panic(err)
		}
	}
	if len(r.Records) > 0 {
		c.commitLater()
		if c.s.chance(1) { // faults strike where they hurt
			c.s.after(c.s.upTo(10*time.Millisecond), c.fail)
		}
	}
	if len(r.Records) == 0 && (r.SkipCommitWait || len(c.records) == c.committed) {
		c.finish(simWait{then: r.Then, done: done}, nil)
		return
	}
	if c.s.chance(2) { // the commit times out
		c.finish(simWait{then: r.Then, done: done}, kerr.RequestTimedOut)
		return
	}
	c.waits = append(c.waits, simWait{len(c.records), r.Then, done})
}

func (c *simCoordinator) finish(w simWait, err error) {
	if w.then != nil {
		c.apply(w.then(c.s.now, err), nil)
	}
	if w.done != nil {
		if err != nil {
			err = coordinator.ErrorOf(err)
		}
		w.done(err)
	}
}

func (c *simCoordinator) commitLater() {
	upTo, of := len(c.records), c.shard
	c.s.after(c.s.upTo(10*time.Millisecond), func() {
		if c.shard != of {
			return
		}
		c.committed = max(c.committed, upTo)
		for len(c.waits) > 0 && c.waits[0].upTo <= c.committed && c.shard == of {
			w := c.waits[0]
			c.waits = c.waits[1:]
			c.finish(w, nil)
		}
	})
}

// ask runs an operation that gives a producer its identity; answer is called once, or never when the coordinator fails.
func (c *simCoordinator) ask(op func(s *Shard, now time.Time, fresh int64) (coordinator.Result, coordinator.Producer, error), answer func(coordinator.Producer, error)) {
	if c.shard == nil {
		answer(coordinator.Producer{}, kerr.NotCoordinator)
		return
	}
	r, p, err := op(c.shard, c.s.now, model.NoProducerID)
	if errors.Is(err, errNeedsID) {
		c.nextID++
		r, p, err = op(c.shard, c.s.now, c.nextID)
	}
	if err != nil {
		answer(p, err)
		return
	}
	if c.s.hasty && r.Then != nil {
		then := r.Then
		r.Then = nil
		c.apply(r, func(err error) { answer(p, err) })
		c.apply(then(c.s.now, nil), nil)
		return
	}
	c.apply(r, func(err error) { answer(p, err) })
}

// join answers whether a partition is part of a transaction, or makes it part of one.
func (c *simCoordinator) join(m *Membership, answer func(error)) {
	c.ask(func(s *Shard, now time.Time, _ int64) (coordinator.Result, coordinator.Producer, error) {
		r, errs, err := s.join(now, m)
		if err == nil && errs[0] != nil {
			err = errs[0]
		}
		return r, m.Producer, err
	}, func(_ coordinator.Producer, err error) { answer(err) })
}

// deliver sends markers until every partition has answered, as markerSender does.
func (c *simCoordinator) deliver(d Decision) {
	of, epoch, missing := c.shard, c.epoch, map[model.TopicPartition]bool{}
	c.s.note("coordinator %d: %s %v commit=%t to %v", epoch, d.TransactionalID, d.Producer, d.Commit, d.Partitions)
	var complete func()
	complete = func() {
		c.apply(of.Complete(c.s.now, d.TransactionalID, d.Producer), func(err error) {
			if err != nil {
				c.s.after(markerRetry, func() {
					if c.shard == of {
						complete()
					}
				})
			}
		})
	}
	if len(d.Partitions) == 0 {
		c.s.after(0, func() {
			if c.shard == of {
				complete()
			}
		})
		return
	}
	for _, tp := range d.Partitions {
		missing[tp] = true
	}
	send := c.s.send
	if d.Version < epochBump && !c.s.lateMarkers { // a partition cannot tell a late marker from that of the next transaction (KIP-890)
		send = c.s.sendOnce
	}
	var try func()
	try = func() {
		if c.shard != of || len(missing) == 0 {
			return
		}
		for _, p := range c.s.partitions {
			if missing[p.tp] {
				send(func() {
					p.mark(d, epoch, func(err error) {
						if c.shard != of || !missing[p.tp] || err != nil && !errors.Is(err, kerr.InvalidProducerEpoch) {
							return
						}
						if delete(missing, p.tp); len(missing) == 0 {
							complete()
						}
					})
				})
			}
		}
		c.s.after(500*time.Millisecond, try)
	}
	try()
}

// check expects every transaction to have ended.
func (c *simCoordinator) check() error {
	if c.shard == nil {
		return errors.New("there is no coordinator")
	}
	for _, id := range slices.Sorted(maps.Keys(c.shard.ids)) {
		if e := c.shard.ids[id]; e.state == Ongoing || e.state.decided() {
			return fmt.Errorf("%s of producer %v is still in state %s", id, e.producer, e.state)
		}
	}
	return nil
}
