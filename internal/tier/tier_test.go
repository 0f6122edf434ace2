package tier

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/repair"
	"github.com/kbroker/kbroker/protocol/record"
)

// segmentBytes is the size of a segment of rig.write.
const segmentBytes = 144

func TestSteadyTrafficNeedsTwoWritesForASegmentAndIdlenessNone(t *testing.T) {
	const segments = 50
	run(t, "retention.ms=3000000 local.retention.ms=1000000", func(r *rig) {
		r.m.o.Paging = manifest.DefaultPaging
		r.elect(Leadership{})
		for range segments {
			r.write(1)
			time.Sleep(7 * time.Minute)
		}
		perSegment := float64(r.store.Counts().Puts) / segments
		t.Logf("figure puts-per-segment = %g", perSegment)
		require.InDelta(t, 2.1, perSegment, 0.1)
		require.Equal(t, []int64{86, 96, 100}, r.offsets())
		r.requireWhole(100)

		r.configure("")
		time.Sleep(time.Hour)
		require.Empty(t, r.garbage())
		require.Empty(t, r.stored().Doomed)
		before := r.store.Counts()
		time.Sleep(time.Hour)
		t.Logf("figure idle-puts-per-hour = %g", float64(r.store.Counts().Puts-before.Puts))
		after := r.store.Counts()
		require.Equal(t, int(time.Hour/watchInterval), after.Gets-before.Gets, "it only looks whether the manifest is still there")
		require.Equal(t, []int{before.Puts, before.Lists, before.Deletes, before.Heads}, []int{after.Puts, after.Lists, after.Deletes, after.Heads})
	})
}

func TestWhatHoldsAnUploadBack(t *testing.T) {
	run(t, "remote.copy.lag.ms=3600000 remote.copy.lag.bytes=250", func(r *rig) {
		r.elect(Leadership{})
		r.write(2)
		require.Contains(t, r.Status().Reason, "remote.copy.lag.ms")
		require.Zero(t, r.store.Counts().Puts, "the claim waits for the first upload")
		r.write(1)
		require.EqualValues(t, 2, r.stored().End, "two segments are behind the first")
		r.UploadNow(4)
		require.Equal(t, []int64{0, 0, 4}, r.offsets())
		time.Sleep(time.Hour + taskInterval)
		require.Equal(t, []int64{0, 0, 6}, r.offsets())

		r.configure("remote.log.copy.disable=true")
		r.write(1)
		require.Contains(t, r.Status().Reason, "remote.log.copy.disable")
		r.append(record.Options{Idempotent: true, Transactional: true, ProducerID: 7})
		r.seal()
		r.configure("")
		require.Equal(t, "a transaction is open at offset 8", r.Status().Reason)
		r.endTransaction(7, false)
		time.Sleep(taskInterval)
		m := r.stored()
		footer, err := bucket.ReadFooter(r.Context(), r.bucket, testID, &m.From(8)[0])
		require.NoError(t, err)
		require.Equal(t, []int64{9, 9}, []int64{m.End, footer.Aborted[0].LastOffset})
		require.EqualValues(t, 10, r.log.RecoveryPoint(), "the marker is synced before the footer relies on it")
	})
}

func (r *rig) endTransaction(producer int64, commit bool) {
	_, err := r.log.AppendMarker(model.Marker{ProducerID: producer, Commit: commit}, r.epoch)
	require.NoError(r.T, err)
	r.log.SetHighWatermark(r.log.LogEndOffset())
}

func TestUploadIntervalBoundsTheWaitOfEveryRecord(t *testing.T) {
	for _, lag := range []string{"", "remote.copy.lag.ms=86400000"} {
		run(t, "remote.upload.interval.ms=60000 "+lag, func(r *rig) {
			r.elect(Leadership{})
			time.Sleep(time.Hour)
			for i := range int64(60) { // a record every seven seconds, so that the ninth before it is over a minute old
				r.append(record.Options{})
				require.GreaterOrEqual(t, r.stored().End, i-8)
				time.Sleep(7 * time.Second)
			}
			time.Sleep(time.Hour)
			r.requireWhole(60)
			require.EqualValues(t, 60, r.stored().End)
			require.LessOrEqual(t, len(r.stored().Objects), 9)
		})
	}
}

