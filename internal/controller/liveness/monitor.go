package liveness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/protocol/private"
)

// firstRetry is the pause after a failed probe. It doubles up to the interval of the probes. It starts short because a dying process may
// close its connections a moment before its port.
const firstRetry = 2 * time.Millisecond

// paddedEvery is how many probes of a connection share one with a large answer. A path with a wrong MTU carries small packets and
// loses those with records. The first probe is a large one, so a target that has failed stays suspected while that lasts (liveness.D9).
const paddedEvery = 16

// Options are the dependencies of a Monitor. All but Contact are required.
type Options struct {
	// Targets returns the nodes to watch, and how long they may be silent. Run calls it at its start and after each Refresh.
	Targets func() (targets []Target, timeout time.Duration)
	Address func(node int32) (string, error)
	Peer    peer.Options
	// Report receives all current suspicions whenever they change. It must not modify them.
	Report  func([]private.Suspicion)
	Contact Contact
	Logger  *zap.Logger
}

// Contact learns from the probes whether this node is within reach itself. Its methods must not block.
type Contact interface {
	// Watched tells whether there are targets.
	Watched(bool)
	NeighborAnswered(node int32)
	// AllStopped is called at each check while there are targets, and the process of each was seen to end.
	AllStopped()
}

// Monitor probes a few nodes and reports those that seem to have failed. It is safe for concurrent use.
type Monitor struct {
	o     Options
	loops loop.Group
	// refresh makes Run ask for the targets again, and news makes it check them at once.
	refresh, news loop.Hint
	// mu guards the observations of the probers.
	mu sync.Mutex
	// several is set while there is more than one target.
	several atomic.Bool

	// These fields belong to Run.
	probers  []*prober
	detector detector
	reported []private.Suspicion
}

// prober is the loop that probes one target.
type prober struct {
	observation
	stop context.CancelFunc
}

// New returns a Monitor that does nothing until Run.
func New(o Options) *Monitor {
	o.Peer.Retry, o.Peer.RetryMax = firstRetry, firstRetry // the probers back off themselves
	return &Monitor{o: o, refresh: loop.NewHint(), news: loop.NewHint()}
}

// Refresh announces that the targets may have changed. It does not block.
func (m *Monitor) Refresh() { m.refresh.Wake() }

// Run watches until ctx ends. It may be called once.
func (m *Monitor) Run(ctx context.Context) {
	defer m.loops.Wait()
	m.retarget(ctx)
	for {
		m.check()
		var due <-chan time.Time
		if len(m.probers) > 0 {
			due = time.After(time.Until(m.detector.due))
		}
		select {
		case <-ctx.Done():
			return
		case <-m.refresh:
			m.retarget(ctx)
		case <-m.news:
		case <-due:
		}
	}
}

// retarget starts and stops probers. A target that stays keeps its observation, unless the timeout changes.
func (m *Monitor) retarget(ctx context.Context) {
	targets, timeout := m.o.Targets()
	m.probers = slices.DeleteFunc(m.probers, func(p *prober) bool {
		obsolete := timeout != m.detector.timeout || !slices.Contains(targets, p.Target)
		if obsolete {
			p.stop()
		}
		return obsolete
	})
	m.detector.timeout = timeout
	m.several.Store(len(targets) > 1)
	for _, t := range targets {
		if !slices.ContainsFunc(m.probers, func(p *prober) bool { return p.Target == t }) {
			probing, stop := context.WithCancel(ctx)
			p := &prober{observation{Target: t, began: time.Now()}, stop}
			m.probers = append(m.probers, p)
			m.loops.Go("probes", func() { m.probeLoop(probing, p, timeout) })
		}
	}
	if m.o.Contact != nil {
		m.o.Contact.Watched(len(targets) > 0)
	}
}

// check reports the suspicions if they have changed.
func (m *Monitor) check() {
	seen := make([]observation, len(m.probers))
	m.mu.Lock()
	for i, p := range m.probers {
		seen[i] = p.observation
	}
	m.mu.Unlock()
	if m.o.Contact != nil && len(seen) > 0 && !slices.ContainsFunc(seen, func(o observation) bool { return !o.stopped }) {
		m.o.Contact.AllStopped()
	}
	suspicions := m.detector.check(seen, time.Now())
	if slices.Equal(suspicions, m.reported) {
		return
	}
	m.o.Report(suspicions)
	for _, s := range suspicions {
		if !slices.Contains(m.reported, s) {
			m.o.Logger.Info("a node no longer answers probes", zap.Int32("suspect", s.Node), zap.Bool("refuses_connections", s.Refused))
		}
	}
	m.reported = suspicions
}

func (m *Monitor) probeLoop(ctx context.Context, p *prober, timeout time.Duration) {
	link := peer.NewLink(m.o.Peer, func() (string, error) { return m.o.Address(p.Node) }).Expect(p.Node)
	defer link.Close()
	interval := timeout / probesPerTimeout
	var wait, retry time.Duration // the first probe on a connection is answered at once
	answers := 0                  // on this connection
	for ctx.Err() == nil {
		padded := answers%paddedEvery == 0 && m.several.Load()
		err := probe(ctx, link, wait, timeout, padded)
		m.observe(p, err, timeout)
		if err == nil {
			wait, retry = interval, 0
			answers++
			continue
		}
		if retry == 0 && ctx.Err() == nil {
			m.o.Logger.Debug("a probe failed", zap.Int32("target", p.Node), zap.Error(err))
		}
		answers = 0
		wait, retry = 0, min(max(firstRetry, 2*retry), interval)
		m.loops.Sleep(ctx, retry, nil)
	}
}

// observe records the outcome of a probe, and wakes Run if that may begin or end a suspicion.
func (m *Monitor) observe(p *prober, err error, timeout time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case err == nil:
		if p.refused || time.Since(p.answered) >= timeout {
			m.news.Wake()
		}
		p.answered, p.refused, p.stopped = time.Now(), false, false
		if m.o.Contact != nil {
			m.o.Contact.NeighborAnswered(p.Node)
		}
	case errors.Is(err, syscall.ECONNREFUSED) && !p.refused: // mutant: overlook-refusal
		p.refused = true
		p.stopped = p.answered.IsZero() || time.Since(p.answered) < timeout
		m.news.Wake()
	}
}

// probe returns nil once the node has answered.
func probe(ctx context.Context, link *peer.Link, wait, timeout time.Duration, padded bool) error {
	ctx, cancel := context.WithTimeout(ctx, wait+timeout)
	defer cancel()
	answer, err := link.Do(ctx, &private.ProbeRequest{WaitMillis: int32(wait.Milliseconds()), WantPadding: padded})
	if err != nil {
		return err
	}
	resp, ok := answer.(*private.ProbeResponse)
	if !ok {
		return fmt.Errorf("answered %T to Probe", answer)
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}
