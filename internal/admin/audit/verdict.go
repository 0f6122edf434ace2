package audit

import (
	"cmp"
	"slices"
)

// standing sums up what all keys of a partition say about one replica.
type standing struct {
	// worst is the strongest suspicion, and suspected counts the keys that raise any.
	worst     suspicion
	suspected int
	// allies lists the replicas that agree with this one about every key, itself included.
	allies []int
}

// compare puts the more credible replica first. Evidence in the logs counts before a majority, and a majority before the mere
// fact that a replica has more: one replica is more often away for too long than two are.
func (s *standing) compare(o *standing) int {
	evidence := func(x *standing) suspicion { return max(x.worst, hasMore) }
	return cmp.Or(cmp.Compare(evidence(s), evidence(o)), cmp.Compare(len(o.allies), len(s.allies)), cmp.Compare(s.suspected, o.suspected))
}

// judge decides which replicas are right, from all disputes together, and then adds a finding for each of them. A replica was
// away or it was not, so a verdict on each key by itself could blame every replica for the absence of one.
func (w *work) judge(disputes []dispute) {
	brokers := make([]int32, len(w.readings))
	for i, r := range w.readings {
		brokers[i] = r.replica.Broker
	}
	standings := w.standings(brokers, disputes)
	right := mostCredible(standings)
	for i := range disputes {
		d := &disputes[i]
		f := w.finding(d.seen)
		if f.Kind == RecordsDiffer {
			f.Blame = Blame{Wrong: []int32{}, Why: divergedLogs}
		} else {
			f.Blame = d.blame(brokers, right)
		}
		w.report.Findings = append(w.report.Findings, f)
	}
	unexplained := slices.ContainsFunc(w.report.Findings, func(f Finding) bool { return len(f.Wrong) == 0 })
	if right < 0 || unexplained || len(w.report.Findings) == 0 {
		return
	}
	unproven := 0 // replicas that differ from the likeliest ones, although nothing proves them wrong
	for i, s := range standings {
		switch {
		case s.worst == provenWrong:
		case slices.Contains(standings[right].allies, i):
			w.report.Likeliest = append(w.report.Likeliest, brokers[i])
		default:
			unproven++
		}
	}
	majority := 2*len(w.report.Likeliest) > len(w.p.Replicas)
	w.report.BorneOut = standings[right].worst == unsuspected && w.report.Uncounted == 0 && (unproven == 0 || majority)
}

// standings weighs the disputes, and the findings that need no key, for each replica.
func (w *work) standings(brokers []int32, disputes []dispute) []standing {
	standings := make([]standing, len(brokers))
	for i := range standings {
		s := &standings[i]
		if slices.ContainsFunc(w.report.Findings, func(f Finding) bool { return slices.Contains(f.Wrong, brokers[i]) }) {
			s.worst = provenWrong
		}
		for k := range disputes {
			if level := disputes[k].suspicionOf(i); level != unsuspected {
				s.worst = max(s.worst, level)
				s.suspected++
			}
		}
		for j := range standings {
			if !slices.ContainsFunc(disputes, func(d dispute) bool { return !d.agree(i, j) }) {
				s.allies = append(s.allies, j)
			}
		}
	}
	return standings
}

// mostCredible returns the replica that is most likely right. It returns -1 if all are proven wrong, or if two that disagree are
// equally credible.
func mostCredible(standings []standing) int {
	best := 0
	for i := range standings {
		if standings[i].compare(&standings[best]) < 0 {
			best = i
		}
	}
	for i := range standings {
		if standings[i].compare(&standings[best]) == 0 && !slices.Contains(standings[best].allies, i) {
			return -1
		}
	}
	if standings[best].worst == provenWrong {
		return -1
	}
	return best
}
