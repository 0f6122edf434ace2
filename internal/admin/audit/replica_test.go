package audit

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

func read(t *testing.T, r *Replica, from int64) (got []string, next int64, b Bounds) {
	t.Helper()
	next, b, err := r.Read(t.Context(), from, func(e Entry) error {
		got = append(got, describe(t, e))
		return nil
	})
	require.NoError(t, err)
	return got, next, b
}

// The audit reads each replica directly, and interprets its transactions as a consumer does.
func TestReadersSeeOneReplica(t *testing.T) {
	c := newFakeCluster(t, `
		0 a=1
		1 p5 b=bad
		2 p6 c=good
		3 p5 d=bad
		4 abort p5
		5 p5 b=2
		6 commit p5
		7 commit p6
		8 a
		9 p6 e=open
		10 f=1`, `
		8 a`)
	got, next, b := read(t, c.replica(0), 0)
	require.Equal(t, []string{"0 a=1", "1 !b=bad", "2 c=good", "3 !d=bad", "4 abort from 1", "5 b=2", "6 commit", "7 commit", "8 a"}, got)
	require.Equal(t, int64(9), next)
	require.Equal(t, Bounds{LogStart: 0, LastStable: 9, HighWatermark: 11}, b)

	got, _, _ = read(t, c.replica(0), 3)
	require.Equal(t, []string{"3 !d=bad", "4 abort from 1", "5 b=2", "6 commit", "7 commit", "8 a"}, got)
	got, _, _ = read(t, c.replica(1), 0)
	require.Equal(t, []string{"8 a"}, got)

	all := c.replica(0)
	all.Uncommitted = true
	got, next, _ = read(t, all, 7)
	require.Equal(t, []string{"7 commit", "8 a", "9 e=open", "10 f=1"}, got)
	require.Equal(t, int64(11), next)
}

// A marker whose data was gone before the replica copied it ends nothing there.
func TestMarkerWithoutTransaction(t *testing.T) {
	c := newFakeCluster(t, "4 abort p5\n5 p5 a=1\n6 abort p5")
	got, _, _ := read(t, c.replica(0), 0)
	require.Equal(t, []string{"4 abort from -1", "5 !a=1", "6 abort from 5"}, got)
}

func TestOffsetsThatAReplicaDoesNotHave(t *testing.T) {
	c := newFakeCluster(t, "5 start\n6 a=1")
	for _, from := range []int64{4, 8} {
		_, err := c.replica(0).Fetch(t.Context(), from)
		require.ErrorIs(t, err, ErrOutOfRange)
		require.ErrorContains(t, err, "t-0 on broker 0, offset")
	}
}

func TestErrorsThatPassAreWaitedFor(t *testing.T) {
	c := newFakeCluster(t, "0 a=1")
	c.logs[0].fail = kerr.NotLeaderForPartition.Code
	c.before = func(int32, int64) {
		if c.asked == 3 {
			c.logs[0].fail = 0
		}
	}
	got, _, _ := read(t, c.replica(0), 0)
	require.Equal(t, []string{"0 a=1"}, got)

	c.logs[0].fail = kerr.TopicAuthorizationFailed.Code
	_, err := c.replica(0).Fetch(t.Context(), 0)
	require.ErrorIs(t, err, kerr.TopicAuthorizationFailed)
}

func TestDamagedBatch(t *testing.T) {
	c := newFakeCluster(t, "0 a=1\n1 b=1")
	b := c.logs[0].batches[1]
	b[len(b)-1] ^= 1
	_, err := c.replica(0).Fetch(t.Context(), 0)
	require.ErrorContains(t, err, "t-0 on broker 0, offset 0: batch after offset 1: corrupt record batch: checksum")
}

func TestVisitorEndsTheReading(t *testing.T) {
	c := newFakeCluster(t, "0 a=1\n1 b=1")
	enough := errors.New("enough")
	_, _, err := c.replica(0).Read(t.Context(), 0, func(Entry) error { return enough })
	require.ErrorIs(t, err, enough)
}

func TestClusterTooOldForReadingFollowers(t *testing.T) {
	kc, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"), kfake.MaxVersions(kversion.V2_2_0()))
	require.NoError(t, err)
	defer kc.Close()
	cl, err := kgo.NewClient(kgo.SeedBrokers(kc.ListenAddrs()...))
	require.NoError(t, err)
	defer cl.Close()
	_, err = (&Replica{Client: cl, Topic: "t"}).Fetch(context.Background(), 0)
	require.ErrorContains(t, err, "followers answer consumers from version 11 on")
}
