package audit

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// This file models a compacted partition on Apache Kafka: replicas that leave, return and are replaced, leaders that change, and
// cleaners that go by the clock and by their own view of the transactions.

// op is one batch with one record or marker.
type op struct {
	offset int64
	// producer is 0 outside of transactions. idempotent gives such a batch a producer id all the same.
	producer   int64
	idempotent bool
	// end is set for a marker, and otherwise key is.
	end     Marker
	key     string
	deleted bool
	// The cleaner sets these. A batch keeps them when it is copied.
	emptied, horizon, cleared bool
}

func (o op) transactional() bool { return o.producer > 0 && !o.cleared }

// modelReplica is a log with the state that its broker derives while it appends.
type modelReplica struct {
	ops     []op
	aborted []abortedRange
	open    map[int64]int64
	away    bool
}

func newModelReplica() *modelReplica { return &modelReplica{open: map[int64]int64{}} }

func (r *modelReplica) end() int64 {
	if len(r.ops) == 0 {
		return 0
	}
	return r.ops[len(r.ops)-1].offset + 1
}

func (r *modelReplica) stable() int64 {
	return slices.Min(append(slices.Collect(maps.Values(r.open)), r.end()))
}

func (r *modelReplica) append(o op) {
	r.ops = append(r.ops, o)
	first, isOpen := r.open[o.producer]
	switch {
	case o.end == NoMarker && o.transactional() && !isOpen:
		r.open[o.producer] = o.offset
	case o.end != NoMarker && !o.emptied:
		if isOpen && o.end == Abort {
			r.aborted = append(r.aborted, abortedRange{o.producer, first, o.offset})
		}
		delete(r.open, o.producer)
	}
}

func (r *modelReplica) copyFrom(leader *modelReplica) {
	for _, o := range leader.ops {
		if o.offset >= r.end() {
			r.append(o)
		}
	}
}

// void reports whether the replica takes a record for aborted, or still waits for its marker.
func (r *modelReplica) void(o op) bool {
	first, isOpen := r.open[o.producer]
	return o.transactional() && (isOpen && o.offset >= first || slices.ContainsFunc(r.aborted, func(a abortedRange) bool {
		return a.producer == o.producer && a.first <= o.offset && o.offset <= a.last
	}))
}

// values returns the offset of each key's value, as if every open transaction were aborted.
func (r *modelReplica) values() map[string]int64 {
	values := map[string]int64{}
	for _, o := range r.ops {
		switch {
		case o.end != NoMarker || o.emptied || r.void(o):
		case o.deleted:
			delete(values, o.key)
		default:
			values[o.key] = o.offset
		}
	}
	return values
}

// pass is one run of a cleaner.
type pass struct {
	upTo int64
	// expired is set if delete.retention.ms has passed since the last pass, and remembers if no producer id has expired.
	expired, remembers bool
	// kbroker keeps tombstones and markers, as it does next to Kafka's brokers, and clears the transactional bit.
	kbroker bool
}

func (r *modelReplica) clean(p pass) {
	p.upTo = min(p.upTo, r.stable(), r.end()-1) // the last batch is in the active segment
	newest, last := map[string]int64{}, map[int64]int64{}
	for _, o := range r.ops {
		if o.end == NoMarker && !o.emptied && !r.void(o) && o.offset < p.upTo {
			newest[o.key] = o.offset
		}
		last[o.producer] = o.offset
	}
	var kept []op
	hasData := map[int64]bool{} // since the producer's last marker
	for _, o := range r.ops {
		if o.offset >= p.upTo {
			kept = append(kept, o)
			continue
		}
		expires := o.deleted
		if o.end != NoMarker {
			expires, hasData[o.producer] = !hasData[o.producer], false
		}
		remove := o.emptied || expires && o.horizon && p.expired && !p.kbroker ||
			o.end == NoMarker && (r.void(o) || o.offset < newest[o.key])
		if remove && (o.producer == 0 || !p.remembers || last[o.producer] != o.offset) {
			continue
		}
		o.emptied, o.horizon = remove, o.horizon || expires
		if o.end == NoMarker {
			o.cleared = o.cleared || p.kbroker && o.producer > 0
			hasData[o.producer] = hasData[o.producer] || o.transactional()
		}
		kept = append(kept, o)
	}
	r.ops = kept
	r.aborted = slices.DeleteFunc(r.aborted, func(a abortedRange) bool {
		return !slices.ContainsFunc(kept, func(o op) bool { return o.offset == a.last && !o.emptied })
	})
}

