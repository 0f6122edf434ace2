package handover

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/takeover/kraft"
)

var (
	errTwoHeads   = errors.New("KRaft commits beside kbroker's quorum")
	errTwoSeeds   = errors.New("two controllers have installed different seeds")
	errLost       = errors.New("the seed lacks a committed entry")
	errUnapproved = errors.New("a directory was sealed without approval")
	errStuck      = errors.New("the handover does not finish")
)

// entry is an entry of the model's KRaft log. It stands for the whole log up to itself.
type entry struct {
	before   *entry
	end      kraft.Position
	voters   []int32
	approved bool
}

func (e *entry) contains(o *entry) bool {
	for e.end.EndOffset > o.end.EndOffset {
		e = e.before
	}
	return e == o
}

// host runs either Apache Kafka's controller or kbroker's.
type host struct {
	log *entry
	// seed is the host from whose log the seed was made. Even equal logs may give different images.
	seed    *host
	kbroker bool
	status  Status
	// published holds every status that the host has had. Others may read an old one.
	published []Status
}

// world plays KRaft, an operator who replaces and restores controllers at random, and a network that delays and drops answers.
type world struct {
	*rand.Rand
	rules            rules
	hosts            []*host
	leader, isolated *host
	epoch            int32
	committed        *entry
	installed        *host
	// weakSeal lets Apache Kafka open a sealed directory.
	weakSeal     bool
	everApproved bool
	fault        error
}

func newWorld(seed uint64, r rules) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 1)), rules: r, everApproved: seed%8 > 0}
	w.committed = &entry{voters: []int32{0, 1, 2, 3, 4}[:[]int{1, 2, 3, 3, 3, 3, 5}[seed%7]], approved: w.everApproved}
	for id := range int32(5) {
		w.hosts = append(w.hosts, &host{log: w.committed, status: Status{ID: id}})
	}
	return w
}

func (w *world) check(ok bool, fault error) {
	if !ok && w.fault == nil {
		w.fault = fault
	}
}

// quorum returns the voters of a log for which ok holds, or nil unless they are a majority.
func (w *world) quorum(log *entry, ok func(*host) bool) (hosts []*host) {
	for _, id := range log.voters {
		if ok(w.hosts[id]) {
			hosts = append(hosts, w.hosts[id])
		}
	}
	if len(hosts) <= len(log.voters)/2 {
		return nil
	}
	return hosts
}

func (w *world) elect(h *host) {
	votes := w.quorum(h.log, func(v *host) bool { return !v.kbroker && v.log.end.Compare(h.log.end) <= 0 })
	if !slices.Contains(votes, h) {
		return
	}
	w.leader, w.epoch = h, w.epoch+1
	w.write(func(*entry) {})
}

func (w *world) write(change func(*entry)) {
	e := *w.leader.log
	e.before, e.end = w.leader.log, kraft.Position{Epoch: w.epoch, EndOffset: e.end.EndOffset + 1}
	change(&e)
	w.leader.log, w.everApproved = &e, w.everApproved || e.approved
}

// stepKRaft lets a host that runs Apache Kafka do something.
func (w *world) stepKRaft(h *host) {
	switch n := w.IntN(20); {
	case n == 0 || w.leader == nil:
		w.elect(h)
		return
	case n == 1:
		w.write(func(e *entry) { e.approved = w.IntN(3) > 0 })
	case n < 5 && w.committed == w.leader.log && h != w.leader: // voters change one at a time
		w.write(func(e *entry) {
			if i, found := slices.BinarySearch(e.voters, h.status.ID); found {
				e.voters = slices.Delete(slices.Clone(e.voters), i, i+1)
			} else {
				e.voters = slices.Insert(slices.Clone(e.voters), i, h.status.ID)
			}
		})
	case n < 9:
		w.write(func(*entry) {})
	default:
		h.log = w.leader.log
	}
	if log := w.leader.log; log != w.committed && w.quorum(log, func(v *host) bool { return v.log == log }) != nil {
		w.committed = log
		w.check(w.installed == nil, errTwoHeads)
	}
}

func (w *world) startKbroker(h *host) {
	s := Status{ID: h.status.ID, Log: h.log.end}
	if slices.Contains(h.log.voters, s.ID) {
		s.Voters = h.log.voters
	}
	if !h.log.approved {
		s.Objection = "not approved"
	}
	if h.kbroker, h.seed = true, h; w.leader == h {
		w.leader = nil
	}
	h.publish(s)
}

