package undo

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/protocol/record"
)

// planOf takes a partition as one word for each offset. A record is KEY=VALUE, with no value for a tombstone and ! for an erasure. It is
// dated before the period, or within it if * follows, or after it if + follows. _ is a gap, m a marker, and ^ lies below the log start.
// The result has the writes in the same form.
func planOf(t *testing.T, log string, kept guarantees, ifUnknown IfUnknown) (writes []string, report Report) {
	r := &Request{Topic: &keys.Topic{Name: "t"}, Since: time.UnixMilli(10), Until: time.UnixMilli(20), IfUnknown: ifUnknown}
	h, words := r.newHistory(), strings.Fields(log)
	h.rows.Memory = 1000
	defer h.rows.Close()
	for offset, word := range words {
		key, value, isRecord := strings.Cut(strings.TrimRight(word, "*+"), "=")
		if word == "m" {
			h.log(0).cover(int64(offset), int64(offset)+1)
		}
		if !isRecord {
			continue
		}
		write := keys.Write{Key: []byte(key)}
		if value == "!" {
			write.Headers = []record.KeyValue{{Key: []byte("kbroker.erased")}}
		} else if value != "" {
			write.Value = []byte(value)
		}
		b := record.NewBuilder(record.Options{BaseOffset: int64(offset)})
		b.Add(9+map[byte]int64{'*': 1, '+': 11}[word[len(word)-1]], write.Key, write.Value, write.Headers...)
		batch, err := b.Finish()
		require.NoError(t, err)
		for rec, err := range batch.Records(record.NewDecoder(1 << 10)) {
			require.NoError(t, err)
			require.NoError(t, h.add(0, &rec))
		}
	}
	h.log(0).finish(keys.Span{Start: int64(strings.Count(log, "^")), End: int64(len(words))})
	p, err := r.decide(t.Context(), h, kept)
	require.NoError(t, err)
	defer p.Close()
	require.NoError(t, p.eachWrite(t.Context(), func(_ int32, key, content []byte) error {
		writes = append(writes, fmt.Sprintf("%s=%s", key, keys.WriteOf(key, content).Value))
		return nil
	}))
	return writes, p.Report
}

func TestPlans(t *testing.T) {
	fresh, old := guarantees{tombstonesStay: true}, guarantees{}
	lag := guarantees{tombstonesStay: true, lagCovers: true}
	for name, c := range map[string]struct {
		log           string
		kept          guarantees
		writes, doubt string
	}{
		"the last earlier value":        {"a=1 a=2 b=1 c= m a=x* a=y* b=* c=x* d=x*", old, "a=2 b=1 c= d=", ""},
		"written again":                 {"a=1 a=x* b=x* a=2+ b=+", old, "", ""},
		"as before":                     {"a=1 a=x* a=1* b=x* b=*", old, "", ""},
		"erased in the period":          {"a=1 b=1 a=!* b=* b=!+", old, "", ""},
		"written after an erasure":      {"a=1 a=x* a=!* a=y*", old, "a=", ""},
		"an earlier value before a gap": {"a=1 _ b=1 a=x*", old, "a=1", ""},
		"the same in a tier":            {"a=1 _ b=1 a=x*", guarantees{tiered: true}, "", "compaction may have"},
		"a tier with a lag":             {"a=1 _ b=1 a=x*", guarantees{tiered: true, lagCovers: true}, "a=1", ""},
		"compacted":                     {"_ b=1 a=x*", fresh, "", "compaction may have removed the earlier value of 1 key in t-0"},
		"a compacted deletion":          {"_ b=1 a=*", fresh, "", "compaction may have"},
		"a lag that was raised":         {"_ b=1 a=x* b=x*", lag, "b=1", "unless min.compaction.lag.ms was raised"},
		"a lag that has held":           {"_ b=1 b=2 a=x*", lag, "a=", ""},
		"a lag that has not held":       {"_ b=1 b=2 a=x* _ c=1+", lag, "", "compaction may have"},
		"a vanished deletion":           {"_ b=1 _ c=1+", old, "", "cannot be found"},
		"a vanished end":                {"b=1 _", old, "", "cannot be found"},
		"gaps far from the period":      {"_ b=1 b=x* c=1+ _ d=1+", old, "b=1", ""},
		"retention":                     {"^ b=1 b=2 a=x*", guarantees{lagCovers: true, hasRetention: true}, "", "retention may have"},
		"an expired period":             {"^ b=1+", guarantees{tombstonesStay: true, hasRetention: true}, "", "cannot be found"},
		"an old timestamp between":      {"a=1 a=x* a=y a=z*", old, "", "out of order"},
		"a later timestamp before":      {"a=1 a=2+ a=x*", old, "", "out of order"},
		"a wrong timestamp long ago":    {"a=1+ a=2 a=x*", old, "a=2", ""},
	} {
		t.Run(name, func(t *testing.T) {
			writes, report := planOf(t, c.log, c.kept, Fail)
			require.Equal(t, c.writes, strings.Join(writes, " "))
			require.Equal(t, c.doubt == "", len(report.Doubts) == 0, report.Doubts)
			require.Contains(t, strings.Join(report.Doubts, "\n"), c.doubt)
		})
	}
}

func TestOnlyKeysWithoutAnEarlierRecordAreTakenForNew(t *testing.T) {
	writes, report := planOf(t, "_ b=1 c=1 a=x* b=x* c=x* c=y c=z*", guarantees{}, Delete)
	require.Equal(t, []string{"a=", "b=1"}, writes)
	require.Equal(t, []int{1, 1}, []int{report.Unknown, report.OutOfOrder})
}

// undo.U1, U2, U3: a pass may have got anywhere, and the lag may have been raised afterwards.
func TestACompactedLogGivesTheSamePlanOrADoubt(t *testing.T) {
	random, proven := rand.New(rand.NewPCG(1, 2)), 0
	for range 3000 {
		var words []string
		for _, suffix := range []string{"", "*", "+"} {
			for range random.IntN(7) {
				words = append(words, fmt.Sprintf("%c=%s%s", 'a'+random.IntN(5), []string{"", "1", "2", "3"}[random.IntN(4)], suffix))
			}
		}
		whole := strings.Join(words, " ")
		want, report := planOf(t, whole, guarantees{}, Fail)
		require.Empty(t, report.Doubts, whole)
		again, _ := planOf(t, whole+" "+strings.Join(append(slices.Clone(want), "z="), "+ ")+"+", guarantees{}, Fail)
		require.Empty(t, again, whole)

		kept, end := guarantees{lagCovers: random.IntN(2) == 0, tombstonesStay: random.IntN(2) == 0}, random.IntN(len(words)+1)
		for i, word := range words[:end] {
			replaced := slices.ContainsFunc(words[i+1:end], func(later string) bool { return later[0] == word[0] })
			if replaced || (!kept.tombstonesStay && strings.HasSuffix(strings.TrimRight(word, "*+"), "=")) {
				words[i] = "_"
			}
		}
		got, report := planOf(t, strings.Join(words, " "), kept, Keep)
		require.Subset(t, want, got, "%s\n%s", whole, words)
		if len(report.Doubts) == 0 {
			require.Equal(t, want, got, "%s\n%s", whole, words)
			proven += min(len(got), slices.Index(words, "_")+1, 1)
		}
	}
	require.Greater(t, proven, 100, "plans with writes in spite of gaps")
}
