package controller

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// A broker can be alive and yet unable to work. It reports a full, read-only or hanging disk in its heartbeats, and its
// watchers report a port that they cannot reach. This file turns the reports into Broker.Impairments, which a new
// controller inherits. giveway.go acts on them (controller.C10).
//
//	        the reports last               they end                 it has worked for a while
//	none ---------------------> impaired ------------> recovering -----------------------------> none
//	                                ^---- a new report ----+

// These times are multiples of failure.detection.timeout.ms. The time for a recovery doubles with each impairment that
// begins within mistakeMemory of the previous one's end.
const (
	shortestRecovery = 5
	longestRecovery  = 80
)

// impairmentState is the part of a session that concerns impairments.
type impairmentState struct {
	// opened is when the session began.
	opened time.Time
	// diskFaults and diskSpeeds are those of the last heartbeat.
	diskFaults []symptom
	diskSpeeds []model.Impairment
	// refusedAlive is set when the broker has outlived an eviction for refused connections, until the image says so.
	refusedAlive bool
	// recoveringSince holds when this controller saw the cause of each recovering impairment end.
	recoveringSince map[model.Impairment]time.Time
	// recovered is when the broker last became free of impairments, and recovery how long it has to work for that.
	recovered time.Time
	recovery  time.Duration
}

// symptom is a current report of an impairment.
type symptom struct {
	model.Impairment
	// confirmed is when the report will have lasted long enough. It is zero while that is open.
	confirmed time.Time
}

// recordDiskFaults replaces the faults that a broker reports of itself. A new one enters the image at once, which makes
// the other brokers check their own disks, but partitions move only once it is confirmed. Disks often fill or stall
// together, and no partition should move to a broker whose report is a moment later.
func (v *view) recordDiskFaults(e *session, faults []model.Impairment) {
	before := e.diskFaults
	e.diskFaults, e.diskSpeeds = nil, nil
	for _, f := range faults {
		if f.Cause == model.DiskSlow || f.Cause == model.DiskFast {
			if v.cfg.DetectsFailedBrokers() {
				e.diskSpeeds = append(e.diskSpeeds, f)
			}
			continue
		}
		byTimeout := f.Cause == model.DiskHanging || f.Cause == model.DiskStalling
		if findSymptom(e.diskFaults, f) != nil || byTimeout && !v.cfg.DetectsFailedBrokers() {
			continue
		}
		s := symptom{f, v.diskFaultConfirmed()}
		if known := findSymptom(before, f); known != nil {
			s = *known
		} else if f.Cause == model.DiskStalling {
			s.confirmed = time.Time{}
		}
		e.diskFaults = append(e.diskFaults, s)
	}
}

func (v *view) diskFaultConfirmed() time.Time { return v.now.Add(v.cfg.FailureDetection.Timeout / 2) }

func findSymptom(list []symptom, i model.Impairment) *symptom {
	i.Recovering = false
	if at := slices.IndexFunc(list, func(s symptom) bool { return s.Impairment == i }); at >= 0 {
		return &list[at]
	}
	return nil
}

// symptoms returns the current reports about each serving broker. It allocates nothing if there are none.
func (v *view) symptoms() (byBroker map[int32][]symptom) {
	byBroker = v.unreachableBrokers()
	for b := range v.img.Brokers() {
		if e := v.sessions.byID[b.ID]; e != nil && e.epoch == b.Epoch && len(e.diskFaults) > 0 && b.Eligible() {
			if byBroker == nil {
				byBroker = map[int32][]symptom{}
			}
			byBroker[b.ID] = append(byBroker[b.ID], e.diskFaults...)
		}
	}
	return byBroker
}

// unreachableBrokers returns a symptom for each broker that enough watchers cannot reach. A watcher does not count if as
// many cannot reach it: of two brokers that have lost each other, neither is known to be the faulty one.
func (v *view) unreachableBrokers() map[int32][]symptom {
	if len(v.sessions.reports) == 0 || !v.cfg.DetectsFailedBrokers() { // mutant: ignore-unreachable
		return nil
	}
	against := map[int32][]report{}
	for _, r := range v.sessions.reports {
		if b := v.img.Broker(r.Node); b != nil && b.Eligible() && b.Epoch == r.Epoch && v.eligible(r.witness) {
			against[r.Node] = append(against[r.Node], r)
		}
	}
	found, needed := map[int32][]symptom{}, max(1, min(witnessesNeeded, v.servingBrokers()-1))
	for id, reports := range against {
		reports = slices.DeleteFunc(slices.Clone(reports), func(r report) bool { return len(against[r.witness]) >= needed })
		if len(reports) >= needed {
			found[id] = []symptom{{model.Impairment{Cause: model.Unreachable}, v.confirmUnreachable(id, reports, needed)}}
		}
	}
	return found
}

// confirmUnreachable returns when enough reports will have outlasted a heartbeat of the suspect, or zero. A broker that
// was only stalled answers probes again when its heartbeats resume, and its watchers need a moment to say so.
func (v *view) confirmUnreachable(id int32, reports []report, needed int) time.Time {
	timeout, suspect := v.cfg.FailureDetection.Timeout, v.sessions.byID[id]
	var times []time.Time
	for _, r := range reports {
		w := v.sessions.byID[r.witness]
		if r.refuted.IsZero() || suspect == nil || w == nil || v.now.Sub(w.heard) > v.overdueAfter() {
			continue
		}
		lasted := latest(r.since.Add(timeout*3/4), r.refuted.Add(timeout/4))
		times = append(times, latest(lasted, latest(suspect.resumed, w.resumed).Add(timeout)))
	}
	if len(times) < needed {
		return time.Time{}
	}
	lists.SortFunc(times, time.Time.Compare)
	return times[needed-1]
}