func (h *host) publish(s Status) { h.status, h.published = s, append(h.published, s) }

// stepKbroker carries out one step. A crash needs no event of its own: all state is durable, so it is just a pause.
func (w *world) stepKbroker(h *host, reliable bool) {
	var others []Status
	for _, o := range w.hosts {
		switch {
		case o == h || len(o.published) == 0 || !reliable && (o == w.isolated || h == w.isolated):
		case reliable || w.IntN(4) > 0:
			others = append(others, o.status)
		case w.IntN(3) == 0:
			others = append(others, o.published[w.IntN(len(o.published))])
		}
	}
	st := w.rules.next(h.status, others)
	from := w.hosts[st.from.ID]
	switch st.action {
	case wait, refuse:
	case seal, promise:
		w.check(w.everApproved, errUnapproved)
		h.publish(h.status.after(st))
	case accept:
		if from.status.hasSeedOf(st.from) {
			h.seed = from.seed
			h.publish(h.status.after(st))
			w.isolated = h // the worst moment for a failure
		}
	case install:
		w.check(w.installed == nil || w.installed == from.seed, errTwoSeeds)
		w.check(from.seed.log.contains(w.committed), errLost)
		if w.installed = from.seed; reliable || w.IntN(8) == 0 { // otherwise it crashes first, and the contest goes on
			h.seed = from.seed
			h.publish(Status{ID: h.status.ID, Stage: Serving})
		}
	}
}

func (w *world) play() error {
	for range 250 {
		switch h := w.hosts[w.IntN(len(w.hosts))]; {
		case w.IntN(30) == 0:
			w.isolated = h
		case !h.kbroker && w.IntN(10) == 0:
			w.startKbroker(h)
		case !h.kbroker:
			w.stepKRaft(h)
		case (h.status.Stage == Waiting || w.weakSeal) && w.IntN(8) == 0:
			h.kbroker = false
		case h.status.Stage != Serving:
			w.stepKbroker(h, false)
		}
	}
	w.finish()
	return w.fault
}

// finish runs kbroker everywhere on a sound network. That must complete a handover which a majority of equal logs allows.
func (w *world) finish() {
	for _, h := range w.hosts {
		if !h.kbroker {
			w.startKbroker(h)
		}
	}
	approved := !slices.ContainsFunc(w.hosts, func(h *host) bool { return !h.log.approved })
	due := w.installed != nil || w.quorum(w.committed, func(h *host) bool {
		return slices.Equal(h.status.Voters, w.committed.voters) && (approved || h.status.Stage == Sealed)
	}) != nil
	for range 10 {
		for _, h := range w.hosts {
			if h.status.Stage != Serving {
				w.stepKbroker(h, true)
			}
		}
	}
	w.check(!due || !slices.ContainsFunc(w.hosts, func(h *host) bool { return h.status.Stage != Serving }), errStuck)
}

const randomRuns = 1000

func TestRandomHandoversKeepOneHeadAndEveryCommit(t *testing.T) {
	completed := 0
	for seed := range uint64(randomRuns) {
		w := newWorld(seed, rules{})
		require.NoError(t, w.play(), "seed %d", seed)
		if w.installed != nil {
			completed++
		}
	}
	require.Greater(t, completed, randomRuns/2)
}

func TestEveryGuardOfTheHandoverIsNeeded(t *testing.T) {
	for r, fault := range map[rules]error{
		{ignoreObjections: true}: errUnapproved,
		{ignoreVoters: true}:     errLost,
		{ignoreLogs: true}:       errLost,
		{ignoreAccepted: true}:   errTwoSeeds,
		{ignorePromises: true}:   errTwoSeeds,
		{installUnchosen: true}:  errTwoSeeds,
		{minorityDecides: true}:  errTwoHeads,
	} {
		requireFault(t, fault, r, false)
	}
	requireFault(t, errTwoHeads, rules{}, true)
}

func requireFault(t *testing.T, fault error, r rules, weakSeal bool) {
	t.Helper()
	for seed := range uint64(randomRuns) {
		w := newWorld(seed, r)
		if w.weakSeal = weakSeal; errors.Is(w.play(), fault) {
			t.Logf("seed %d: %v", seed, fault)
			return
		}
	}
	t.Errorf("%+v, weak seal %t: no run shows that %v", r, weakSeal, fault)
}