func (r *modelReplica) String() string {
	var b strings.Builder
	for _, o := range r.ops {
		fmt.Fprintf(&b, "\t%+v\n", o)
	}
	return fmt.Sprintf("%saborted %v, open %v\n", &b, r.aborted, r.open)
}

// history is a partition after random events. truth is a replica that was never away and never cleaned.
type history struct {
	rng      *rand.Rand
	truth    *modelReplica
	replicas []*modelReplica
	leader   *modelReplica
	// mixed is set if some passes are kbroker's.
	mixed bool
}

func newHistory(seed uint64) *history {
	rng := rand.New(rand.NewPCG(seed, 1))
	h := &history{rng: rng, truth: newModelReplica(), mixed: rng.IntN(4) == 0}
	for range []int{2, 3, 3, 3, 4}[rng.IntN(5)] {
		h.replicas = append(h.replicas, newModelReplica())
	}
	h.leader = h.replicas[0]
	for range 10 + rng.IntN(70) {
		h.step()
	}
	for _, producer := range slices.Sorted(maps.Keys(h.truth.open)) {
		h.write(op{producer: producer, end: Commit + Marker(rng.IntN(2))})
	}
	h.write(op{key: "last"})
	for _, r := range h.replicas {
		if r.away {
			h.cleanUpToTwice(h.leader)
		}
		r.copyFrom(h.leader)
		h.cleanUpToTwice(r)
	}
	return h
}

func (h *history) write(o op) {
	o.offset = h.truth.end()
	h.truth.append(o)
	for _, r := range h.replicas {
		if !r.away {
			r.append(o)
		}
	}
}

func (h *history) cleanUpToTwice(r *modelReplica) {
	for range h.rng.IntN(3) {
		h.clean(r)
	}
}

func (h *history) clean(r *modelReplica) {
	p := pass{upTo: r.end(), expired: h.rng.IntN(4) > 0, remembers: h.rng.IntN(3) == 0, kbroker: h.mixed && h.rng.IntN(3) == 0}
	if h.rng.IntN(3) == 0 {
		p.upTo = h.rng.Int64N(r.end() + 1)
	}
	r.clean(p)
}

func (h *history) step() {
	i := h.rng.IntN(len(h.replicas))
	r, producer := h.replicas[i], h.rng.Int64N(3)
	_, isOpen := h.truth.open[producer]
	switch n := h.rng.IntN(100); {
	case n < 55 && isOpen && h.rng.IntN(2) == 0:
		h.write(op{producer: producer, end: Commit + Marker(h.rng.IntN(2))})
	case n < 55:
		h.write(op{producer: producer, idempotent: h.rng.IntN(2) == 0, key: fmt.Sprint("k", h.rng.IntN(4)), deleted: h.rng.IntN(3) == 0})
	case r.away && n < 62:
		r.copyFrom(h.leader)
		r.away = false
	case r.away:
		h.clean(h.leader)
	case n < 85:
		h.clean(r)
	case r == h.leader:
	case n < 93:
		r.away = true
	case n < 98:
		h.leader = r
	default:
		h.replicas[i] = newModelReplica()
		h.replicas[i].copyFrom(h.leader)
	}
}

// isRight reports whether a replica serves the true values to the end, and takes no committed transaction for aborted.
func (h *history) isRight(r *modelReplica) bool {
	swallows := func(a abortedRange) bool {
		return slices.ContainsFunc(h.truth.ops[a.first:a.last], func(o op) bool { return o.producer == a.producer && o.end == Commit })
	}
	return len(r.open) == 0 && maps.Equal(r.values(), h.truth.values()) && !slices.ContainsFunc(r.aborted, swallows)
}

func (h *history) String() string {
	text := fmt.Sprintf("truth:\n%v", h.truth)
	for i, r := range h.replicas {
		text += fmt.Sprintf("broker %d:\n%v", i, r)
	}
	return text
}