// nextImpairments returns the impairments that a serving broker should have now. due is when the first change is or was
// due, or zero if none is in sight.
func (v *view) nextImpairments(b *metadata.Broker, symptoms []symptom) (next []model.Impairment, due time.Time) {
	e := v.sessions.of(b.ID, b.Epoch, v.now)
	symptoms = slices.Concat(symptoms, v.slowSymptoms(b))
	reached := func(at time.Time) bool {
		due = earliest(due, at)
		return !at.IsZero() && !at.After(v.now)
	}
	for _, i := range b.Impairments {
		reported := findSymptom(symptoms, i) != nil
		switch {
		case reported && i.Recovering:
			i.Recovering = !reached(v.now)
		case reported:
		case !i.Recovering: // a new controller has to hear from all brokers first
			i.Recovering = reached(e.opened.Add(2 * v.overdueAfter()))
		case reached(v.endOfRecovery(e, i)):
			continue
		}
		next = append(next, i)
	}
	for _, s := range symptoms {
		at := v.now
		if s.Cause == model.Unreachable || s.Cause == model.DiskStalling {
			at = s.confirmed
		}
		if !slices.Contains(next, s.Impairment) && reached(at) {
			next = append(next, s.Impairment)
		}
	}
	// Watchers drop a fenced broker, so their reports return only some time after it does.
	if e.refusedAlive && reached(v.now) && !slices.ContainsFunc(next, isUnreachable) {
		next = append(next, model.Impairment{Cause: model.Unreachable, Recovering: true})
	}
	return next, due
}

func isUnreachable(i model.Impairment) bool { return i.Cause == model.Unreachable }

// endOfRecovery returns when a broker will have worked long enough. Time without heartbeats does not count.
func (v *view) endOfRecovery(e *session, i model.Impairment) time.Time {
	return latest(e.recoveringSince[i], latest(e.opened, e.resumed)).Add(v.recoveryTime(e)) // mutant: no-probation
}

func (v *view) recoveryTime(e *session) time.Duration {
	return max(e.recovery, shortestRecovery*v.cfg.FailureDetection.Timeout)
}

// impairmentRecords returns the changes of impairments that are due.
func (v *view) impairmentRecords() (records []metadata.Record) {
	symptoms := v.symptoms()
	for b := range v.img.Brokers() {
		if !b.Eligible() {
			continue
		}
		next, _ := v.nextImpairments(b, symptoms[b.ID])
		e := v.sessions.of(b.ID, b.Epoch, v.now)
		e.refusedAlive = false
		if !slices.Equal(next, b.Impairments) {
			v.noteImpairments(b, e, next)
			records = append(records, &metadata.BrokerImpairedRecord{ID: b.ID, Epoch: b.Epoch, Impairments: next})
		}
	}
	return records
}

// noteImpairments updates a broker's session, the counters and the log for a change of its impairments.
func (v *view) noteImpairments(b *metadata.Broker, e *session, next []model.Impairment) {
	if len(b.Impairments) == 0 {
		timeout := v.cfg.FailureDetection.Timeout
		if v.now.Sub(e.recovered) > mistakeMemory {
			e.recovery = 0
		}
		e.recovery = min(max(2*e.recovery, shortestRecovery*timeout), longestRecovery*timeout)
	}
	if len(next) == 0 {
		e.recovered = v.now
		v.log.Info("a broker has recovered: it may rejoin the in-sync replicas and lead again", zap.Int32("broker", b.ID))
	}
	recoveringSince := map[model.Impairment]time.Time{}
	for _, i := range next {
		fields := []zap.Field{zap.Int32("broker", b.ID), zap.Stringer("cause", i.Cause), zap.String("dir", i.Path)}
		switch {
		case slices.Contains(b.Impairments, i):
			recoveringSince[i] = e.recoveringSince[i]
		case i.Recovering:
			recoveringSince[i] = v.now
			v.log.Info("a broker seems to work again: it stays back until that has lasted",
				append(fields, zap.Duration("wait", v.recoveryTime(e)))...)
		default:
			if s := findSymptom(e.diskFaults, i); s != nil { // The quorum may have refused an earlier attempt to tell the others.
				s.confirmed = latest(s.confirmed, v.diskFaultConfirmed())
			}
			v.sessions.counts.impairments[i.Cause].Add(1)
			v.log.Warn("a broker is alive but cannot work: it resigns its leaderships", fields...)
		}
	}
	e.recoveringSince = recoveringSince
}

// impaired reports whether the image has an impairment that concerns a broker's replica of a partition.
func (v *view) impaired(p *metadata.Partition, broker int32) bool {
	b := v.img.Broker(broker)
	return b != nil && len(b.Impairments) > 0 && b.Impaired(p.Directory(broker))
}

// stallsMetadata reports whether a faulty disk may keep a broker from applying new metadata.
func stallsMetadata(b *metadata.Broker) bool {
	return slices.ContainsFunc(b.Impairments, model.Impairment.StallsMetadata)
}

// misleadsClients reports whether a broker may be stuck with old leaders in its metadata while another one can name the
// new ones. That includes an unreachable broker: a network that loses large packets carries its heartbeats, but not the metadata.
func (v *view) misleadsClients(b *metadata.Broker) bool {
	if !stallsMetadata(b) && !slices.ContainsFunc(b.Impairments, isUnreachable) {
		return false
	}
	for other := range v.img.Brokers() {
		if other.Eligible() && len(other.Impairments) == 0 {
			return true
		}
	}
	return false
}

// earliest returns the earlier of two times, where zero stands for never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
