package cluster

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// awaitOnlyFence waits until the metadata say that a tier of one partition is deleted, and checks the bucket.
func (c *cluster) awaitOnlyFence(id model.UUID) {
	c.Helper()
	c.await("the deletion of the tier", func() bool {
		d := c.running()[0].node.Parts().Metadata.Image().TierDeletion(id)
		return d != nil && d.Phase == metadata.TierFenced
	})
	require.Equal(c, []string{manifest.Key(model.PartitionID{Topic: id})}, c.bucket.Keys(manifest.TopicPrefix(id)))
}

func TestTierOfADeletedTopicGoesWithoutItsLeaderAndAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTieredCluster(t, []string{combined, combined, combined})
		defer c.close()
		c.createTiered("t", 1, "local.retention.bytes=1")
		c.fillTier("t", 0, 25)
		leader := c.leader("t", 0)
		c.awaitLocalStart("t", 20, leader)
		id := leader.node.Parts().Metadata.Image().Topic("t").TierID
		leader.kill(1, 0)
		c.await("a fenced leader", func() bool { return c.running()[0].node.Parts().Metadata.Image().Broker(leader.id).Fenced })
		c.setStoreAway(true)
		c.admin(func(ctx context.Context, a *kadm.Client) {
			_, err := a.DeleteTopic(ctx, "t")
			require.NoError(t, err)
		})
		time.Sleep(5 * time.Second)
		require.Len(t, c.bucket.Keys(manifest.TopicPrefix(id)), 3)
		require.True(t, slices.ContainsFunc(c.running(), func(n *clusterNode) bool { return len(n.node.Parts().TierStore.Problems()) > 0 }))

		c.each(func(n *clusterNode) error { // the record outlasts all processes
			if n.node == nil {
				return nil
			}
			if err := n.stop(); err != nil {
				return err
			}
			return n.start()
		})
		c.awaitOnlyFence(id)
	})
}

// Dynamic keys: remote.storage.enable remote.log.delete.on.disable
func TestTierTurnedOffAndOnBeginsAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTieredCluster(t, []string{combined, combined, combined})
		defer c.close()
		c.createTiered("t", 3, "local.retention.bytes=1")
		c.fillTier("t", 0, 25)
		c.awaitLocalStart("t", 20, c.running()...)
		first := c.storedManifest("t").Partition.Topic
		absent := c.nodes[c.leader("t", 0).id%3+1]
		require.NoError(t, absent.stop())

		c.setTopicConfigs("t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		c.awaitOnlyFence(first)
		c.setTopicConfigs("t", "remote.storage.enable=true")
		c.fillTier("t", 25, 45)
		require.NoError(t, absent.start())
		c.awaitInSync()
		for _, n := range c.running() {
			n.awaitTier("t", "the second tier", func(s tier.Status) bool { return s.LogStart == 20 && s.LocalStart == 40 })
		}
		m := c.storedManifest("t")
		require.NotEqual(t, first, m.Partition.Topic)
		require.Equal(t, []int64{20, 40}, []int64{m.LogStart, m.End})
		c.awaitOnlyFence(first)
	})
}

func TestOnlyBrokersNeedAStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTieredCluster(t, []string{controllerOnly, brokerOnly, brokerOnly})
		defer c.close()
		const off = "remote.log.storage.system.enable=false"
		require.NoError(t, c.nodes[1].stop())
		require.NoError(t, c.nodes[1].start(off))
		c.createTiered("t", 2)

		require.NoError(t, c.nodes[3].stop())
		require.NoError(t, c.nodes[3].start(off))
		c.admin(func(ctx context.Context, a *kadm.Client) {
			created, _ := a.CreateTopic(ctx, 1, 1, map[string]*string{"remote.storage.enable": new("true")}, "u")
			require.Contains(t, created.ErrMessage, "Broker 3 has no tiered storage")
		})
		require.Contains(t, fmt.Sprint(c.nodes[3].node.Parts().Problems.Problems()), "broker 3 has no tiered storage")
		c.fillTier("t", 0, 2)
		c.awaitInSync()
	})
}
