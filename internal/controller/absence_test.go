package controller

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

func TestCompactionWaitsInVainOnlyForAReplicaThatCannotCatchUp(t *testing.T) {
	w := situation{isr: brokerIDs{1}, down: brokerIDs{1}}.world(t)
	p := w.part("t", 0)
	require.False(t, awaitedInVain(p, w.broker(1)), "it is the last member of the ISR")
	require.False(t, awaitedInVain(p, &metadata.Broker{ID: 4, Fenced: true}), "it has no replica")
	for dir, want := range map[model.UUID]bool{
		p.Directory(2): false, model.LostDirectory: true, model.MissingDirectory: false, model.ReleasedDirectory: false,
	} {
		p.Directories[1] = dir
		require.Equal(t, want, awaitedInVain(p, w.broker(2)), dir)
		require.Equal(t, want, w.v.hasOffline(w.broker(2)), dir)
	}
}

func TestTopicIsCompactedByTheBrokersDefault(t *testing.T) {
	w := newWorld(t, 1)
	w.configureNode("log.cleanup.policy=compact")
	w.create("t", brokerIDs{1})
	require.True(t, w.v.compacted("t"))
}

func TestAbsenceCountsFromTheLastContactOrTheFailureOfALog(t *testing.T) {
	w := newWorld(t, 4)
	w.create("t", brokerIDs{1, 2, 3})
	began := w.v.now
	after := func(seconds time.Duration) time.Time { return began.Add(seconds * time.Second) }
	w.v.now = after(1)
	w.assign(2, "t", model.LostDirectory, 0)
	w.v.now = after(2)
	w.heartbeat(3)
	w.silence(3)
	w.v.now = after(60)
	w.heartbeat(2)
	require.Empty(t, clearAbsence(w.broker(2)))
	w.apply(w.v.recordAbsences()...)
	for id, want := range map[int32]int64{1: 0, 2: after(1).UnixMilli(), 3: after(2).UnixMilli()} {
		require.Equal(t, want, w.broker(id).AwaySince, "broker %d", id)
	}

	w.assign(1, "t", model.LostDirectory, 0)
	w.apply(&metadata.BrokerAwayRecord{ID: 2, Epoch: w.broker(2).Epoch, Since: after(30).UnixMilli()}) // by another clock
	_, next, _ := w.v.sessions.timedOut(w.v.img, time.Minute, w.v.now)
	require.Equal(t, after(61), next, "broker 2 is first, and its heartbeats do not postpone that")
}

func TestLostLogIsAnErrorOnlyIfItWasTheLastCompleteCopy(t *testing.T) {
	one := brokerIDs{1}
	for name, c := range map[string]struct {
		situation
		want []zapcore.Level
	}{
		"the last copy":        {situation{last: one}, []zapcore.Level{zap.ErrorLevel}},
		"another may be whole": {situation{last: brokerIDs{1, 2}}, []zapcore.Level{zap.WarnLevel}},
		"a repeated report":    {situation{last: brokerIDs{1, 2}, missing: one}, nil},
	} {
		v := c.world(t).v
		core, lines := observer.New(zap.WarnLevel)
		v.log = zap.New(core)
		v.loseReplica(v.img.Topic("t"), 0, 1)
		var levels []zapcore.Level
		for _, line := range lines.All() {
			levels = append(levels, line.Level)
		}
		require.Equal(t, c.want, levels, name)
	}
}

func TestLostLogThatWasLongOutOfSyncIsReplacedAtOnce(t *testing.T) {
	w := newWorld(t, 3)
	before := w.create("t", brokerIDs{1, 2, 3}).Partitions[0]
	w.alterISR(1, "t", 1, 2)
	w.assign(3, "t", before.Directory(3), before.Incarnation(3))
	require.Equal(t, before.Incarnations, w.part("t", 0).Incarnations, "a log in a working directory is not lost")
	w.lose(3, "t")
	require.Greater(t, w.part("t", 0).Incarnation(3), before.Incarnation(3))
	require.Equal(t, before.Directories, w.part("t", 0).Directories)
}

func TestLogsOfAForgottenTopicAreAdopted(t *testing.T) {
	w := newWorld(t, 1)
	orphan := private.OrphanTopic{Name: "t", ID: model.UUID{7, 7}, Partitions: 1}
	req := &kmsg.AssignReplicasToDirsRequest{BrokerID: 1, BrokerEpoch: w.broker(1).Epoch}
	private.SetOrphan(&req.UnknownTags, orphan)
	ask[*kmsg.AssignReplicasToDirsResponse](w, req)
	require.NotNil(t, w.v.img.TopicByID(orphan.ID))
}

