package clients

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/metadata"
)

// removeBelow lets time pass, and then releases the tombstones below an offset.
func (w *world) removeBelow(offset int64) {
	w.pass(retentionMs)
	w.apply(&metadata.RemovalRecord{ID: partition, Removal: metadata.Removal{Below: offset, ReleasedMs: w.nowMs}})
	w.pass(stepMs)
}

// C7. The log ends at 30 during the earlier read.
func TestOnlyEvidenceOfACopyMakesASureMiss(t *testing.T) {
	for name, tc := range map[string]struct {
		id       string
		earlier  []int64
		pauseMs  int64
		returnAt int64
		want     reading.Grade
	}{
		"a first look":                   {"rdkafka", nil, 0, 22, reading.Possible},
		"the same look again":            {"rdkafka", []int64{22}, stepMs, 22, reading.Possible},
		"the next page":                  {"rdkafka", []int64{20, 30}, stepMs, 30, reading.Possible},
		"a seek after a whole read":      {"rdkafka", []int64{0, 22, 30}, stepMs, 22, reading.Possible},
		"a resume after a whole read":    {"rdkafka", []int64{0}, stepMs, 30, reading.Skipped},
		"a resume after a part":          {"indexer", []int64{0, 12}, stepMs, 12, reading.Skipped},
		"a checkpoint after a long read": {"job", []int64{5, 10, 20, 25}, checkpointMs, 22, reading.Skipped},
		"a seek far behind a long read":  {"job", []int64{5, 10, 20, 25}, checkpointMs, 12, reading.Possible},
		"Streams":                        {"app-StreamThread-1-restore-consumer", nil, 0, 22, reading.Skipped},
		"a global table":                 {"app-global-consumer", nil, 0, 22, reading.Skipped},
		"MirrorMaker":                    {"a->b|MirrorSourceConnector-0|replication-consumer", nil, 0, 22, reading.Skipped},
	} {
		for _, restart := range []bool{false, true} {
			w := newWorld(t, 1, false, tc.id)
			w.log = make([]entry, 30)
			c := w.consumers[0]
			for _, c.offset = range tc.earlier {
				w.judge(c)
				w.nowMs += tc.pauseMs
			}
			w.removeBelow(32)
			if c.offset = 0; restart {
				w.crash(0)
				c.Host = "another pod"
			}
			c.Port, c.offset = "new", tc.returnAt
			require.Equal(t, Serve, w.judge(c))
			w.pass(stepMs)
			require.Equal(t, tc.want, w.note(c).Miss.Grade, "%s, restart: %t", name, restart)
		}
	}
}

// An earlier read has stopped at 30, and compaction has since removed the records from 1 to 29. A new read from the start that an
// election moves to another broker arrives there with offset 1, like a client that resumes before those records.
func TestStopBeyondRemovedRecordsIsNoEvidenceSoonAfterAnElection(t *testing.T) {
	for name, tc := range map[string]struct {
		offset, sinceElectionMs int64
		want                    reading.Grade
	}{
		"before the removed records":        {1, stepMs, reading.Possible},
		"before the removed records, later": {1, strangersMs, reading.Skipped},
		"at the stop":                       {30, stepMs, reading.Skipped},
	} {
		w := newWorld(t, 1, false, "cache")
		w.log = make([]entry, 30)
		c := w.consumers[0]
		w.judge(c)
		w.removeBelow(32)
		w.crash(0)
		w.nowMs += tc.sinceElectionMs
		b := w.brokers[c.broker]
		f := &Fetch{Client: c.Client, Partition: partition, Offset: tc.offset, FirstRecord: 33, Arrival: true, EpochEnd: -1,
			Image: b.img, Config: &w.cfg, NowMs: w.nowMs, End: 34}
		require.Equal(t, Serve, b.Judge(&b.Partition, f))
		w.pass(stepMs)
		require.Equal(t, tc.want, w.note(c).Miss.Grade, name)
	}
}

func TestReadThatARemovalOvertakesIsASureMiss(t *testing.T) {
	w := newWorld(t, 1, false, "slow")
	w.log = make([]entry, 30)
	w.fetch(w.consumers[0])
	w.removeBelow(20)
	w.fetch(w.consumers[0])
	w.pass(stepMs)
	require.Equal(t, reading.Skipped, w.note(w.consumers[0]).Miss.Grade)
}

func TestFirstReadOfStreamsOutlastsACrash(t *testing.T) {
	w := newWorld(t, 1, false, "app-restore-consumer")
	w.log = make([]entry, 30)
	w.removeBelow(20)
	w.fetch(w.consumers[0])
	w.pass(stepMs)
	w.crash(0)
	w.pass(stepMs)
	require.Equal(t, reading.None, w.note(w.consumers[0]).Miss.Grade)
}

func TestNoticeExpiresAndReturnsWithTheNextLook(t *testing.T) {
	w := newWorld(t, 1, false, "viewer")
	c := w.consumers[0]
	for _, c.offset = range []int64{5, 15} {
		w.removeBelow(c.offset + 5)
		w.judge(c)
		w.pass(stepMs)
		require.True(t, w.note(c).IsNotice())
		require.False(t, w.note(c).IsExpiredNotice(w.nowMs))
		w.pass(24 * 3_600_000)
		require.True(t, w.note(c).IsExpiredNotice(w.nowMs))
	}
}

func TestPositionsCostFewNotesAndBoundedMemory(t *testing.T) {
	w := newWorld(t, 1, false, "quiet")
	c, b := w.consumers[0], w.brokers[0]
	for ; c.offset < 120; c.offset++ { // one record a minute
		w.judge(c)
		w.nowMs += 60_000
		w.send(0)
	}
	require.Len(t, w.sent, 2)
	for port := range 2 * maxOfPartition {
		c.Port = fmt.Sprint(port)
		w.judge(c)
	}
	require.Len(t, b.Partition.positions, maxOfPartition)
	require.False(t, b.NoteStops(w.nowMs+renoteMs))
	require.Zero(t, b.Tracker.positions.count.Load())
}
