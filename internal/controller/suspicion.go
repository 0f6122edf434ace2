package controller

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// Brokers watch each other (internal/controller/liveness) and list their suspects in their heartbeats. This file decides when the reports are
// enough to act before the session ends (controller.C8). eviction.go acts.

const (
	// witnessesNeeded is how many brokers must report a suspect, if the cluster has that many others.
	witnessesNeeded = 2
	// mistakeMemory is how long a wrong eviction makes the controller more patient with a broker.
	mistakeMemory = 10 * time.Minute
)

// evidence is the reason for an eviction.
type evidence int8

const (
	noEvidence evidence = iota
	refusedConnections
	silence
)

// String returns the value for logs and metrics.
func (e evidence) String() string { return [...]string{"none", "refused", "silent"}[e] }

// report is one broker's suspicion of another.
type report struct {
	private.Suspicion
	witness int32
	since   time.Time
	// refuted is when the suspect first sent a heartbeat after the report, or zero. Its process is then not gone, whatever its port does.
	refuted time.Time
}

// suspicionState is the part of a session that failure detection keeps.
type suspicionState struct {
	// heard is the last sign of life. Unlike lastContact, it has no allowance for a broker that has to find a new controller.
	heard time.Time
	// resumed is when heartbeats last came back after a gap. The broker or this controller was stalled or cut off until then.
	resumed time.Time
	// evicted is set from an eviction until the next heartbeat.
	evicted evidence
	// wronglyEvicted is when the broker last came back from an eviction without a restart. For mistakeMemory after
	// that, it may be silent for allowedSilence. If ignoreRefusals is set, refused connections count only as silence.
	wronglyEvicted time.Time
	allowedSilence time.Duration
	ignoreRefusals bool
}

// hear records a heartbeat.
func (s *suspicionState) hear(at time.Time, overdue time.Duration) {
	if at.Sub(s.heard) > overdue {
		s.resumed = at
	}
	s.heard = at
}

// overdueAfter returns the time without a heartbeat that counts as silence.
func (v *view) overdueAfter() time.Duration {
	interval := v.cfg.Controller.HeartbeatInterval
	return max(v.cfg.FailureDetection.Timeout, interval+interval/8)
}

// recordSuspicions takes a heartbeat as a sign of its sender's life, and replaces the sender's reports.
func (v *view) recordSuspicions(id int32, e *session, suspicions []private.Suspicion) {
	e.hear(v.now, v.overdueAfter())
	v.learnFromMistake(id, e)
	reports := slices.DeleteFunc(v.sessions.reports, func(r report) bool {
		return r.witness == id && !slices.Contains(suspicions, r.Suspicion) || !v.eligible(r.witness)
	})
	for i, r := range reports {
		if r.Node == id && r.refuted.IsZero() {
			reports[i].refuted = v.now
		}
	}
	for _, s := range suspicions {
		if s.Node != id && !slices.ContainsFunc(reports, func(r report) bool { return r.witness == id && r.Node == s.Node }) {
			reports = append(reports, report{Suspicion: s, witness: id, since: v.now})
		}
	}
	v.sessions.reports = reports
}

// learnFromMistake doubles the allowed silence of a broker that was evicted although it was alive, so that a slow machine does not flap.
func (v *view) learnFromMistake(id int32, e *session) {
	if v.now.Sub(e.wronglyEvicted) > mistakeMemory {
		e.allowedSilence, e.ignoreRefusals = 0, false
	}
	if e.evicted == noEvidence {
		return
	}
	e.wronglyEvicted, e.allowedSilence = v.now, min(2*max(e.allowedSilence, v.overdueAfter()), v.sessions.timeout)
	e.ignoreRefusals = e.ignoreRefusals || e.evicted == refusedConnections
	e.refusedAlive = e.evicted == refusedConnections
	e.evicted = noEvidence
	v.sessions.counts.returns.Add(1)
	v.log.Warn("a suspected broker is back without a restart: it was stalled or cut off", zap.Int32("broker", id), zap.Duration("next_timeout", e.allowedSilence))
}

// verdict is an eviction that is due at a time, unless the broker sends a heartbeat before.
type verdict struct {
	broker    int32
	at        time.Time
	evidence  evidence
	witnesses []int32
}

// verdicts returns the evictions that the current reports justify. It costs nothing without reports.
func (v *view) verdicts() (list []verdict) {
	if len(v.sessions.reports) == 0 || !v.cfg.DetectsFailedBrokers() {
		return nil
	}
	against, serving := map[int32][]report{}, v.servingBrokers()
	for _, r := range v.sessions.reports {
		against[r.Node] = append(against[r.Node], r)
	}
	for b := range v.img.Brokers() {
		if reports := against[b.ID]; reports != nil && serving > 1 && b.Eligible() && v.sessions.canExpire(b) {
			if x, ok := v.weigh(b, reports, min(witnessesNeeded, serving-1)); ok {
				list = append(list, x)
			}
		}
	}
	return list
}

func (v *view) servingBrokers() (n int) {
	for b := range v.img.Brokers() {
		if b.Eligible() {
			n++
		}
	}
	return n
}

// weigh judges the reports against one broker. Refused connections count at once. Silence counts when its heartbeat is overdue too,
// and only from witnesses whose own heartbeats have been steady.
func (v *view) weigh(b *metadata.Broker, reports []report, needed int) (_ verdict, ok bool) {
	e, overdue := v.sessions.of(b.ID, b.Epoch, v.now), v.overdueAfter()
	var refused, steady []int32
	for _, r := range reports {
		w := v.sessions.byID[r.witness]
		if r.Epoch != b.Epoch || w == nil || !v.eligible(r.witness) || v.now.Sub(w.heard) > overdue {
			continue
		}
		if r.Refused && r.refuted.IsZero() && !e.ignoreRefusals {
			refused = append(refused, r.witness)
		}
		if v.now.Sub(w.resumed) >= v.cfg.FailureDetection.Timeout {
			steady = append(steady, r.witness)
		}
	}
	switch {
	case e.evicted != noEvidence:
		return verdict{}, false
	case len(refused) >= needed:
		return verdict{b.ID, v.now, refusedConnections, refused}, true
	}
	return verdict{b.ID, e.heard.Add(max(overdue, e.allowedSilence)), silence, steady}, len(steady) >= needed
}
