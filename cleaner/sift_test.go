package cleaner

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/storage/keysummary"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// testProducer writes all transactions of these tests.
const testProducer = 7

type batchList = []record.Batch

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// buildBatch takes records such as "key=value". "key" alone is a tombstone, and "=value" has no key.
func buildBatch(o record.Options, records []string) record.Batch {
	b := record.NewBuilder(o)
	for _, r := range records {
		key, value, _ := strings.Cut(r, "=")
		b.Add(1, append([]byte(nil), key...), append([]byte(nil), value...))
	}
	return must(b.Finish())
}

func plainAt(base int64, records ...string) record.Batch {
	return buildBatch(record.Options{BaseOffset: base}, records)
}

func txnAt(base int64, records ...string) record.Batch {
	return buildBatch(record.Options{BaseOffset: base, Idempotent: true, Transactional: true, ProducerID: testProducer}, records)
}

// markerAt returns a marker. The cleaner takes the outcome of its transaction from the index.
func markerAt(offset int64) record.Batch {
	b := record.EndTxnMarker(testProducer, 0, 0, true, 1)
	binary.BigEndian.PutUint64(b, uint64(offset))
	return b
}

func emptied(b record.Batch) record.Batch { return record.AppendRemnant(nil, b, false) }

func withHorizon(horizon int64, b record.Batch) record.Batch {
	w := record.NewRewriter(maxBatchBytes)
	must(0, w.Scan(b, func(records []record.Outline) {
		for i := range records {
			w.Keep(&records[i])
		}
	}))
	return must(w.Finish(nil, record.RewriteOptions{SetDeleteHorizon: true, DeleteHorizon: horizon}))
}