func TestUploadsKeepTheirRate(t *testing.T) {
	run(t, "", func(r *rig) {
		r.write(10)
		r.cfg.UploadBytesPerSecond = 50
		r.elect(Leadership{})
		time.Sleep(20 * time.Second)
		require.InDelta(t, 1000, r.m.stats.uploadedBytes.Load(), 300)
		settle()
		require.EqualValues(t, 20, r.stored().End)
	})
}

func TestRetentionBySizeCountsBothTiersOnce(t *testing.T) {
	run(t, "retention.bytes=720 local.retention.bytes=288", func(r *rig) {
		r.elect(Leadership{})
		r.write(9)
		settle()
		require.EqualValues(t, 2*segmentBytes, r.log.Size())
		require.Equal(t, []int64{8, 14, 18}, r.offsets())
		r.requireWhole(18)
		require.Empty(t, r.garbage())
	})
}

func TestDeletedRecordsLeaveTheManifestAtOnceAndTheStoreAfterTheGrace(t *testing.T) {
	run(t, "", func(r *rig) {
		r.elect(Leadership{})
		r.write(2)
		require.NoError(t, r.log.By(removal.Operator("a test")).SetLogStartOffset(3))
		r.LogStartMoved()
		time.Sleep(grace - time.Second)
		require.EqualValues(t, 3, r.stored().LogStart)
		require.Len(t, r.garbage(), 1)
		time.Sleep(2 * time.Second)
		require.Empty(t, r.garbage())

		r.append(record.Options{})
		r.append(record.Options{})
		require.NoError(t, r.log.By(removal.Operator("a test")).SetLogStartOffset(5))
		r.seal()
		require.Equal(t, []int64{5, 5, 6}, r.offsets(), "the start has passed the end of the tier")
		r.requireWhole(6)
	})
}

func TestFollowerDropsOnlyWhatItFindsInTheStore(t *testing.T) {
	run(t, "remote.copy.lag.ms=-1", func(leader *rig) {
		leader.elect(Leadership{})
		leader.write(3)
		follower := leader.twin("")
		defer follower.stop()
		follower.Follow()
		time.Sleep(time.Hour)
		require.Zero(t, follower.store.Counts())

		leader.UploadNow(4)
		follower.store.SetAway(true)
		follower.configure("local.retention.ms=1")
		settle()
		require.Equal(t, []int64{0, 0, 4}, follower.offsets())
		follower.store.SetAway(false)
		settle()
		require.Equal(t, []int64{0, 4, 4}, follower.offsets())
		time.Sleep(3 * time.Hour)
		require.Less(t, follower.store.Counts().Gets, 50, "it waits for the last segment with growing pauses")
		leader.UploadNow(6)
		time.Sleep(maxPollForDrop + taskInterval)
		require.Equal(t, []int64{0, 6, 6}, follower.offsets())
		require.Zero(t, follower.store.Counts().Puts)
	})
}

func TestStoreAwayAndBack(t *testing.T) {
	run(t, "local.retention.bytes=1", func(r *rig) {
		r.elect(Leadership{})
		r.write(2)
		r.store.SetAway(true)
		r.write(3)
		time.Sleep(time.Hour)
		require.Equal(t, []int64{0, 2, 4}, r.offsets())
		require.Contains(t, r.problems(), "tier-upload-failing")
		s := r.Status()
		require.True(t, s.Failing)
		require.Equal(t, []int64{3, 3 * segmentBytes}, []int64{s.LagSegments, s.LagBytes})

		r.store.SetAway(false)
		settle()
		require.Equal(t, []int64{0, 8, 10}, r.offsets())
		require.Empty(t, r.problems())
		r.requireWhole(10)
	})
}

