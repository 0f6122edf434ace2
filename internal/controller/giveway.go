package controller

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// An impaired broker (impairment.go) hands its partitions to replicas that do better (controller.C10). It stays a candidate of
// every other election, because a leader with a full disk still serves reads and deletions.

// fitness is how well a replica can work. Higher is worse.
type fitness int8

const (
	// fit replicas may be handed a leadership.
	fit fitness = iota
	// onProbation replicas work, but have been impaired a short time ago.
	onProbation
	// suspected replicas have a report against them that is not confirmed yet.
	suspected
	// unreachable replicas cannot lead, but they can follow.
	unreachable
	// unableToAppend replicas have a faulty disk.
	unableToAppend
)

func (f fitness) givesWay() bool { return f >= unreachable }

// assessment judges the fitness of replicas by the image and by the current reports.
type assessment struct {
	v        *view
	reported map[int32][]symptom
}

func (v *view) assess() assessment { return assessment{v, v.symptoms()} }

func (a assessment) fitness(p *metadata.Partition, broker int32) (f fitness) {
	b, dir := a.v.img.Broker(broker), p.Directory(broker)
	if !a.v.usable(broker, dir) {
		return suspected
	}
	e := a.v.sessions.byID[broker]
	if e != nil && e.evicted != noEvidence || slices.ContainsFunc(a.reported[broker], func(s symptom) bool { return s.Affects(dir) }) {
		f = suspected
	}
	for _, i := range b.Impairments {
		switch s := findSymptom(a.reported[broker], i); {
		case !i.Affects(dir) || isSlow(i):
		case i.Recovering && e != nil && a.v.now.Sub(e.recoveringSince[i]) < a.v.cfg.FailureDetection.Timeout:
			f = max(f, suspected) // disks that failed together recover together, but not in the same instant
		case i.Recovering:
			f = max(f, onProbation)
		case i.Cause == model.Unreachable:
			f = max(f, unreachable)
		case s == nil || s.confirmed.After(a.v.now): // mutant: give-way-at-once
			f = max(f, suspected)
		default:
			f = unableToAppend
		}
	}
	return f
}

// givingWay returns the serving brokers with an impairment whose cause lasts.
func (v *view) givingWay() (ids []int32) {
	for b := range v.img.Brokers() {
		if b.Eligible() && slices.ContainsFunc(b.Impairments, func(i model.Impairment) bool { return !i.Recovering }) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// giveWayDue returns the next change of an impairment. While one lasts, the partitions are also checked regularly: new
// topics and other elections may pick the broker, and other replicas may become fit.
func giveWayDue(v *view, last time.Time) (due time.Time) {
	symptoms := v.symptoms()
	for b := range v.img.Brokers() {
		if b.Eligible() {
			_, at := v.nextImpairments(b, symptoms[b.ID])
			due = earliest(due, at)
		}
		for _, s := range symptoms[b.ID] {
			if s.confirmed.After(last) {
				due = earliest(due, s.confirmed)
			}
		}
	}
	if len(v.givingWay()) > 0 {
		due = earliest(due, last.Add(v.cfg.FailureDetection.Timeout/4))
	}
	return due
}

// giveWay returns the changes of impairments that are due, and the changes of partitions that follow from all of them.
func (v *view) giveWay() []metadata.Record {
	records := v.impairmentRecords()
	after, err := v.with(records...)
	if err != nil {
		return records // submit reports it
	}
	impaired := after.givingWay()
	if len(impaired) == 0 { // mutant: never-give-way
		return records
	}
	a, before := after.assess(), len(records)
	for t := range after.img.AllTopics() {
		for i, p := range t.Partitions {
			if !slices.ContainsFunc(p.ISR, func(r int32) bool { return slices.Contains(impaired, r) }) {
				continue
			}
			if r := a.handOver(t, int32(i)); r != nil {
				records = append(records, r)
			} else if r := a.bypassSlow(t, int32(i)); r != nil {
				records = append(records, r)
			}
		}
	}
	if changed := len(records) - before; changed > 0 {
		v.log.Info("partitions go on without brokers that cannot work", zap.Int32s("brokers", impaired), zap.Int("partitions", changed))
	}
	return records
}

// handOver returns the change that takes a partition away from its impaired replicas, or nil if nothing is gained.
func (a assessment) handOver(t *metadata.Topic, index int32) *metadata.PartitionChangeRecord {
	p := t.Partitions[index]
	if p.Leader == model.NoLeader {
		return nil
	}
	isFit := func(r int32) bool { return a.fitness(p, r) == fit }
	needsLeader := a.fitness(p, p.Leader).givesWay()
	if needsLeader && !slices.ContainsFunc(p.ISR, isFit) { // mutant: give-way-to-nobody
		return nil
	}
	c := a.v.newPartitionChange(t, index)
	c.election, c.isr = electAny, a.workingISR(p, min(c.minISR, len(p.Replicas)))
	if needsLeader {
		c.usable = func(r int32, _ model.UUID) bool { return isFit(r) }
	} else if len(c.isr) == len(p.ISR) {
		return nil
	}
	return c.record()
}

// workingISR returns the ISR without its impaired members, as far as the rest can commit writes. An unreachable member
// still fetches, so it stays if it is needed for min.insync.replicas.
func (a assessment) workingISR(p *metadata.Partition, minISR int) []int32 {
	for _, worst := range []fitness{suspected, unreachable} {
		isr := slices.DeleteFunc(slices.Clone(p.ISR), func(r int32) bool { return a.fitness(p, r) > worst })
		working := slices.DeleteFunc(slices.Clone(isr), func(r int32) bool { return a.fitness(p, r) == suspected })
		if len(working) >= max(1, minISR) { // mutant: give-way-below-min-isr
			return isr
		}
	}
	return p.ISR
}

// checkISRChange refuses an impaired replica that would join the ISR. It also keeps a leader that may be impaired from
// removing fit followers: they lag through its fault, and one of them has to take over.
func (a assessment) checkISRChange(t *metadata.Topic, p *metadata.Partition, isr []int32) error {
	for _, r := range lists.Without(isr, p.ISR) {
		belowMin := len(p.ISR) < min(a.v.minISR(t.Name), len(p.Replicas))
		if b := a.v.img.Broker(r); b.BarredFromISR(p.Directory(r), belowMin) || b.Slow() && !belowMin && len(p.ISR) > 1 {
			return kerr.IneligibleReplica
		}
	}
	if a.fitness(p, p.Leader) < suspected {
		return nil
	}
	if slices.ContainsFunc(lists.Without(p.ISR, isr), func(r int32) bool { return a.fitness(p, r) == fit }) { // mutant: impaired-shrinks-isr
		return kerr.IneligibleReplica
	}
	return nil
}

// Impairments returns how often this controller has made a broker give way, by cause.
func (c *Controller) Impairments() map[model.ImpairmentCause]int64 {
	counts := map[model.ImpairmentCause]int64{}
	for _, cause := range []model.ImpairmentCause{model.DiskFull, model.DiskReadOnly, model.DiskHanging, model.Unreachable, model.DiskSlow} {
		counts[cause] = c.loop.sessions.counts.impairments[cause].Load()
	}
	return counts
}