// outline describes each batch by its base offset, its number of records, and what its header says.
func outline(batches []byte) string {
	var lines []string
	for b, err := range record.Split(batches) {
		line := fmt.Sprintf("%d:%d", must(b, err).BaseOffset(), b.Count())
		if b.IsControl() {
			line += " marker"
		} else if b.IsTransactional() {
			line += " txn"
		}
		if horizon, ok := b.DeleteHorizon(); ok && b.Count() > 0 {
			line += fmt.Sprint(" until ", horizon)
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, ", ")
}

// testRules are those of a pass over the offsets below 100, at time 1000. Its delete horizon is 1500, and the limits allow nothing.
func testRules() rules {
	cfg := &config.Topic{DeleteRetention: 500 * time.Millisecond}
	return rules{config: func() *config.Topic { return cfg }, decision: coord.Decision{NowMs: 1000},
		end: 100, uncleanable: 100, lastOffset: 999, newest: newOffsetMap(0, 100, 1<<16, 0.9, true)}
}

type ruleChanges = []func(*rules)

func allCompacted(c *rules) {
	c.decision.Limits = coord.Limits{TombstonesBelow: 999, MarkersBelow: 999}
}
func besideKafka(c *rules) { c.keepTransactional = true }
func inSurvey(c *rules)    { c.surveying = true }

func abortedFrom(first, marker int64) func(*rules) {
	return func(c *rules) {
		c.aborted = abortedTxns{testProducer: {{ProducerID: testProducer, FirstOffset: first, LastOffset: marker}}}
	}
}

func producerAt(lastOffset int64, epoch int16) func(*rules) {
	return func(c *rules) { c.producers = lastBatches{testProducer: {LastOffset: lastOffset, Epoch: epoch}} }
}

// sifted maps the batches and applies the rules to them.
func sifted(batches batchList, changes ...func(*rules)) *remains {
	c := testRules()
	for _, change := range changes {
		change(&c)
	}
	c.newest.base = c.from
	w := &sifter{rules: &c, worker: newWorker(), left: &remains{}}
	var keys []slot
	for _, b := range batches {
		must(c.appendKeys(&keys, w.worker, b))
	}
	c.newest.insertAll(keys)
	c.newest.listNewest(c.end)
	for _, b := range batches {
		must(0, w.batch(b))
	}
	return w.left
}

func TestWhatAPassLeavesOfABatch(t *testing.T) {
	expiredMarker := batchList{withHorizon(1000, markerAt(5))}
	for name, c := range map[string]struct {
		batches batchList
		changes ruleChanges
		want    string
	}{
		"a commit before an abort of the same producer": {
			batchList{txnAt(0, "a=1"), markerAt(1), txnAt(2, "a=2"), markerAt(3)},
			ruleChanges{abortedFrom(2, 3)}, "0:1, 1:1 marker until 1500, 3:1 marker until 1500"},
		"a batch that is known to be committed": {
			batchList{sifted(batchList{txnAt(1, "a=1")}).out}, ruleChanges{abortedFrom(0, 3)}, "1:1"},
		"aborted records in the clean part": {
			batchList{txnAt(0, "a=1")}, ruleChanges{abortedFrom(0, 3), func(c *rules) { c.from = 50 }}, ""},
		"a key that equals that of a marker": {
			batchList{plainAt(0, "\x00\x00\x00\x01=1"), markerAt(1)}, nil, "0:1, 1:1 marker until 1500"},
		"a tombstone is the last record": {
			batchList{plainAt(5, "a")}, ruleChanges{func(c *rules) { c.lastOffset = 5 }}, "5:1 until 1500"},
		"a tombstone beyond the end": {
			batchList{withHorizon(1000, plainAt(99, "a", "b"))}, ruleChanges{allCompacted}, "99:1 until 1000"},
		"the last batch":              {batchList{withHorizon(1000, plainAt(99, "a"))}, ruleChanges{allCompacted}, "99:0"},
		"the last batch is a marker":  {batchList{withHorizon(1000, markerAt(99))}, ruleChanges{allCompacted}, "99:0"},
		"an empty marker has no time": {batchList{emptied(markerAt(5))}, ruleChanges{allCompacted}, ""},
		"an empty marker waits":       {batchList{emptied(markerAt(5))}, nil, "5:0 marker"},
		"the only batch of a producer is a marker": {
			expiredMarker, ruleChanges{allCompacted, producerAt(model.NoOffset, 0)}, ""},
		"beside Kafka, its header stays": {
			expiredMarker, ruleChanges{allCompacted, besideKafka, producerAt(model.NoOffset, 0)}, "5:0 marker"},
		"beside Kafka, a marker of an earlier epoch": {
			expiredMarker, ruleChanges{allCompacted, besideKafka, producerAt(model.NoOffset, 1)}, ""},
		"beside Kafka, a marker of a producer with data": {
			expiredMarker, ruleChanges{allCompacted, besideKafka, producerAt(4, 0)}, ""},
		"an expired producer at offset 0": {batchList{txnAt(0, "a=1"), plainAt(1, "a=2")}, nil, "1:1"},
	} {
		require.Equal(t, c.want, outline(sifted(c.batches, c.changes...).out), name)
	}
}

func TestIndexEntryStaysExactlyWithItsMarker(t *testing.T) {
	aborted := abortedFrom(2, 3)
	want := []segment.Aborted{{ProducerID: testProducer, FirstOffset: 2, LastOffset: 3}}
	require.Equal(t, want, sifted(batchList{markerAt(1), markerAt(3)}, aborted).aborted)
	require.Empty(t, sifted(batchList{emptied(markerAt(3))}, aborted).aborted)
	require.Empty(t, sifted(batchList{markerAt(0)}).aborted)
}

func TestFirstTransactionalBitThatStaysIsNoted(t *testing.T) {
	batches := batchList{plainAt(0, "a=1"), txnAt(1, "b=1"), txnAt(2, "b=2"), txnAt(3, "c=1")}
	require.False(t, sifted(batches).transactional)
	require.False(t, sifted(batchList{markerAt(0)}, besideKafka).transactional, "a marker needs no marker")
	left := sifted(batches, besideKafka)
	require.True(t, left.transactional)
	require.EqualValues(t, 2, left.firstTransactional)
}

func TestRemainsDescribeOnlyWhatIsClean(t *testing.T) {
	first := plainAt(5, "a=1")
	batches := batchList{first, plainAt(6, "b=1"), plainAt(98, "=keyless", "b=2", "c=1"), plainAt(101, "d=1")}
	left := sifted(batches, func(c *rules) { c.lastOffset = 98 })
	require.Equal(t, len(first), left.sameBytes)
	require.Equal(t, keysummary.Block{From: 5, To: 101}, left.block)
	require.Equal(t, []keysummary.Fingerprint{keysummary.Of([]byte("a")), keysummary.Of([]byte("b"))}, left.fingerprints)
	require.Empty(t, left.notes.retained.tombstoneSpans)
}

func TestRetainedRecordsAreCountedWithTheirOwnHorizons(t *testing.T) {
	batches := batchList{withHorizon(1200, plainAt(0, "a")), emptied(markerAt(1)), markerAt(2)}
	left := sifted(batches).notes.retained
	require.Equal(t, Backlog{Tombstones: 1, Markers: 1, Bytes: int64(len(batches[0]) + len(batches[1])), End: 2, SinceMs: 1000, NextMs: 1500},
		left.Backlog(coord.Limits{}, 1200))
	require.EqualValues(t, 1, sifted(batches, inSurvey).notes.retained.Markers, "a survey does not count a marker that is already removed")
}

func TestMappingPredictsNewHeaders(t *testing.T) {
	c := testRules()
	c.from = 10
	predicts := func(b record.Batch) bool { return must(c.appendKeys(new([]slot), newWorker(), b)) }
	for _, b := range (batchList{plainAt(10, "a", "b=1"), txnAt(10, "a=1"), markerAt(10)}) {
		require.True(t, predicts(b), outline(b))
	}
	for _, b := range (batchList{plainAt(9, "a"), plainAt(100, "a"), plainAt(10, "a=1"), withHorizon(5, plainAt(10, "a")),
		withHorizon(5, markerAt(10)), emptied(markerAt(10))}) {
		require.False(t, predicts(b), outline(b))
	}
	besideKafka(&c)
	require.False(t, predicts(txnAt(10, "a=1")))
}

func TestFilterObeysOnlyTheLimitsAndMeasuresWhatItAppends(t *testing.T) {
	cases := []struct {
		batch record.Batch
		want  string
	}{
		{plainAt(0, "a"), ""},
		{markerAt(1), ""},
		{plainAt(2, "b=1", "b=2"), "2:1"},
		{txnAt(4, "c=1"), "4:1"},
		{plainAt(5, "d"), "5:1"},
		{markerAt(6), "6:1 marker"},
		{txnAt(7, "e=1"), "7:1 txn"},
	}
	f := NewFilter(FilterOptions{Config: &config.Topic{}, End: 7, Keys: 7, MapBytes: 1 << 16, LoadFactor: 0.9,
		Limits: coord.Limits{TombstonesBelow: 5, MarkersBelow: 5}, LastBatchEnd: 8})
	for _, c := range cases {
		must(f.Map(c.batch))
	}
	require.EqualValues(t, 7, f.EndMap())
	var kept []int64
	for _, c := range cases {
		out := must(f.Append(nil, c.batch))
		require.Equal(t, c.want, outline(out))
		for _, tell := range []func(Kept){nil, func(k Kept) { kept = append(kept, k.Offset) }} {
			bytes, changed, err := f.Measure(c.batch, tell)
			require.NoError(t, err)
			require.EqualValues(t, len(out), bytes, c.want)
			require.Equal(t, !slices.Equal(out, c.batch), changed, c.want)
		}
	}
	require.Equal(t, []int64{5, 6}, kept)
}

func TestFilterEndsAtTheFirstKeyThatDoesNotFit(t *testing.T) { // cleaner.C4
	f := NewFilter(FilterOptions{End: 100, Keys: 100, MapBytes: 240, LoadFactor: 0.9})
	offset := int64(0)
	for must(f.Map(plainAt(offset, fmt.Sprint(offset, "=v")))) {
		offset++
	}
	require.Equal(t, offset, f.EndMap())
}
