package txncoord

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/coordinator"
)

// Describe answers for one id of a DescribeTransactions request.
func (c *Coordinator) Describe(ctx context.Context, id string) kmsg.DescribeTransactionsResponseTransactionState {
	out := kmsg.NewDescribeTransactionsResponseTransactionState()
	out.TransactionalID, out.ProducerID, out.ProducerEpoch = id, 0, 0
	if id == "" {
		out.ErrorCode = kerr.InvalidRequest.Code
		return out
	}
	t, err := coordinator.Write(ctx, c.rt, c.PartitionFor(id), func(s *Shard, _ time.Time) (coordinator.Result, *txn, error) {
		if e := s.ids[id]; e != nil {
			return coordinator.Result{}, e.txn, nil
		}
		return coordinator.Result{}, nil, kerr.TransactionalIDNotFound
	})
	if err != nil && !errors.Is(err, kerr.RequestTimedOut) { // while the log is stalled, uncommitted state is better than none
		out.ErrorCode = coordinator.ErrorOf(err).Code
		return out
	}
	out.State, out.TimeoutMillis, out.StartTimestamp = t.state.String(), t.timeoutMs, t.startedMs
	out.ProducerID, out.ProducerEpoch = t.producer.ID, t.producer.Epoch
	for _, tp := range t.partitions {
		if n := len(out.Topics); n == 0 || out.Topics[n-1].Topic != tp.Topic {
			nt := kmsg.NewDescribeTransactionsResponseTransactionStateTopic()
			nt.Topic = tp.Topic
			out.Topics = append(out.Topics, nt)
		}
		last := &out.Topics[len(out.Topics)-1]
		last.Partitions = append(last.Partitions, tp.Partition)
	}
	return out
}

// filter is what a ListTransactions request asks for.
type filter struct {
	states  []State
	ids     []int64       // sorted
	longer  time.Duration // negative for any
	pattern *regexp.Regexp
}

func (f *filter) matches(e *entry, now time.Time) bool {
	_, named := slices.BinarySearch(f.ids, e.producer.ID)
	switch {
	case len(f.states) > 0 && !slices.Contains(f.states, e.state), len(f.ids) > 0 && !named:
		return false
	case f.longer >= 0 && now.Sub(time.UnixMilli(e.startedMs)) <= f.longer:
		return false
	}
	return f.pattern == nil || f.pattern.MatchString(e.id)
}

// ListTransactions handles ListTransactions 0-2 for the ids that this broker coordinates. It fails while a partition is not
// loaded, because the list would be incomplete.
func (c *Coordinator) ListTransactions(ctx context.Context, q *kmsg.ListTransactionsRequest) *kmsg.ListTransactionsResponse {
	resp := kmsg.NewPtrListTransactionsResponse()
	resp.Version = q.Version
	f := filter{ids: lists.Sorted(q.ProducerIDFilters), longer: -1}
	for _, name := range q.StateFilters {
		if st, ok := stateNamed(name); !ok {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, name)
		} else if !slices.Contains(f.states, st) {
			f.states = append(f.states, st)
		}
	}
	if len(q.StateFilters) > 0 && len(f.states) == 0 {
		return resp
	}
	if q.Version >= 1 && q.DurationFilterMillis >= 0 {
		f.longer = time.Duration(q.DurationFilterMillis) * time.Millisecond
	}
	if p := q.TransactionalIDPattern; p != nil && *p != "" {
		if f.pattern = compilePattern(*p); f.pattern == nil {
			resp.ErrorCode = kerr.InvalidRegularExpression.Code
			return resp
		}
	}
	list := func(s *Shard, now time.Time) []kmsg.ListTransactionsResponseTransactionState { return s.list(now, &f) }
	found, err := coordinator.PeekAll(ctx, c.rt, list)
	if err != nil {
		resp.ErrorCode = coordinator.ErrorOf(err).Code
		return resp
	}
	resp.TransactionStates = slices.Concat(found...)
	return resp
}

// compilePattern returns the expression that matches whole ids, or nil if the pattern is invalid or too large.
func compilePattern(pattern string) *regexp.Regexp {
	pattern = "^(?:" + pattern + ")$"
	if parsed, err := syntax.Parse(pattern, syntax.Perl); err != nil || coordinator.IsRegexTooLarge(parsed) {
		return nil
	}
	compiled, _ := regexp.Compile(pattern) // the result is nil after an error
	return compiled
}

func (s *Shard) list(now time.Time, f *filter) []kmsg.ListTransactionsResponseTransactionState {
	var out []kmsg.ListTransactionsResponseTransactionState
	for _, e := range s.ids {
		if !f.matches(e, now) {
			continue
		}
		st := kmsg.NewListTransactionsResponseTransactionState()
		st.TransactionalID, st.ProducerID, st.TransactionState = e.id, e.producer.ID, e.state.String()
		out = append(out, st)
	}
	lists.SortFunc(out, func(a, b kmsg.ListTransactionsResponseTransactionState) int {
		return cmp.Or(strings.Compare(a.TransactionalID, b.TransactionalID), cmp.Compare(a.ProducerID, b.ProducerID))
	})
	return out
}