func TestTopicInTwoDirectoriesOfAReportLeavesItsTierOnce(t *testing.T) {
	w := newWorldWithStore(t)
	w.create("t", brokerIDs{1}, brokerIDs{1})
	require.Empty(t, w.setTierConfigs("t", config.TopicTierKey, "true", config.LeaveKey, "download"))
	req := w.assignRequest(1, "t", w.part("t", 0).Directory(1), 0)
	req.Directories = append(req.Directories, w.assignRequest(1, "t", model.UUID{}, 0).Directories...)
	for i := range int32(2) {
		p := &req.Directories[i].Topics[0].Partitions[0]
		p.Partition = i
		report := metadata.LogReport{PartitionEpoch: w.part("t", i).PartitionEpoch, Download: metadata.DownloadComplete}
		report.AddTo(&p.UnknownTags)
	}
	before := w.part("t", 0).LeaderEpoch
	ask[*kmsg.AssignReplicasToDirsResponse](w, req)
	require.Equal(t, before+1, w.part("t", 0).LeaderEpoch)
}

const timeoutOfAMinute = "compaction.coordination.replica.timeout.ms=60000"

// The controller of this test has stopped, so each attempt to submit something fails.
func TestTimeoutSubmitsOnlyIfThereIsAReplicaToRelease(t *testing.T) {
	w := newWorld(t, 2)
	w.create("t", brokerIDs{1, 2})
	w.assign(2, "t", model.LostDirectory, 0)
	n := controllerWith(t, timeoutOfAMinute)
	n.stop()
	release := func(timeoutMs string) error {
		w.v.sessions.reset(w.v.img, w.v.now)
		n.loop.img = w.v.img
		n.loop.sessions = w.v.sessions
		n.loop.effective = withBroker(t, "compaction.coordination.replica.timeout.ms", timeoutMs)
		_, err := n.release(t.Context())
		return err
	}
	require.NoError(t, release("60000"))
	require.Zero(t, w.v.sessions.byID[1].offlineSince, "a healthy broker is not checked again")
	require.NotZero(t, w.v.sessions.byID[2].offlineSince, "the topic may become compacted")
	w.set("t", cleanupPolicyKey, "compact")
	require.NoError(t, release("-1"))
	require.Error(t, release("60000"))
}

func TestReleaseByTheTimeoutIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := controllerWith(t, timeoutOfAMinute)
		defer n.stop()
		synctest.Wait()
		core, lines := observer.New(zap.WarnLevel)
		n.log = zap.New(core)
		n.join(2, 1)
		n.join(3, 1)
		handle[*kmsg.CreateTopicsResponse](n, createRequest(topicRequest("t", 1, 2, cleanupPolicyKey, "compact")))
		n.beat(3*time.Minute, 2)
		require.Equal(t, 1, lines.FilterMessageSnippet("offline for too long").Len())
	})
}

func TestOfflineLogOnARunningBrokerIsRebuiltUnlessThatIsOff(t *testing.T) { // R16
	const topic = model.GroupMetadataTopic
	w := newWorld(t, 3)
	w.create(topic, brokerIDs{1, 2, 3})
	w.assign(3, topic, model.LostDirectory, 0)
	w.recordAbsenceOf(24 * time.Hour)
	w.heartbeat(3)
	released := func() brokerIDs {
		c := w.v.newPartitionChange(w.v.img.Topic(topic), 0)
		c.releaseCostly([]metadata.Replica{{Broker: 9}, c.old.Replica(3)})
		return c.released
	}
	require.Equal(t, brokerIDs{3}, released())
	defaults := w.v.cfg
	w.v.cfg = withBroker(t, "compaction.coordination.replica.timeout.ms", "-1")
	require.Empty(t, released())
	w.v.cfg = defaults
	w.set(topic, "delete.retention.ms", "unreadable")
	require.Empty(t, released())
	w.set(topic, "delete.retention.ms", "1")
	w.assign(3, topic, w.broker(3).LogDirs[0], 0)
	require.Empty(t, released(), "this log works again, although the absence is still recorded")
}

func TestAbsenceIsRecordedOnlyIfARuleNeedsIt(t *testing.T) {
	v := situation{down: brokerIDs{1}}.world(t).v
	v.cfg = withBroker(t, "compaction.coordination.replica.timeout.ms", "-1")
	require.Zero(t, absenceDue(v, time.Time{}))
	require.Zero(t, releaseDue(v, time.Time{}))
	v.cfg = withBroker(t, "compaction.coordination.replica.timeout.ms", "60000")
	require.NotZero(t, absenceDue(v, time.Time{}))
}
