package txncoord

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
)

// Unsynced knows the topics "synced" and "plain".
func (w *world) Unsynced(partitions []model.TopicPartition) (unsynced []model.TopicPartition, writesSynced bool) {
	for _, tp := range partitions {
		if writesSynced = writesSynced || tp.Topic == "synced"; tp.Topic == "plain" {
			unsynced = append(unsynced, tp)
		}
	}
	return unsynced, writesSynced
}

func (w *world) HasSyncedOffsets(context.Context, int64, int32) (has bool) {
	w.set(func() { has = w.syncedOffsets })
	return has
}

func (w *world) LossEpoch(model.TopicPartition) (epoch int32) {
	w.set(func() { epoch = w.lossEpoch })
	return epoch
}

// plainMarkers returns the markers in the topic "plain": s for sync, c for commit and a for abort.
func (w *world) plainMarkers() (kinds string) {
	awaitCompletion()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.written {
		switch {
		case m.tp.Topic != "plain":
		case m.p == noProducer:
			kinds += "s"
		case m.commit:
			kinds += "c"
		default:
			kinds += "a"
		}
	}
	return kinds
}

func TestOnlyMixedCommitsWriteSyncMarkers(t *testing.T) {
	for _, c := range []struct {
		last                  string
		syncedOffsets, commit bool
		want                  string
	}{
		{"other", true, true, "c"}, {"synced", false, true, "scs"}, {"synced", false, false, "a"},
		{model.GroupMetadataTopic, false, true, "c"}, {model.GroupMetadataTopic, true, true, "scs"},
	} {
		story(t, func(t *testing.T, w *world, l *lab) {
			w.set(func() { w.syncedOffsets = c.syncedOffsets })
			p := l.mustInit("x")
			require.NoError(t, l.add("x", p, 2, "plain"))
			require.NoError(t, l.add("x", p, 2, c.last))
			_, err := l.end("x", p, 2, c.commit)
			require.NoError(t, err)
			require.Equal(t, c.want, w.plainMarkers(), "%+v", c)
		})
	}
}

func TestAMixedCommitIsNotDecidedBeforeItsSync(t *testing.T) {
	story(t, func(t *testing.T, w *world, l *lab) {
		p := l.mustInit("x")
		require.NoError(t, l.add("x", p, 2, "plain", "synced"))
		w.set(func() { w.refuse[tps("plain")[0]] = kerr.NotEnoughReplicas })
		_, err := l.end("x", p, 2, true)
		require.ErrorIs(t, err, kerr.CoordinatorLoadInProgress)
		awaitCompletion()
		require.Equal(t, "Ongoing", l.state("x"))
		warnings := l.logs.FilterMessageSnippet("a commit waits").All()
		require.Len(t, warnings, 1)
		require.Equal(t, "plain-0", warnings[0].ContextMap()["partition"])
		require.Zero(t, l.Stats().Markers, "a producer's retries would pile up")
		w.set(func() { clear(w.refuse) })
		_, err = l.end("x", p, 2, true)
		require.NoError(t, err)
	})
}

func TestAMixedCommitIsRefusedOnlyAfterALossSinceTheJoin(t *testing.T) {
	for _, c := range []struct {
		version   int16
		lossEpoch int32
		err       error
		want      string
	}{{2, 3, nil, "scs"}, {2, 5, kerr.TransactionAbortable, "s"}, {1, 5, kerr.ProducerFenced, "sa"}} {
		story(t, func(t *testing.T, w *world, l *lab) {
			w.set(func() { w.lossEpoch = 3 })
			p := l.mustInit("x")
			require.NoError(t, l.add("x", p, c.version, "plain"))
			l.stop()
			w.set(func() { w.lossEpoch = c.lossEpoch })
			w.log.Lead(homePartition, 2)
			l = w.start(t, 2)
			require.NoError(t, l.add("x", p, c.version, "other", "plain", "synced"))
			_, err := l.end("x", p, c.version, true)
			require.ErrorIs(t, err, c.err)
			require.Equal(t, c.want, w.plainMarkers())
		})
	}
}
