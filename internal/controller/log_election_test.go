package controller

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// logOf describes a log by its end and by pairs of leader epoch and first offset, the newest first.
func logOf(end int64, epochs ...int64) private.LogEnd {
	log := private.LogEnd{Offset: end}
	for i := 0; i < len(epochs); i += 2 {
		log.Epochs = append(log.Epochs, private.EpochStart{Epoch: int32(epochs[i]), Offset: epochs[i+1]})
	}
	return log
}

// crashed is a cluster with a topic t on brokers 1 to 3, whose brokers report only what a test says.
type crashed struct {
	*world
	life byte
}

func newCrashed(t *testing.T, minISR string) *crashed {
	w := &crashed{world: newWorld(t, 4), life: 1}
	w.quiet = true
	w.create("t", []int32{1, 2, 3})
	w.set("t", minISRKey, minISR)
	return w
}

// report answers the queries for a broker through heartbeats, and returns how many heartbeats carried answers.
func (w *crashed) report(id int32, log private.LogEnd) (rounds int) {
	w.t.Helper()
	for queries := private.LogEndQueries(w.heartbeat(id)); len(queries) > 0; rounds++ {
		ends := w.logEnds(id, queries, log)
		queries = private.LogEndQueries(w.heartbeat(id, func(r *kmsg.BrokerHeartbeatRequest) { private.SetLogEnds(r, ends) }))
	}
	return rounds
}

// comeBack restarts brokers after unclean shutdowns.
func (w *crashed) comeBack(ids ...int32) {
	w.t.Helper()
	for _, id := range ids {
		w.life++
		w.restart(id, w.life, false)
	}
}

func (w *crashed) leader() int32 { return w.state("t").leader }

// losses returns the losses that the elections so far would report.
func (w *crashed) losses() (events []dataloss.Event) {
	for _, e := range w.v.sessions.elections.byLogs {
		if e.Kind != "" {
			events = append(events, e)
		}
	}
	return events
}

func (w *crashed) awaited() map[int32]waitReason {
	reasons := map[int32]waitReason{}
	for _, x := range w.v.surveyWaits() {
		reasons[x.broker] = x.reason
	}
	return reasons
}

func (w *crashed) electUncleanly() error {
	d, err := w.v.decide(&kmsg.ElectLeadersRequest{Version: 2, ElectionType: uncleanElection})
	if err == nil {
		w.apply(d.records...)
	}
	return err
}

func TestTheOnlyCompleteLogLeadsInEveryOrderOfReturn(t *testing.T) {
	setups := map[string]metadata.Record{
		"ELR":    &metadata.FeatureRecord{Name: metadata.FeatureELRVersion, Level: 1},
		"no ELR": &metadata.FeatureRecord{Name: metadata.FeatureELRVersion},
	}
	for name, setup := range setups {
		for _, order := range [][]int32{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
			for variant := range int32(12) {
				complete, minISR, fenced := 1+variant%3, fmt.Sprint(1+variant/3%2), variant >= 6
				w := newCrashed(t, minISR)
				w.apply(setup)
				for id := int32(1); fenced && id <= 3; id++ {
					w.silence(id)
				}
				w.comeBack(order...)
				for _, id := range order {
					require.Equal(t, model.NoLeader, w.leader(), "%s, %v, %d", name, order, variant)
					w.report(id, map[bool]private.LogEnd{true: logOf(60, 0, 0), false: logOf(30, 0, 0)}[id == complete])
				}
				require.Equal(t, complete, w.leader(), "%s, %v, %d", name, order, variant)
				require.Empty(t, w.losses())
			}
		}
	}
}

func TestEqualLogsGoToThePreferredLeader(t *testing.T) {
	w := newCrashed(t, "2")
	w.comeBack(1, 2, 3)
	for _, id := range []int32{3, 2, 1} {
		w.report(id, logOf(60, 0, 0))
	}
	require.Equal(t, int32(1), w.leader())
}

