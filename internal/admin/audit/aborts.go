package audit

import "slices"

// maxNotes bounds the notes on one partition. One replica that was copied late causes one for each aborted transaction.
const maxNotes = 10

// abort is what one replica knows about one ABORT marker. Both offsets are -1 if it knows none.
type abort struct {
	// first is where the aborted transaction begins, and commit is the last COMMIT marker of the same producer before the ABORT.
	first, commit int64
}

// row stores the abort in a table, whose rows are absent while next is 0.
func (a abort) row(producer, marker int64) row {
	return row{id{uint64(producer), uint64(marker)}, newest{a.commit + 2, uint64(a.first + 1)}}
}

func abortOf(n newest) abort {
	return abort{first: int64(n.value) - 1, commit: max(n.next-2, -1)}
}

// compareAborts finds aborted transactions that reach back over a committed one. A replica that missed a COMMIT marker starts the
// producer's next, aborted transaction where the committed one started.
//
// But healthy replicas differ in the same way: one that was copied after the cleaner had removed the first aborted records starts
// the transaction later. So only a COMMIT marker in between makes a finding. Without one the newest values agree in either
// history, and the difference is only noted.
func (w *work) compareAborts() error {
	tables := make([]*table, len(w.surveys))
	for i, s := range w.surveys {
		tables[i] = &s.aborts
	}
	aborts, findings := make([]abort, len(tables)), 0
	return merge(tables, func(marker id, states []newest) {
		for i, s := range states {
			aborts[i] = abortOf(s)
		}
		if wrong := spanningACommit(aborts); len(wrong) > 0 && findings < maxSuspects {
			findings++
			w.report.Findings = append(w.report.Findings, w.abortFinding(marker, aborts, wrong))
		} else if early := earliestMinority(aborts); len(early) > 0 && len(w.report.Notes) < maxNotes {
			note := w.abortFinding(marker, aborts, early)
			note.Kind, note.Doubt = AbortBeginsEarlier, "the others were copied after a part of the aborted data had been removed"
			w.report.Notes = append(w.report.Notes, note)
		}
	})
}

func (w *work) abortFinding(marker id, aborts []abort, wrong []int) Finding {
	f := Finding{Kind: CommittedIsAborted, Producer: int64(marker.hi), Blame: Blame{Why: missedCommit}}
	for i, r := range w.readings {
		s := Standing{Broker: r.replica.Broker, Offset: aborts[i].first, Has: Beginning}
		if s.Offset < 0 {
			s.Has = Nothing
		}
		f.Replicas = append(f.Replicas, s)
		if slices.Contains(wrong, i) {
			f.Wrong = append(f.Wrong, s.Broker)
		}
	}
	return f
}

// spanningACommit returns the replicas whose aborted transaction contains a COMMIT marker that another replica has.
func spanningACommit(aborts []abort) (wrong []int) {
	for i, a := range aborts {
		if a.first >= 0 && slices.ContainsFunc(aborts, func(other abort) bool { return other.commit > a.first }) {
			wrong = append(wrong, i)
		}
	}
	return wrong
}

// earliestMinority returns the replicas that start the aborted transaction first, unless most of those that know it do.
func earliestMinority(aborts []abort) (early []int) {
	least, known := int64(-1), 0
	for _, a := range aborts {
		if a.first >= 0 {
			known++
			if least < 0 || a.first < least {
				least = a.first
			}
		}
	}
	for i, a := range aborts {
		if a.first == least && least >= 0 {
			early = append(early, i)
		}
	}
	if 2*len(early) > known {
		return nil
	}
	return early
}
