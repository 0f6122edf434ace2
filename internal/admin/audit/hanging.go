package audit

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// longestTransaction is Kafka's default of transaction.max.timeout.ms: no transaction is open for longer, unless the cluster allows
// it.
const longestTransaction = 15 * time.Minute

// findHangingTxn finds a transaction that is open on all replicas but unknown to every coordinator. That happens when all
// were copied from a replica that had missed the marker. The replicas agree, but read_committed consumers are stuck.
// Without the right to list transactions it reports nothing.
func (w *work) findHangingTxn(ctx context.Context) {
	var stable []Standing
	for _, r := range w.readings {
		if r.bounds.LastStable >= r.bounds.HighWatermark {
			return
		}
		stable = append(stable, Standing{r.replica.Broker, r.bounds.LastStable, Stable})
	}
	// A transaction that is open both before and after the coordinators were asked was not simply about to end.
	before, ok := w.openAt(ctx, stable[0].Offset)
	if !ok || time.Since(time.UnixMilli(before.LastTimestamp)) < longestTransaction {
		return
	}
	known, err := kadm.NewClient(w.Client).ListTransactions(ctx, []int64{before.ProducerID}, nil)
	if err != nil || slices.ContainsFunc(known.Sorted(), inProgress) {
		return
	}
	if after, ok := w.openAt(ctx, stable[0].Offset); ok && after.ProducerID == before.ProducerID {
		w.report.Findings = append(w.report.Findings,
			Finding{Kind: StableOffsetIsStuck, Producer: before.ProducerID, Replicas: stable, Blame: Blame{Wrong: []int32{}, Why: hangsOnAll}})
	}
}

// inProgress reports whether the transaction's markers are still to be written.
func inProgress(t kadm.ListedTransaction) bool {
	return slices.Contains([]string{"Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"}, t.State)
}

// openAt asks the leader for the producer whose transaction began at an offset and is open.
func (w *work) openAt(ctx context.Context, offset int64) (found kadm.DescribedProducer, ok bool) {
	asked := kadm.TopicsSet{}
	asked.Add(w.p.Topic, w.p.ID)
	all, err := kadm.NewClient(w.Client).DescribeProducers(ctx, asked)
	if err != nil {
		return found, false
	}
	all.EachProducer(func(p kadm.DescribedProducer) {
		if p.CurrentTxnStartOffset == offset {
			found, ok = p, true
		}
	})
	return found, ok
}
