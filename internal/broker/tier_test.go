package broker

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/internal/tier/holder"
	"github.com/kbroker/kbroker/internal/tier/restore"
)

const withTier = "remote.log.storage.system.enable=true"

// openStore returns nil unless the cluster has a bucket. run starts the store's check, once the broker exists.
func (n *clusterNode) openStore() (_ tier.Store, run func(context.Context, *Broker, *life)) {
	if n.c.bucket == nil {
		return nil, func(context.Context, *Broker, *life) {}
	}
	h := holder.New(holder.Options{Config: n.c.load(n.id), Store: n.c.bucket, Image: n.c.quorum.Image, Logger: n.c.log})
	return h, func(ctx context.Context, b *Broker, l *life) {
		b.Registration().ReportTier(h.Report)
		n.c.quorum.Subscribe(func(*metadata.Image, *metadata.Delta) { h.MetadataChanged() })
		l.loops.Go(func() { h.Run(ctx) })
	}
}

func (n *clusterNode) proposeRecord(ctx context.Context, r metadata.Record) error {
	return restore.Propose(ctx, controllerFrom{n.c, n.id}.Forward, r, false)
}

// tieredCluster has a tiered topic t with a segment for each record. Its tier looks for work by itself only once a day, so whatever it
// does sooner follows from a notice.
func tieredCluster(t *testing.T, replicas []int32, configs ...string) *cluster {
	c := newCluster(t, len(replicas), withTier, "remote.log.storage.url=file:///tier", "remote.log.manager.task.interval.ms=86400000")
	time.Sleep(time.Minute)
	c.createTopic("t", replicas, append(configs, "remote.storage.enable", "true", "internal.segment.bytes", "100")...)
	time.Sleep(time.Minute)
	return c
}

// inTier returns the offsets of the manifest that a broker knows.
func (n *clusterNode) inTier() [2]int64 {
	m := n.replica("t").tier.Partition().Current()
	require.NotNil(n.c.t, m)
	return [2]int64{m.LogStart, m.End}
}

func TestTierHearsOfSyncedSegments(t *testing.T) {
	run(t, func(t *testing.T) {
		c := tieredCluster(t, []int32{1})
		c.write(4)
		require.Equal(t, [2]int64{0, 3}, c.nodes[1].inTier())
	})
}

func TestTierHearsOfDeleteRecords(t *testing.T) {
	run(t, func(t *testing.T) {
		c := tieredCluster(t, []int32{1})
		c.write(4)
		require.NoError(t, c.nodes[1].deleteRecords("t", 2, time.Second).Err)
		time.Sleep(time.Second)
		require.Equal(t, [2]int64{2, 3}, c.nodes[1].inTier())
	})
}

// The segment is sealed without a notice, so its upload shows when the tier next looks at the log.
func TestTierHearsOfRetentionAndOfAConfirmedStart(t *testing.T) {
	for _, m := range []replica.Move{replica.Maintained, replica.StartConfirmed} {
		run(t, func(t *testing.T) {
			c := tieredCluster(t, []int32{1})
			c.write(2)
			n := c.nodes[1]
			r := n.replica("t")
			_, err := r.Log().Roll()
			require.NoError(t, errors.Join(err, r.Log().Flush()))
			r.Announce(replica.Segments)
			time.Sleep(time.Second)
			require.Equal(t, [2]int64{0, 1}, n.inTier(), "the tier's own changes do not wake it")
			r.Announce(m)
			time.Sleep(time.Second)
			require.Equal(t, [2]int64{0, 2}, n.inTier())
		})
	}
}

func TestTierHearsOfRoles(t *testing.T) {
	run(t, func(t *testing.T) {
		c := tieredCluster(t, []int32{1, 2})
		c.write(2)
		c.setCut(1, controllerID, true)
		time.Sleep(time.Minute)
		c.setCut(1, controllerID, false)
		time.Sleep(time.Minute)
		c.write(2)
		require.Equal(t, [2]int64{0, 3}, c.nodes[2].inTier())
		require.False(t, c.nodes[1].replica("t").tier.Partition().Status().Leader)

		removed := c.nodes[1].replica("t")
		c.reassign("t", 2)
		time.Sleep(time.Minute)
		require.False(t, removed.HasTier())
	})
}

// Broker 2 has missed all but two records when an unclean election chooses it. It must go on behind the tier, and its checkpoint must
// not describe the log that it has given up.
func TestUncleanLeaderContinuesTheTier(t *testing.T) {
	run(t, func(t *testing.T) {
		c := tieredCluster(t, []int32{1, 2}, "unclean.leader.election.enable", "true")
		c.write(2)
		c.setCut(2, 1, true)
		time.Sleep(2 * time.Minute)
		c.write(5)
		n := c.nodes[2]
		c.nodes[1].crash(1, 0)
		require.Eventually(t, func() bool { return n.replica("t").Is(replica.Leading) }, 10*time.Minute, 10*time.Millisecond)
		require.EqualValues(t, 6, n.replica("t").Log().LogEndOffset())
		require.EqualValues(t, 6, n.saved("recovery-point-offset-checkpoint"))
		require.Equal(t, produced{offset: 6}, <-n.produce("t", "next", -1, time.Second))
	})
}

func TestConsumersHearThatTheTierIsGivenUp(t *testing.T) {
	run(t, func(t *testing.T) {
		c := tieredCluster(t, []int32{1})
		c.write(1)
		r := c.nodes[1].replica("t")
		woken := false
		defer r.Observe(func() { woken = true })()
		r.tier.Set(model.UUID{})
		require.True(t, woken)
		require.False(t, r.HasTier())
	})
}
