package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/private"
)

// renewals are the ways in which the absent broker 3 gets a new incarnation of t. A broker reports an old snapshot as a lost log.
var renewals = map[string]func(*crashed){
	"the timeout": func(w *crashed) { w.apply(w.v.releaseCompacted(3)...) },
	"a lost log": func(w *crashed) {
		w.comeBack(3)
		w.lose(3, "t")
		w.silence(3)
	},
	"removed and added again": func(w *crashed) {
		require.Zero(w.t, w.move(1, 2))
		require.Zero(w.t, w.move(1, 2, 3))
	},
}

// newTable returns a cluster whose topic t is compacted and allows unclean elections. Broker 3 is away.
func newTable(t *testing.T) *crashed {
	w := &crashed{world: newWorld(t, 4), life: 1}
	w.create("t", []int32{1, 2, 3})
	w.set("t", cleanupPolicyKey, "compact")
	w.set("t", uncleanKey, "true")
	w.silence(3)
	return w
}

func (w *crashed) isNewCopy(id int32) bool { return w.v.img.IsNewCopy(w.part("t", 0), id) }

// resume restarts a broker, which reports where its replica of t is.
func (w *crashed) resume(id int32) {
	w.comeBack(id)
	w.assign(id, "t", w.broker(id).LogDirs[0], 0)
	w.answerQueries()
}

func (w *crashed) leaveOnlyBroker3() {
	w.silence(2)
	w.silence(1)
	w.resume(3)
}

func TestOnlyAnOperatorPrefersANewCopyOfACompactedLog(t *testing.T) {
	for name, story := range map[string]func(*crashed){
		"a complete replica returns": func(w *crashed) {
			w.leaveOnlyBroker3()
			require.Equal(w.t, model.NoLeader, w.leader())
			require.Contains(w.t, w.v.surveyWaits()[0].message(), "may lose all its keys")
			w.resume(2)
			require.EqualValues(w.t, 2, w.leader())
			require.True(w.t, w.isNewCopy(3), "an unclean election completes no copy")
			require.False(w.t, w.isNewCopy(1), "and makes none")
			w.silence(2)
			require.Equal(w.t, model.NoLeader, w.leader())
			w.resume(1)
			require.EqualValues(w.t, 1, w.leader())
		},
		"the operator insists": func(w *crashed) {
			w.leaveOnlyBroker3()
			before := w.part("t", 0).Incarnation(1)
			require.NoError(w.t, w.electUncleanly())
			require.EqualValues(w.t, 3, w.leader())
			require.Greater(w.t, w.part("t", 0).Incarnation(1), before, "its log becomes a stray, and is not truncated")
		},
		"the others are gone for good": func(w *crashed) {
			w.leaveOnlyBroker3()
			w.unregister(1)
			w.unregister(2)
			w.answerQueries()
			require.EqualValues(w.t, 3, w.leader())
		},
		"it has been in sync": func(w *crashed) {
			w.resume(3)
			w.alterISR(1, "t", 1, 2, 3)
			w.silence(3)
			w.leaveOnlyBroker3()
			require.EqualValues(w.t, 3, w.leader())
		},
		"the topic is not compacted": func(w *crashed) {
			w.set("t", cleanupPolicyKey, "delete")
			w.leaveOnlyBroker3()
			require.EqualValues(w.t, 3, w.leader())
		},
	} {
		for cause, renew := range renewals {
			t.Run(name+"/"+cause, func(t *testing.T) {
				w := newTable(t)
				require.False(t, w.isNewCopy(3))
				renew(w)
				require.True(t, w.isNewCopy(3))
				story(w)
			})
		}
	}
}

func TestEmptyDiskLeadsATableOnlyOnceAllLogsAreLost(t *testing.T) {
	w := newTable(t)
	w.silence(2)
	w.silence(1)
	for _, id := range []int32{3, 2, 1} {
		require.Equal(t, model.NoLeader, w.leader())
		w.quiet = true
		w.comeBack(id)
		w.lose(id, "t")
		w.quiet = false
		w.answerQueries()
	}
	require.NotEqual(t, model.NoLeader, w.leader())
}

func TestUnfinishedCopyDoesNotWinAComparisonOfLogs(t *testing.T) {
	for unfinished, want := range map[bool]int32{true: 1, false: 4} {
		w := newCrashed(t, "2")
		w.set("t", cleanupPolicyKey, "compact")
		w.move(1, 2, 3, 4)
		w.comeBack(1, 2, 3)
		longest := logOf(90, 0, 0)
		longest.Unfinished = unfinished
		w.report(4, longest)
		for id := int32(1); id <= 3; id++ {
			w.report(id, logOf(60, 0, 0))
		}
		require.Equal(t, want, w.leader())
	}
}

// Broker 3 has fallen behind at offset 10, and broker 4 was copying the log to replace it.
func TestNewCopyBeatsAStaleReplicaOnlyWithAllItsKeysAndMore(t *testing.T) {
	unfinished := logOf(600, 0, 0)
	unfinished.Unfinished = true
	for name, tc := range map[string]struct {
		copied private.LogEnd
		want   int32
	}{
		"longer":                   {logOf(600, 0, 0), 4},
		"longer, but with gaps":    {unfinished, 3},
		"shorter in a later epoch": {logOf(5, 1, 0), 3},
	} {
		w := newTable(t)
		w.silence(2)
		w.silence(1)
		w.resume(2) // After this unclean election, only their logs rank brokers 3 and 4.
		w.move(1, 2, 3, 4)
		w.quiet = true
		w.silence(2)
		w.report(4, tc.copied)
		require.Equal(t, model.NoLeader, w.leader(), name)
		w.comeBack(3)
		w.report(3, logOf(10, 0, 0))
		require.Equal(t, tc.want, w.leader(), name)
	}
}
