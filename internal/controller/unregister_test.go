package controller

import (
	"testing"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (w *world) unregister(id int32) answer {
	w.t.Helper()
	r := kmsg.NewPtrUnregisterBrokerRequest()
	r.BrokerID = id
	resp := ask[*kmsg.UnregisterBrokerResponse](w, r)
	w.answerQueries()
	return answer{resp.ErrorCode, deref(resp.ErrorMessage)}
}

func TestUnregisteredBrokerLeavesEverything(t *testing.T) {
	w := newWorld(t, 3)
	w.create("t", []int32{1, 2, 3})
	w.create("u", []int32{2, 1})
	require.Equal(t, answer{}, w.unregister(1))
	require.Nil(t, w.v.img.Broker(1))
	require.Equal(t, state{leader: 2, isr: []int32{2, 3}, leaderEpoch: 1}, w.state("t"))
	require.Equal(t, state{leader: 2, isr: []int32{2}}, w.state("u"))
	require.Equal(t, []int32{1, 2, 3}, w.part("t", 0).Replicas, "a reassignment is another matter")
	require.Equal(t, answer{102, "Broker ID 1 is not currently registered"}, w.unregister(1))
}

// The replicas of an unregistered broker are renewed, so its logs are set aside if it returns. A replica that may hold the only
// copy is spared.
func TestReplicasOfAnUnregisteredBroker(t *testing.T) {
	for name, tc := range map[string]struct {
		minISR  string
		prepare func(w *world)
		renewed bool
		want    state // once it is back
	}{
		"others have everything": {renewed: true, want: state{leader: 2, isr: []int32{2, 3}, leaderEpoch: 1}},
		"it was away already": {
			prepare: func(w *world) { w.silence(1) }, renewed: true, want: state{leader: 2, isr: []int32{2, 3}, leaderEpoch: 1},
		},
		"it may have to lead": {
			minISR: "3", want: state{leader: 2, isr: []int32{2, 3}, leaderEpoch: 1}, // it may not have stopped cleanly
		},
		"it is the last one": {
			prepare: func(w *world) { w.silence(2); w.silence(3) }, want: state{leader: 1, isr: []int32{1}, leaderEpoch: 2, isRecovering: true},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 3)
			w.create("t", []int32{1, 2, 3})
			if tc.minISR != "" {
				w.set("t", minISRKey, tc.minISR)
			}
			if tc.prepare != nil {
				tc.prepare(w)
			}
			was := w.part("t", 0).Incarnation(1)
			require.Equal(t, answer{}, w.unregister(1))
			require.Equal(t, tc.renewed, w.part("t", 0).Incarnation(1) > was)
			require.Zero(t, ask[*kmsg.BrokerRegistrationResponse](w, registration(1, 2)).ErrorCode)
			w.heartbeat(1)
			require.Equal(t, tc.want, w.state("t"))
		})
	}
}

// Where others may have missed it, that ends once enough of them are in sync: compaction must not wait for it for ever.
func TestUnregisteredBrokerIsReleasedLater(t *testing.T) {
	released := func(w *world, id int32) bool { return w.part("t", 0).Directory(id) == model.ReleasedDirectory }
	w := newWorld(t, 3)
	w.create("t", []int32{1, 2, 3})
	w.set("t", minISRKey, "2")
	w.silence(3)
	w.silence(2)
	require.Equal(t, answer{}, w.unregister(2))
	require.Equal(t, state{leader: 1, isr: []int32{1}, elr: []int32{2}}, w.state("t"))
	require.False(t, released(w, 2))
	w.restart(3, 2, true)
	w.alterISR(1, "t", 1, 3)
	require.True(t, released(w, 2))

	begun := w.part("t", 0).Incarnation(2)
	w.silence(3)
	require.Equal(t, begun, w.part("t", 0).Incarnation(2), "once is enough")
}

// A broker that was unregistered by mistake has what it had, if it still runs or has stopped cleanly: it may lead and nothing is lost.
func TestUnregisteredBrokerIsKnownByItsEpoch(t *testing.T) {
	for clean, want := range map[bool]state{
		true:  {leader: 1, isr: []int32{1}, leaderEpoch: 3},
		false: {leader: 1, isr: []int32{1}, leaderEpoch: 3, isRecovering: true}, // by a comparison of the logs
	} {
		w := newWorld(t, 3)
		w.create("t", []int32{1, 2, 3})
		w.set("t", minISRKey, "2")
		w.silence(3)
		epoch := w.broker(1).Epoch
		require.Equal(t, answer{}, w.unregister(1))
		w.restart(2, 2, false)
		require.Equal(t, state{leader: model.NoLeader, elr: []int32{1}, last: []int32{2, 1}, leaderEpoch: 2}, w.state("t"), "2 may have lost records")
		r := registration(1, 2)
		if clean {
			r.PreviousBrokerEpoch = epoch
		}
		require.Zero(t, ask[*kmsg.BrokerRegistrationResponse](w, r).ErrorCode)
		w.heartbeat(1)
		require.Equal(t, want, w.state("t"))
	}
}

// A broker is unregistered again before it has received the response to its registration, so it repeats an older epoch.
func TestUnregisteredProcessThatMissedItsEpochStaysEligible(t *testing.T) {
	w := newWorld(t, 2)
	w.create("t", []int32{1, 2})
	w.set("t", minISRKey, "2")
	r := registration(1, 1)
	r.IncarnationID, r.PreviousBrokerEpoch = w.broker(1).Process, w.broker(1).Epoch
	for range 2 {
		require.Equal(t, answer{}, w.unregister(1))
		require.Zero(t, ask[*kmsg.BrokerRegistrationResponse](w, r).ErrorCode)
		require.Equal(t, []int32{1}, w.state("t").elr)
	}
}

// The other replica has lost its disk, and the controller does not know that yet.
func TestUnregisteredBrokerKeepsItsLogUntilTheLeaderHasOutlivedIt(t *testing.T) {
	w := newWorld(t, 3)
	w.create("t", []int32{1, 2})
	w.set("t", minISRKey, "1")
	was := w.part("t", 0).Incarnation(1)
	w.quiet = true
	require.Equal(t, answer{}, w.unregister(1))
	require.Equal(t, was, w.part("t", 0).Incarnation(1))
	require.Contains(t, w.part("t", 0).LastKnownELR, int32(1), "an election would compare its log")

	w.quiet = false
	w.answerQueries()
	require.Equal(t, model.ReleasedDirectory, w.part("t", 0).Directory(1))
}