func TestWhichLogSupersedesThatOfAMoreRecentReplica(t *testing.T) {
	committed := logOf(500, 2, 100, 1, 0)
	committed.HighWatermark = 400
	for name, tc := range map[string]struct {
		log, recent private.LogEnd
		want        bool
	}{
		"longer":                     {logOf(60, 1, 0), logOf(30, 1, 0), true},
		"equal":                      {logOf(30, 1, 0), logOf(30, 1, 0), false},
		"continues in a later epoch": {logOf(101, 2, 100, 1, 0), logOf(50, 1, 0), true},
		"longer in an earlier epoch": {logOf(200, 1, 0), logOf(101, 2, 100, 1, 0), false},
		"a later epoch that nobody has replicated": {logOf(105, 2, 100, 1, 0), logOf(101, 1, 0), false},
		"a later epoch that was committed":         {committed, logOf(600, 1, 0), true},
		"begins behind the other's end":            {logOf(300, 4, 200), logOf(50, 1, 0), true},
		"all its records have expired":             {logOf(100), logOf(50, 1, 0), true},
		"empty":                                    {logOf(0), logOf(50, 1, 0), false},
	} {
		require.Equal(t, tc.want, supersedes(&tc.log, &tc.recent), name)
	}
}

func TestALogEndCountsOnlyForItsProcessItsControllerAndItsEpoch(t *testing.T) {
	for name, outdate := range map[string]func(w *crashed){
		"the broker restarts":       func(w *crashed) { w.comeBack(1) },
		"the controller fails over": func(w *crashed) { w.v.sessions.reset(w.v.img, w.v.now) },
		"another leader has come and gone": func(w *crashed) {
			w.apply(&metadata.PartitionChangeRecord{TopicID: w.v.img.Topic("t").ID, Leader: model.NoLeader})
		},
	} {
		w := newCrashed(t, "2")
		w.comeBack(1, 2, 3)
		w.report(1, logOf(90, 0, 0))
		outdate(w)
		w.report(2, logOf(60, 0, 0))
		w.report(3, logOf(30, 0, 0))
		require.Equal(t, model.NoLeader, w.leader(), name)
		w.report(1, logOf(10, 0, 0))
		require.Equal(t, int32(2), w.leader(), name)
	}
}

func TestAnElectionSaysWhatItWaitsForAndBothRemediesWork(t *testing.T) {
	for name, remedy := range map[string]func(w *crashed){
		"unclean election": func(w *crashed) { require.NoError(t, w.electUncleanly()) },
		"unregistration":   func(w *crashed) { require.Equal(t, answer{}, w.unregister(3)) },
		"configuration":    func(w *crashed) { w.alter(false, one(ofTopic, "t", change{opSet, uncleanKey, "true"})) },
	} {
		w := newCrashed(t, "1")
		w.comeBack(1, 2)
		w.silence(3)
		w.report(1, logOf(30, 0, 0))
		require.ErrorIs(t, w.electUncleanly(), errLogEndsPending)
		w.report(2, logOf(40, 0, 0))
		require.Equal(t, map[int32]waitReason{3: brokerIsDown}, w.awaited())
		remedy(w)
		require.Equal(t, int32(2), w.leader(), name)
		require.Equal(t, []dataloss.Event{{Kind: dataloss.UncleanElection, Topic: "t", Broker: 2, From: 40}}, w.losses(), name)
	}
}

func TestAStartingBrokerIsNotReportedAsDown(t *testing.T) {
	w := newCrashed(t, "1")
	w.comeBack(1, 2)
	w.silence(3)
	require.Zero(t, ask[*kmsg.BrokerRegistrationResponse](w.world, registration(3, 99)).ErrorCode)
	require.Equal(t, brokerIsStarting, w.awaited()[3])
	w.v.now = w.v.now.Add(time.Minute)
	require.Equal(t, brokerIsDown, w.awaited()[3])
}

func TestAnUncleanElectionDoesNotWaitForeverForALiveBroker(t *testing.T) {
	w := newCrashed(t, "1")
	w.set("t", uncleanKey, "true")
	w.comeBack(1, 2)
	w.silence(3)
	w.report(2, logOf(40, 0, 0))
	w.heartbeat(1)
	require.Equal(t, model.NoLeader, w.leader())
	w.v.now = w.v.now.Add(10 * time.Second)
	w.heartbeat(1)
	require.Equal(t, int32(2), w.leader())
}