func TestDeposedLeaderIsFenced(t *testing.T) {
	run(t, "", func(old *rig) {
		old.elect(Leadership{Epoch: 1})
		old.write(1)
		old.store.SetHook(memstore.Times(1, objectstore.OpPut, manifest.FileName, memstore.Fault{Delay: time.Second}))
		old.write(1)
		successor := old.twin("")
		defer successor.stop()
		successor.elect(Leadership{Epoch: 2})
		old.write(1)
		settle()
		require.Contains(t, old.Status().Reason, "has claimed the tier in leader epoch 2")
		require.ErrorIs(t, old.Swap(old.Context(), func(*manifest.Manifest) error { return nil }), ErrNotLeader)
		require.EqualValues(t, 4, old.stored().End)
		successor.requireWhole(4)
		require.Empty(t, old.garbage())
	})
}

func TestSweepSparesObjectsThatAreStillToBeSwappedIn(t *testing.T) {
	run(t, "", func(r *rig) {
		r.elect(Leadership{})
		r.write(1)
		var ids [2]manifest.ID
		for i := range ids {
			var err error
			ids[i], err = r.NewID(r.Context(), 0)
			require.NoError(t, err)
			require.NoError(t, r.Put(r.Context(), ids[i], objectstore.Bytes([]byte("x"))))
			require.NoError(t, bucket.PutSummary(r.Context(), r.bucket, testID, ids[i], []byte("x")))
		}
		r.Abandon(ids[0])
		settle()
		require.Equal(t, []string{ids[1].Key(testID), ids[1].SummaryKey(testID)}, r.garbage())
	})
}

// overwrite replaces the manifest behind the replicas' backs.
func (r *rig) overwrite(content []byte) {
	_, err := r.bucket.Put(context.Background(), manifest.Key(testID), objectstore.Bytes(content), objectstore.Condition{})
	require.NoError(r.T, err)
}

func TestNothingChangesOnTheWordOfAWrongManifest(t *testing.T) {
	for problem, spoil := range map[string]func(r *rig, older []byte){
		"older manifest": (*rig).overwrite,
		"manifest is missing": func(r *rig, _ []byte) {
			require.NoError(r.T, r.bucket.Delete(r.Context(), []string{manifest.Key(testID)}))
		},
		"another cluster has restored": func(r *rig, _ []byte) {
			m := r.stored()
			m.Owner, m.Generation = model.UUID{3}, m.Generation+1
			r.overwrite(m.Encode())
		},
		"checksum": func(r *rig, _ []byte) { r.overwrite([]byte("KBTM and something else")) },
	} {
		run(t, "", func(r *rig) {
			r.elect(Leadership{})
			r.write(1)
			older := r.bucket.Content(manifest.Key(testID))
			r.write(1)
			newest, live := r.bucket.Content(manifest.Key(testID)), r.bucket.Keys("")
			spoil(r, older)
			wrong := r.bucket.Content(manifest.Key(testID))
			time.Sleep(2 * maxManifestAge)
			r.configure("local.retention.bytes=1")
			r.write(1)
			restarted := r.twin("local.retention.bytes=1")
			defer restarted.stop()
			restarted.elect(Leadership{Epoch: 1})
			settle()
			code := "tier-manifest-unusable"
			if problem == "another cluster has restored" {
				code = "tier-taken-over"
			}
			for _, replica := range []*rig{r, restarted} {
				require.Contains(t, replica.problems()[code], problem)
				require.Zero(t, replica.log.LocalStart())
			}
			require.Equal(t, wrong, r.bucket.Content(manifest.Key(testID)))
			require.Subset(t, r.bucket.Keys(""), live[:2])

			r.Follow()
			r.overwrite(newest)
			settle()
			require.Empty(t, restarted.problems())
			require.Equal(t, []int64{0, 4, 6}, restarted.offsets())
		})
	}
}

