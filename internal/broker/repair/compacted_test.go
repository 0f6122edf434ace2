package repair

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/replication"
)

// compactedReplica has an empty log that counts as compacted up to some offset.
type compactedReplica struct {
	Replica
	stored  *logstore.Log
	tier    Tier
	cleaner askedCleaner
}

func (r *compactedReplica) Stored() *logstore.Log  { return r.stored }
func (r *compactedReplica) Tier() Tier             { return r.tier }
func (r *compactedReplica) Compaction() Compaction { return &r.cleaner }

// askedCleaner records how far a repair has asked it to compact.
type askedCleaner struct {
	Compaction
	upTo int64
}

func (c *askedCleaner) CompactForRepair(upTo int64) bool {
	c.upTo = upTo
	return true
}

func replicaCompactedUpTo(t *testing.T, offset int64) *compactedReplica {
	dir, err := logdir.Open(memfs.New(), "data")
	require.NoError(t, err)
	store, err := logstore.New(logstore.Options{Dirs: []*logdir.Dir{dir}, Files: segment.NewCache(10), Config: config.Default,
		Logger: zap.NewNop(), Loops: &loop.Group{}, ClockTrusted: func(time.Time) bool { return true }})
	require.NoError(t, err)
	stored := store.Open(t.Context(), []logstore.Spec{{Name: model.TopicPartition{Topic: "t"}, TopicID: model.UUID{1}, ReplaceLost: true,
		Config: func() (*config.Topic, error) { return config.Default().Topic(nil) }}})[0]
	require.NoError(t, stored.Err())
	stored.SetCompactedOffset(offset)
	return &compactedReplica{stored: stored}
}

func TestHowFarASourceMustHaveCompacted(t *testing.T) {
	for name, c := range map[string]struct {
		holeFrom, want int64
		tier           Tier
		wait           compactionWait
	}{
		"the hole begins in the compacted part": {holeFrom: 199, want: 200},
		"the hole is in the dirty part":         {holeFrom: 200},
		"a tiered log has its own rule":         {tier: struct{ Tier }{}},
		"no source could compact":               {wait: compactionWait{over: true}},
	} {
		replica := replicaCompactedUpTo(t, 200)
		replica.tier = c.tier
		j := attempt{r: &Log{replica: replica}, hole: partition.Damage{From: c.holeFrom, To: 300}, wait: c.wait}
		require.Equal(t, c.want, j.neededCompaction(), name)
	}
}

func TestOnlyAFailureWithASourceThatIsBehindWaitsForCompaction(t *testing.T) {
	behind := attempt{want: replication.Range{SourceBehind: true}}
	require.True(t, behind.awaitsCompaction(errUnsafeCopy))
	require.False(t, behind.awaitsCompaction(nil), "another source had the records")
	require.False(t, new(attempt).awaitsCompaction(errUnsafeCopy))
}

func TestASourceSendsOnlyWhatItHadCompactedThroughoutTheRead(t *testing.T) {
	batches := []byte("batches")
	for name, c := range map[string]struct {
		needed, before, after int64
		want                  private.RangeResponse
		wantPassUpTo          int64
	}{
		"the repair needs no compaction": {want: private.RangeResponse{Batches: batches}},
		"it is far enough":               {needed: 200, before: 200, after: 200, want: private.RangeResponse{Batches: batches, Compacted: true}},
		"it got there during the read":   {needed: 200, before: 100, after: 200, want: private.RangeResponse{Compacting: true}, wantPassUpTo: 200},
		"it fell back during the read":   {needed: 200, before: 200, after: 100, want: private.RangeResponse{Compacting: true}, wantPassUpTo: 200},
	} {
		replica := replicaCompactedUpTo(t, c.after)
		res := private.RangeResponse{Batches: batches}
		(&Log{replica: replica}).confirmCompaction(&res, c.needed, c.before)
		require.Equal(t, c.want, res, name)
		require.Equal(t, c.wantPassUpTo, replica.cleaner.upTo, name)
	}
}

func TestWhenTheWaitForASourceEnds(t *testing.T) {
	for name, c := range map[string]struct {
		// The source is compacting during [from, to).
		from, to, ends time.Duration
	}{
		"it cannot compact":           {ends: 5 * time.Second},
		"it can after a moment":       {from: 3 * time.Second, to: time.Minute, ends: 64 * time.Second},
		"its pass never seems to end": {to: 2 * time.Hour, ends: time.Hour},
	} {
		began, waited := time.Now(), time.Duration(0)
		w := compactionWait{}.after(c.to > 0 && c.from == 0, began)
		for !w.over {
			waited += time.Second
			w = w.after(c.from <= waited && waited < c.to, began.Add(waited))
		}
		require.Equal(t, c.ends, waited, name)
		require.Equal(t, c.to > 0, w.isLong(), name)
	}
}
