package controller

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
)

// diskAtLevelZero returns the metadata of a cluster that the first release has left with these brokers.
func diskAtLevelZero(t *testing.T, brokers ...int32) *memfs.FS {
	disk := memfs.New()
	n := startNode(t, disk, config.Default())
	for _, id := range brokers {
		n.join(id, 1)
	}
	_, err := n.q.Propose(t.Context(), []metadata.Record{&metadata.FeatureRecord{Name: metadata.FeatureKbrokerVersion}})
	require.NoError(t, err)
	n.stop()
	return disk
}

func restartAtLevelZero(t *testing.T, brokers ...int32) *node {
	n := startNode(t, diskAtLevelZero(t, brokers...), config.Default())
	t.Cleanup(n.stop)
	synctest.Wait()
	return n
}

func TestSingleNodeIsMigratedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.Equal(t, metadata.OldestServedLevel, restartAtLevelZero(t, 1).q.Image().Feature(metadata.FeatureKbrokerVersion))
	})
}

// transferringQuorum refuses batches until a time, as a quorum does while it hands its leadership on.
type transferringQuorum struct {
	*quorum.Quorum
	until   time.Time
	refused int
}

func (q *transferringQuorum) Submit(ctx context.Context, turn quorum.Turn, records []metadata.Record, done func(int64, error)) error {
	if time.Now().After(q.until) || q.refused == 1000 { // Without the limit, a loop that never pauses would stop the clock.
		return q.Quorum.Submit(ctx, turn, records, done)
	}
	q.refused++
	go done(-1, quorum.ErrNotLeader)
	return nil
}

func TestARefusedMigrationIsRepeatedAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner, err := quorum.Open(quorum.Options{FS: diskAtLevelZero(t, 1), Dir: "/meta", NodeID: 1, Voters: []int32{1}})
		require.NoError(t, err)
		q := &transferringQuorum{Quorum: inner, until: time.Now().Add(time.Second)}
		c, err := New(options(q, config.Default()))
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 2)
		go func() { ended <- inner.Run(ctx) }()
		go func() { ended <- c.Run(ctx) }()
		time.Sleep(2 * time.Second)
		cancel()
		require.NoError(t, errors.Join(<-ended, <-ended))
		require.InDelta(t, 10, q.refused, 5)
		require.False(t, inner.Image().NeedsMigration())
	})
}

// migration.U2, migration.U3
func TestControllerDecidesNothingWhileAnEarlierBrokerRuns(t *testing.T) {
	heartbeat := kmsg.NewPtrBrokerHeartbeatRequest()
	heartbeat.BrokerID = 2
	for _, sign := range []kmsg.Request{heartbeat, registration(2, 2)} {
		synctest.Test(t, func(t *testing.T) {
			n, session := restartAtLevelZero(t, 1, 2, 3), config.Default().Controller.SessionTimeout
			before := n.q.Image().Offset()
			for range 10 {
				for _, req := range []kmsg.Request{sign, createRequest(topicRequest("t", 1, 1))} {
					_, err := n.Handle(t.Context(), Caller{Broker: 2}, req)
					require.ErrorIs(t, err, kerr.NotController)
				}
				time.Sleep(session - time.Second)
			}
			require.Equal(t, before, n.q.Image().Offset(), "not even the silent broker 3 is fenced")

			time.Sleep(2 * time.Second)
			require.Equal(t, metadata.OldestServedLevel, n.q.Image().Feature(metadata.FeatureKbrokerVersion))
			time.Sleep(session - 2*time.Second)
			require.False(t, n.q.Image().Broker(3).Fenced, "a broker has a session for its start")
			time.Sleep(2 * time.Second)
			require.True(t, n.q.Image().Broker(3).Fenced)
		})
	}
}

// migration.U3
func TestMigrationWaitsForVotersThatRespondWithoutAReport(t *testing.T) {
	const activeFor = time.Minute
	for name, c := range map[string]struct {
		silent, active time.Duration
		report         levelReport
		awaited        []int32
		successor      bool
	}{
		"upgraded":                  {report: levelReport{level: metadata.LatestLevel, broker: true}},
		"upgraded without a broker": {report: levelReport{level: metadata.LatestLevel}, awaited: []int32{2}},
		"of the last release":       {active: activeFor, report: levelReport{level: 8, broker: true}, awaited: []int32{2}, successor: true},
		"without reports":           {active: activeFor, awaited: []int32{2}, successor: true},
		"about to report":           {awaited: []int32{2}},
		"just stopped":              {active: activeFor, silent: 5 * time.Second, awaited: []int32{2}},
		"not heard yet":             {silent: time.Hour, awaited: []int32{2}},
		"absent":                    {active: activeFor, silent: time.Hour},
	} {
		w := newWorld(t, 2)
		other := memberState{node: 2, log: 5, votes: true, silent: c.silent}
		w.quorumOf(memberState{node: 1, log: 5, votes: true}, other)
		since := w.v.now.Add(-c.active)
		w.v.sessions.local = 1
		w.v.sessions.reset(w.v.img, since)
		c.report.at = w.v.now
		w.v.members.levels = map[model.MemberID]levelReport{other.id(): c.report}
		require.Equal(t, c.awaited, w.v.awaitedNodes(since), name)
		require.Equal(t, c.successor, w.v.earlierVoter(since) == other.id(), name)
	}
}
