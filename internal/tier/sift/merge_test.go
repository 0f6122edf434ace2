package sift

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

func inMergeLab(t *testing.T, test func(*lab)) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.config.CleanupCompact, l.config.CleanupDelete, l.config.Retention = false, true, -1
		test(l)
	})
}

func (l *lab) mergeOptions() MergeOptions {
	return MergeOptions{Config: &l.config, Below: l.stored.End, Now: time.Now(), Throttle: l.options().Throttle}
}

// merge returns the bytes that it has written.
func (l *lab) merge() (written int64) {
	for NeedsMerge(l.Current(), l.mergeOptions()) {
		result, err := Merge(l.Context(), l, l.Current(), l.mergeOptions())
		require.NoError(l, err)
		written, l.stored.Doomed = written+result.BytesWritten, nil
	}
	return written
}

func (l *lab) ends() (ends []int64) {
	for _, o := range l.stored.Objects {
		ends = append(ends, o.End)
	}
	return ends
}

func TestMergesKeepFewObjectsAndWriteLittle(t *testing.T) {
	long.Test(t)
	inMergeLab(t, func(l *lab) {
		const uploads = 6000 // three weeks
		var written int64
		most := 0
		for range uploads {
			time.Sleep(5 * time.Minute)
			l.write("k=v")
			written += l.merge()
			most = max(most, len(l.stored.Objects))
		}
		rewrites, puts := float64(written)/float64(l.stored.DataBytes()), float64(l.store.Counts().Puts)/uploads
		t.Logf("at most %d objects; %.1f rewrites of a byte; %.2f PUTs for an upload", most, rewrites, puts)
		require.Less(l, most, 25)
		require.Less(l, rewrites, math.Log2(uploads)/2)
		require.Less(l, puts, 2.3)
		require.Len(l, l.committed(), uploads)
	})
}

func TestMergeChangesNoBatchAndNoOutcome(t *testing.T) {
	for seed := range uint64(20) {
		inMergeLab(t, func(l *lab) {
			rng := rand.New(rand.NewPCG(seed, 0))
			for i := range 200 {
				producer := rng.Int64N(4)
				if l.put(producer, fmt.Sprint(i, "=v"), "tombstone"); producer > 0 && rng.IntN(4) == 0 {
					l.endTransaction(producer, rng.IntN(2) == 0)
				}
			}
			want := slices.Clone(l.log)
			for len(l.log) > 0 {
				if l.upload(1 + rng.IntN(5)); l.merge() > 0 {
					l.check()
				}
			}
			var got []record.Batch
			l.each(func(b record.Batch, _ *object.Footer) { got = append(got, slices.Clone(b)) })
			require.Equal(l, want, got)
			require.Less(l, len(l.stored.Objects), 15)
			require.Empty(l, l.pending)
		})
	}
}

func TestMergeFollowsAMarkerThatAnElectionHasMoved(t *testing.T) {
	inMergeLab(t, func(l *lab) {
		l.put(1, "aborted=1")
		l.aborted = []object.Aborted{{ProducerID: 1, LastOffset: 100}}
		l.upload(1)
		l.aborted = nil
		l.endTransaction(1, false)
		for range 7 {
			l.put(1, "committed=1")
			l.endTransaction(1, true)
			l.upload(math.MaxInt)
		}
		require.Positive(l, l.merge())
		require.Len(l, l.committed(), 7)
	})
}

func TestMergeKeepsItsBounds(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*lab)
		ends   []int64
	}{
		"none":            {func(*lab) {}, []int64{20}},
		"retention.ms":    {func(l *lab) { l.config.Retention = time.Hour }, []int64{6, 12, 18, 19, 20}},
		"retention.bytes": {func(l *lab) { l.config.RetentionBytes = 90 * l.stored.Objects[0].DataBytes }, []int64{9, 18, 19, 20}},
		"compacted part":  {func(l *lab) { l.stored.Compaction = l.stored.Compaction.Sifted(5, l.options().Delays, time.Now()) }, []int64{5, 20}},
		"a hole":          {func(l *lab) { l.stored.Objects[5].Flags = manifest.GivenUp }, []int64{5, 6, 20}},
		"about to expire": {func(l *lab) {
			l.config.Retention = 10 * time.Hour
			time.Sleep(9*time.Hour - 18*time.Minute)
		}, []int64{1, 2, 20}},
	} {
		inMergeLab(t, func(l *lab) {
			for range 20 {
				l.write("k=v")
				time.Sleep(time.Minute)
			}
			c.change(l)
			onDisk := l.mergeOptions()
			onDisk.Below = 3
			require.False(l, NeedsMerge(l.Current(), onDisk), name)
			l.merge()
			require.Equal(l, c.ends, l.ends(), name)
		})
	}
}

func TestMergeGoesAroundADamagedObject(t *testing.T) {
	inMergeLab(t, func(l *lab) {
		for range 20 {
			l.write("k=v")
		}
		damaged := l.stored.Objects[5].ID
		l.store.Damage(damaged.Key(l.ID()), 30)
		_, err := Merge(l.Context(), l, l.Current(), l.mergeOptions())
		require.ErrorIs(l, err, object.ErrDamaged)
		require.Equal(l, []manifest.ID{damaged}, l.damaged)
		require.Equal(l, []int64{5, 6, 20}, l.ends())
		require.Zero(l, l.merge())
	})
}

// An object that was uploaded again after a loss may disagree with its neighbors about the ends of a transaction.
func TestMergedFootersListEachMarkerOnce(t *testing.T) {
	txn := func(first, last int64) object.Aborted {
		return object.Aborted{ProducerID: 1, FirstOffset: first, LastOffset: last}
	}
	for name, c := range map[string]struct{ before, next, want []object.Aborted }{
		"the next marker ends it":   {[]object.Aborted{txn(0, 12)}, []object.Aborted{txn(11, 12)}, []object.Aborted{txn(0, 12)}},
		"its beginning is lost":     {[]object.Aborted{txn(5, 12)}, []object.Aborted{txn(0, 12)}, []object.Aborted{txn(5, 12)}},
		"it has an earlier end too": {[]object.Aborted{txn(0, 4)}, []object.Aborted{txn(0, 12)}, []object.Aborted{txn(0, 4), txn(5, 12)}},
		"another one follows":       {[]object.Aborted{txn(0, 11)}, []object.Aborted{txn(0, 11), txn(13, 14)}, []object.Aborted{txn(0, 11), txn(13, 14)}},
	} {
		require.Equal(t, c.want, joinAborted(c.before, &object.Footer{ID: manifest.ID{Base: 10}, Aborted: c.next}), name)
	}
}
