package audit

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/record"
)

var histories = flag.Uint64("histories", 1000, "how many random histories TestAuditIsSound tries")

// modelBroker answers for one replica of a history, without a network.
type modelBroker struct {
	log     *fakeLog
	kbroker bool
}

func (b modelBroker) RetriableRequest(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	fetch, ok := req.(*kmsg.FetchRequest)
	if !ok {
		resp := &kmsg.ApiVersionsResponse{}
		if b.kbroker {
			resp.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{{Name: "kbroker.version"}}
		}
		return resp, nil
	}
	p := b.log.answer(fetch.Topics[0].Partitions[0].FetchOffset, fetch.IsolationLevel)
	topic := kmsg.FetchResponseTopic{Partitions: []kmsg.FetchResponseTopicPartition{p}}
	return &kmsg.FetchResponse{Version: firstFollowerFetch, Topics: []kmsg.FetchResponseTopic{topic}}, nil
}

func (o op) batch(t *testing.T) (b record.Batch) {
	if o.end != NoMarker {
		b = record.EndTxnMarker(o.producer, 0, 0, o.end == Commit, 1)
		b.SetBaseOffset(o.offset)
	} else {
		options := record.Options{BaseOffset: o.offset, ProducerID: -1, Transactional: o.transactional()}
		if o.producer > 0 || o.idempotent {
			options.Idempotent, options.ProducerID = true, o.producer
		}
		text := o.key
		if !o.deleted {
			text += fmt.Sprint("=", o.offset)
		}
		b = batchOf(t, options, text)
	}
	if o.emptied {
		return record.AppendRemnant(nil, b, false)
	}
	return b
}

func (h *history) auditor(t *testing.T) (*Auditor, Partition) {
	p := Partition{Topic: fakeTopic, Compacted: true}
	var brokers []modelBroker
	for i, r := range h.replicas {
		l := &fakeLog{aborted: r.aborted, end: r.end(), stable: r.stable()}
		for _, o := range r.ops {
			l.batches = append(l.batches, o.batch(t))
		}
		p.Replicas, brokers = append(p.Replicas, int32(i)), append(brokers, modelBroker{l, h.mixed})
	}
	return &Auditor{stuckAfter: time.Nanosecond, connect: func(id int32) connection { return brokers[id] }}, p
}

// The audit is tested against histories whose truth is known. Leaders may be wrong and pass that on, so a majority can be wrong.
func TestAuditIsSound(t *testing.T) {
	count := map[string]int{}
	for seed := range *histories {
		h := newHistory(seed)
		if !slices.ContainsFunc(h.replicas, func(r *modelReplica) bool { return len(r.open) == 0 }) {
			count["all stuck"]++ // only the coordinators can tell, see TestTransactionThatHangsEverywhere
			continue
		}
		a, p := h.auditor(t)
		rep, err := a.Audit(t.Context(), p)
		require.NoError(t, err)
		require.Empty(t, rep.Unread, "seed %d\n%v", seed, h)
		if fault := h.faultOf(rep, count); fault != "" {
			t.Fatalf("seed %d: %s\n%+v\n%v", seed, fault, rep, h)
		}
		if len(rep.Findings) > 0 {
			h.requireNothingLost(t, a, p, count)
		}
	}
	for _, what := range slices.Sorted(maps.Keys(count)) {
		t.Logf("%7d %s", count[what], what)
	}
	for _, what := range []string{"healthy", "proven blames", "probable blames of a right replica", "true values that were saved"} {
		require.Positive(t, count[what], "no history has %s, so the test shows nothing about that", what)
	}
	require.Less(t, count["borne out, source is wrong"], count["borne out, source is right"]/10)
}

// faultOf returns what is false in a report, and counts its verdicts.
func (h *history) faultOf(rep *Report, count map[string]int) string {
	isRight := func(broker int32) bool { return h.isRight(h.replicas[broker]) }
	healthy := !slices.ContainsFunc(h.replicas, func(r *modelReplica) bool { return !h.isRight(r) })
	differ := slices.ContainsFunc(h.replicas, func(r *modelReplica) bool {
		return len(r.open) > 0 || !maps.Equal(r.values(), h.replicas[0].values())
	})
	switch {
	case healthy && len(rep.Findings) > 0:
		return "a healthy partition has a finding"
	case differ && len(rep.Findings) == 0:
		return "replicas differ without a finding"
	case healthy:
		count["healthy"]++
	}
	for _, f := range rep.Findings {
		switch accusesRight := slices.ContainsFunc(f.Wrong, isRight); {
		case f.Doubt == "" && accusesRight:
			return "a right replica is said to be wrong"
		case f.Doubt == "":
			count["proven blames"]++
		case accusesRight:
			count["probable blames of a right replica"]++
		default:
			count["probable blames of wrong replicas"]++
		}
	}
	if len(rep.Likeliest) > 0 && slices.ContainsFunc(h.replicas, h.isRight) {
		kind := map[bool]string{true: "borne out", false: "only likely"}[rep.BorneOut]
		count[kind+", source is "+map[bool]string{true: "right", false: "wrong"}[isRight(rep.Likeliest[0])]]++
	}
	return ""
}

// requireNothingLost checks a repair from every replica that an operator could choose. Each value of a discarded replica is
// on the source, or is saved.
func (h *history) requireNothingLost(t *testing.T, a *Auditor, p Partition, count map[string]int) {
	truth := h.truth.values()
	for source, from := range h.replicas {
		for broker, discarded := range h.replicas {
			if broker == source || len(from.open) > 0 {
				continue
			}
			want, kept := discarded.values(), from.values()
			maps.DeleteFunc(want, func(key string, offset int64) bool {
				other, has := kept[key]
				return has && other == offset
			})
			saved := map[string]int64{}
			require.NoError(t, a.Surplus(t.Context(), p, int32(broker), int32(source), func(r *kgo.Record) error {
				require.Equal(t, fmt.Sprint(r.Offset), string(r.Value))
				saved[string(r.Key)] = r.Offset
				if offset, alive := truth[string(r.Key)]; alive && offset == r.Offset {
					count["true values that were saved"]++
				}
				return nil
			}))
			require.Equal(t, want, saved, "broker %d, from broker %d\n%v", broker, source, h)
		}
	}
}
