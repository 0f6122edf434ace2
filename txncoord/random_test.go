package txncoord

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
)

// actor is a client that does anything at any time, with the newest identity that it knows of.
type actor struct {
	id      string
	p       identity
	joined  map[model.TopicPartition]bool
	version int16
}

// history checks the partitions' markers against the outcomes that clients received.
type history struct {
	t *testing.T
	// promised is the outcome that a client was told, by the identity that its markers carry.
	promised map[identity]bool
	members  map[identity]map[model.TopicPartition]bool
	given    map[identity]string
}

// TestRandomHistories runs competing clients while brokers fail and return. Every transaction must have one outcome on all its
// partitions. No identity may be issued twice, and a reload of the log must restore the same state.
func TestRandomHistories(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { randomHistory(t, rand.New(rand.NewPCG(seed, 1))) })
		})
	}
}

func randomHistory(t *testing.T, r *rand.Rand) {
	w := newWorld()
	l := w.start(t, 1)
	h := &history{t: t, promised: map[identity]bool{}, members: map[identity]map[model.TopicPartition]bool{}, given: map[identity]string{}}
	var actors []*actor
	for i := range 4 { // two for each id
		actors = append(actors, &actor{id: fmt.Sprint("id-", i/2), p: noProducer, version: int16(2 * (i % 2))})
	}
	epoch := int32(1)
	for range 120 {
		h.step(l, actors[r.IntN(len(actors))], r)
		switch r.IntN(24) {
		case 0, 1, 2:
			w.set(func() { w.down = r.IntN(2) == 0 })
		case 3, 4:
			w.log.FailAppends(kerr.NotEnoughReplicas)
		case 5, 6:
			w.log.FailAppends(nil)
		case 7:
			epoch += 2
			l.regain(epoch)
		}
		time.Sleep(time.Duration(r.IntN(30)) * time.Millisecond)
	}
	w.set(func() { w.down = false })
	w.log.FailAppends(nil)
	awaitCompletion()
	h.check(w)
	for id, st := range map[string]string{"id-0": l.state("id-0"), "id-1": l.state("id-1")} {
		require.False(t, strings.HasPrefix(st, "Prepare"), "%s is in state %s", id, st) // txncoord.T5
	}
	reloaded := w.start(t, epoch)
	awaitCompletion()
	for _, id := range []string{"id-0", "id-1"} {
		require.Equal(t, l.Describe(t.Context(), id), reloaded.Describe(t.Context(), id)) // txncoord.T2
	}
}

func (h *history) step(l *lab, a *actor, r *rand.Rand) {
	switch n := r.IntN(10); {
	case a.p == noProducer || n == 0:
		p, err := l.init(a.id, noProducer)
		if err != nil {
			return
		}
		require.Empty(h.t, h.given[p], "%v is given out twice", p) // txncoord.T4
		h.given[p] = a.id
		a.p, a.joined = p, map[model.TopicPartition]bool{}
	case n < 6:
		tp := tps(fmt.Sprint("t", r.IntN(5)))[0]
		if l.add(a.id, a.p, a.version, tp.Topic) == nil {
			a.joined[tp] = true
		}
	default:
		commit := r.IntN(2) == 0
		next, err := l.end(a.id, a.p, a.version, commit)
		if err != nil || len(a.joined) == 0 {
			return
		}
		marked := a.p
		if a.version >= 2 {
			marked.Epoch++
			a.p = next
		}
		if before, again := h.promised[marked]; again && a.version >= 2 {
			require.Equal(h.t, before, commit)
		}
		h.promised[marked], h.members[marked] = commit, a.joined
		a.joined = map[model.TopicPartition]bool{}
	}
}

// check checks the markers of version 2 transactions, which each have a unique identity.
func (h *history) check(w *world) {
	outcomes := map[identity]map[bool]bool{}
	reached := map[identity]map[model.TopicPartition]bool{}
	for _, m := range w.marks() {
		if outcomes[m.p] == nil {
			outcomes[m.p], reached[m.p] = map[bool]bool{}, map[model.TopicPartition]bool{}
		}
		outcomes[m.p][m.commit], reached[m.p][m.tp] = true, true
	}
	for p, commit := range h.promised {
		if h.given[p] != "" {
			continue // the epoch of a client that does not bump
		}
		require.Equal(h.t, map[bool]bool{commit: true}, outcomes[p], "%v", p)
		for tp := range h.members[p] {
			require.True(h.t, reached[p][tp], "%v never reached %s", p, tp)
		}
	}
}