func TestDamagedObjectIsReplacedWhileTheDiskHasIt(t *testing.T) {
	run(t, "", func(r *rig) {
		r.elect(Leadership{})
		r.write(4)
		objects := r.stored().Objects
		require.True(t, r.bucket.Damage(objects[0].Key(testID), 70))
		r.ReportDamage(objects[0].ID, context.Canceled)
		r.ReportDamage(objects[2].ID, context.Canceled)
		require.NoError(t, r.bucket.Delete(r.Context(), []string{objects[1].Key(testID)}))
		r.configure("local.retention.bytes=1") // nobody has read the missing one
		settle()
		require.Equal(t, []int64{0, 6, 8}, r.offsets())
		require.EqualValues(t, 2, r.m.stats.replaced.Load())
		r.requireWhole(8)
		require.Empty(t, r.garbage())

		last := r.stored().Objects[0]
		require.True(t, r.bucket.Damage(last.Key(testID), 70))
		r.ReportDamage(last.ID, context.Canceled)
		synctest.Wait()
		require.Contains(t, r.problems()["tier-objects-damaged"], "no longer has the records")
		require.True(t, r.bucket.Damage(last.Key(testID), 70)) // as it was
		time.Sleep(repair.RecheckInterval + taskInterval)
		require.Empty(t, r.problems())
	})
}

func TestDamageInsideAnObjectIsFoundBeforeTheLastCopyGoes(t *testing.T) {
	run(t, "", func(r *rig) {
		r.elect(Leadership{})
		r.write(4)
		require.True(t, r.bucket.Damage(r.stored().Objects[1].Key(testID), 70))
		r.Follow() // the other replicas may have dropped their copies while it led
		r.configure("local.retention.bytes=1")
		settle()
		require.Equal(t, []int64{0, 2, 8}, r.offsets())
		require.Contains(t, r.problems()["tier-objects-damaged"], "has the records, but does not lead")

		require.True(t, r.bucket.Damage(r.stored().Objects[2].Key(testID), 70))
		r.elect(Leadership{Epoch: 1})
		settle()
		require.Equal(t, []int64{0, 6, 8}, r.offsets())
		r.requireWhole(8)
		require.Empty(t, r.problems())
	})
}

func TestAWrongClockDeletesNothingByTime(t *testing.T) {
	run(t, "local.retention.ms=1", func(r *rig) {
		r.wrongClock.Store(true)
		r.elect(Leadership{})
		r.write(3)
		settle()
		require.Equal(t, []int64{0, 0, 6}, r.offsets())
		r.configure("local.retention.bytes=0 retention.ms=1")
		settle()
		require.Equal(t, []int64{0, 6, 6}, r.offsets())
		r.wrongClock.Store(false)
		time.Sleep(2 * taskInterval)
		require.Equal(t, []int64{6, 6, 6}, r.offsets())
		r.wrongClock.Store(true)
		time.Sleep(2 * grace)
		require.Zero(t, r.m.stats.deletes.Load())
		r.wrongClock.Store(false)
		settle()
		require.EqualValues(t, 3, r.m.stats.deletes.Load())
	})
}

func TestALogStartInDoubtDoesNotReachTheManifest(t *testing.T) {
	run(t, "", func(r *rig) {
		r.write(3)
		require.NoError(t, r.log.By(removal.Operator("a test")).SetLogStartOffset(2))
		r.startInDoubt.Store(true)
		r.elect(Leadership{Epoch: 1, Recovering: true})
		settle()
		require.Zero(t, r.stored().LogStart)
		require.Contains(t, r.problems()["tier-upload-failing"], "compared with all other replicas")

		r.startInDoubt.Store(false)
		settle()
		require.Equal(t, []int64{2, 2, 6}, r.offsets())
		r.requireWhole(6)
	})
}