func TestAReplicaThatLeftEarlierIsAwaitedOnlyIfItMayHoldMore(t *testing.T) {
	crash := func(end int64) *crashed {
		w := newCrashed(t, "2")
		w.silence(3)
		atDeparture := logOf(100, 0, 0)
		atDeparture.HighWatermark = 95
		w.report(1, atDeparture)
		require.Equal(t, &metadata.FormerISR{Replicas: []int32{3}, LogEnd: 100, HighWatermark: 95}, w.part("t", 0).FormerISR)
		w.comeBack(1, 2)
		w.report(1, logOf(50, 0, 0))
		w.report(2, logOf(end, 0, 0))
		return w
	}
	w := crash(100)
	require.Equal(t, int32(2), w.leader())
	require.Empty(t, w.losses())
	w.alterISR(2, "t", 2)
	w.comeBack(3)
	w.alterISR(2, "t", 1, 2, 3)
	require.Nil(t, w.part("t", 0).FormerISR)
	require.Empty(t, w.part("t", 0).LastKnownELR)

	w = crash(60)
	require.Equal(t, map[int32]waitReason{3: brokerIsDown}, w.awaited())
	w.comeBack(3)
	w.report(3, logOf(80, 0, 0))
	require.Equal(t, int32(3), w.leader())
	require.Equal(t, []dataloss.Event{{Kind: dataloss.IncompleteLeader, Topic: "t", Broker: 3, From: 80, Committed: 95}}, w.losses())
}

func TestALostDiskIsPassedOverOnlyIfAnotherReplicaSawTheLastCommit(t *testing.T) {
	for minISR, want := range map[string]int32{"2": 1, "1": model.NoLeader} {
		w := newCrashed(t, minISR)
		w.comeBack(1, 2, 3)
		w.lose(3, "t")
		w.report(1, logOf(60, 0, 0))
		w.report(2, logOf(30, 0, 0))
		require.Equal(t, want, w.leader())
		if want == model.NoLeader {
			require.Equal(t, map[int32]waitReason{3: logIsMissing}, w.awaited())
			require.NoError(t, w.electUncleanly())
			require.Equal(t, int32(1), w.leader())
		}
		require.Len(t, w.losses(), 1)
	}
}

func TestASingleReplicaLeadsWithoutAQuery(t *testing.T) {
	w := newCrashed(t, "1")
	w.create("single", []int32{4})
	w.comeBack(4)
	require.Equal(t, int32(4), w.state("single").leader)
	require.Empty(t, w.losses())

	w.lose(4, "single")
	require.NoError(t, w.electUncleanly())
	require.Equal(t, []dataloss.Event{{Kind: dataloss.EmptyLeader, Topic: "single", Broker: 4}}, w.losses())
}

func TestARetargetedReassignmentKeepsTheLastCompleteLog(t *testing.T) {
	w := newCrashed(t, "1")
	w.join(5)
	w.move(4, 5)
	w.alterISR(1, "t", 1, 2, 3, 4)
	w.comeBack(1, 2, 3, 4)
	w.move(1, 5)
	for id, end := range map[int32]int64{1: 30, 2: 30, 3: 30, 4: 60, 5: 10} {
		w.report(id, logOf(end, 0, 0))
	}
	require.Equal(t, int32(4), w.leader())
}

func TestQueriesAreBatched(t *testing.T) {
	w := newCrashed(t, "2")
	assignment := make([][]int32, private.MaxLogEnds)
	for i := range assignment {
		assignment[i] = []int32{1, 2}
	}
	w.create("many", assignment...)
	w.comeBack(1, 2)
	require.Equal(t, 1, w.report(1, logOf(60, 0, 0)))
	w.comeBack(3)
	require.Equal(t, 2, w.report(2, logOf(30, 0, 0)), "with t there is one partition more than a heartbeat takes")
	for _, p := range w.v.img.Topic("many").Partitions {
		require.Equal(t, int32(1), p.Leader)
	}
}

// All replicas lose power. Broker 1 returns without its disk while the ISR still names the others.
func TestMissingLogStaysKnownUntilALeaderHasOutlivedIt(t *testing.T) {
	w := newWorld(t, 3)
	w.create("t", []int32{1, 2, 3})
	was := w.part("t", 0).Incarnation(1)
	w.quiet = true
	w.restart(1, 2, false)
	w.apply(w.v.loseReplica(w.v.img.Topic("t"), 0, 1))
	p := w.part("t", 0)
	require.Equal(t, was, p.Incarnation(1), "its disk may be mounted yet")
	require.Equal(t, model.MissingDirectory, p.Directory(1))
	require.Contains(t, p.LastKnownELR, int32(1), "an election without it is reported as a possible loss")

	w.quiet = false
	w.answerQueries()
	require.Greater(t, w.part("t", 0).Incarnation(1), was)
}
