package cluster

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

const tierSwitch = "remote.log.storage.system.enable=true"

// newTieredCluster starts a cluster whose nodes share a bucket in memory.
func newTieredCluster(t *testing.T, roles []string, settings ...string) *cluster {
	t.Helper()
	return newCluster(t, roles, append([]string{
		tierSwitch, "remote.log.storage.url=file:///tier", "remote.log.manager.task.interval.ms=1000",
		"remote.log.delete.grace.ms=5000",
	}, settings...)...)
}

func (n *clusterNode) connectToBucket() objectstore.Store {
	if n.c.bucket == nil {
		return nil
	}
	n.store = n.c.bucket.Client(nil)
	return n.store
}

// setStoreAway cuts all running nodes off from the bucket, or ends that.
func (c *cluster) setStoreAway(away bool) {
	for _, n := range c.running() {
		n.store.SetAway(away)
	}
}

// createTiered creates a tiered topic with one partition. Each config is "key=value".
func (c *cluster) createTiered(name string, replicas int16, configs ...string) {
	c.Helper()
	all := map[string]*string{"remote.storage.enable": new("true"), "segment.bytes": new("1048576")}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		all[key] = &value
	}
	c.await("a store for the cluster", func() bool {
		return !c.running()[0].node.Parts().Metadata.Image().TierStore().Owner.IsZero()
	})
	c.admin(func(ctx context.Context, a *kadm.Client) {
		resp, err := a.CreateTopics(ctx, 1, replicas, all, name)
		require.NoError(c, err)
		require.NoError(c, resp.Error())
	})
	c.leader(name, 0)
	c.awaitInSync()
}

// setTopicConfigs changes the configs of a topic. Each is "key=value".
func (c *cluster) setTopicConfigs(topic string, configs ...string) {
	c.Helper()
	var changes []kadm.AlterConfig
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		changes = append(changes, kadm.AlterConfig{Name: key, Value: &value})
	}
	c.admin(func(ctx context.Context, a *kadm.Client) {
		resp, err := a.AlterTopicConfigs(ctx, changes, topic)
		require.NoError(c, err)
		require.NoError(c, resp[0].Err, resp[0].ErrMessage)
	})
}

// tierRecordBytes makes ten records fill a segment of createTiered.
const tierRecordBytes = 100_000

// tierRecord returns a record whose key is its number.
func tierRecord(topic string, number int) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: []byte(strconv.Itoa(number)), Value: make([]byte, tierRecordBytes)}
}

// tierProducer returns a client whose batches keep their size.
func (c *cluster) tierProducer(opts ...kgo.Opt) *kgo.Client {
	return c.client(append(opts, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))...)
}

// fillTier writes the records with the numbers from from up to to, one in each batch.
func (c *cluster) fillTier(topic string, from, to int) {
	c.Helper()
	cl := c.tierProducer()
	defer cl.Close()
	c.fillTierWith(cl, topic, from, to)
}

func (c *cluster) fillTierWith(cl *kgo.Client, topic string, from, to int) {
	c.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	for i := from; i < to; i++ {
		require.NoError(c, cl.ProduceSync(ctx, tierRecord(topic, i)).FirstErr())
	}
}

// tierStatus returns that of partition 0 on a node. It is zero if the node has no such tier.
func (n *clusterNode) tierStatus(topic string) tier.Status {
	t := n.node.Parts().Metadata.Image().Topic(topic)
	if t == nil {
		return tier.Status{}
	}
	status, _ := n.node.Parts().Broker.TierStatus(model.PartitionID{Topic: t.ID})
	return status
}

// awaitTier waits until the tier of partition 0 on a node is as wanted.
func (n *clusterNode) awaitTier(topic, what string, ok func(tier.Status) bool) {
	n.c.Helper()
	for range 3000 {
		if ok(n.tierStatus(topic)) {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	n.c.Fatalf("not within five minutes on node %d: %s: %+v", n.id, what, n.tierStatus(topic))
}

// awaitLocalStart waits until the disks of some nodes begin at an offset.
func (c *cluster) awaitLocalStart(topic string, offset int64, nodes ...*clusterNode) {
	c.Helper()
	for _, n := range nodes {
		n.awaitTier(topic, fmt.Sprint("local start ", offset), func(s tier.Status) bool { return s.LocalStart == offset })
	}
}

// storedManifest returns the manifest of partition 0 that the bucket has.
func (c *cluster) storedManifest(topic string) *manifest.Manifest {
	c.Helper()
	id := model.PartitionID{Topic: c.running()[0].node.Parts().Metadata.Image().Topic(topic).TierID}
	stored, err := bucket.Load(context.Background(), c.bucket, id, nil)
	require.NoError(c, err)
	return stored.Manifest
}
