package cluster

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node/disks"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/takeover/kraft/follow"
	"github.com/kbroker/kbroker/internal/takeover/kraft/split"
	"github.com/kbroker/kbroker/internal/takeover/live"
)

// writeOne writes a record to partition 0 and returns its offset.
func (c *kraftCluster) writeOne(topic string) int64 {
	c.Helper()
	cl := c.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(time.Minute))
	defer cl.Close()
	r, err := cl.ProduceSync(c.Context(), &kgo.Record{Topic: topic, Value: []byte("v")}).First()
	require.NoError(c, err)
	return r.Offset
}

func TestKRaftBrokersServeThroughAnElectionAndACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newKRaftCluster(t, []string{brokerOnly, brokerOnly, controllerOnly, controllerOnly}, "offsets.topic.replication.factor=2")
		defer c.close()
		require.True(t, c.nodes[1].node.Parts().Broker.Image().UnderKRaft())
		require.False(t, c.kafka.Image().IsKafkaBroker(1))
		require.NoError(t, c.nodes[1].node.Ready())
		c.createTopic("orders", 1, 2)
		require.EqualValues(t, 0, c.writeOne("orders"))

		c.stopVoter[3]()
		c.kafka.Elect(4)
		c.admin(func(ctx context.Context, a *kadm.Client) {
			var offsets kadm.Offsets
			offsets.AddOffset("orders", 0, 1, -1)
			require.NoError(t, a.CommitAllOffsets(ctx, "readers", offsets))
		})
		leader := c.leader("orders", 0)
		leader.kill(1, 0)
		c.await("another leader", func() bool { return c.leader("orders", 0) != leader })
		require.EqualValues(t, 1, c.writeOne("orders"))
		c.kafka.Compact()
		require.NoError(t, leader.start())
		c.awaitInSync()
		require.EqualValues(t, 2, c.writeOne("orders"))
	})
}

func TestKRaftBrokerKeepsWhatKafkaHasWrittenMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newKRaftCluster(t, []string{brokerOnly, controllerOnly})
		defer c.close()
		n := c.nodes[1]
		c.createTopic("orders", 1, 1)
		c.writeOne("orders")
		require.NoError(t, n.stop())
		// Kafka has registered last, and has ignored an outdated checkpoint and plan of kbroker's.
		b := c.kafka.Image().Broker(1)
		c.kafka.Commit(&kraft.RegisterBroker{BrokerID: 1, BrokerEpoch: b.Epoch, Fenced: b.Fenced, LogDirs: b.LogDirs})
		c.leaveKafkaFiles(n)
		for _, file := range n.pathsIn("/data/orders-0", ".deleted") { // Kafka removes these when it opens a log.
			require.NoError(t, n.disk.Remove(file))
		}
		require.NoError(t, vfs.WriteFileAtomic(n.disk, "/data/"+string(logdir.Incarnations), []byte("0\n0\n")))
		require.NoError(t, vfs.WriteFileAtomic(n.disk, "/data/orders-0/segments.plan", []byte(`{"version":1,"remove":[0]}`)))
		old := "/data/orders-0/" + kraft.SegmentName(9)
		require.NoError(t, vfs.WriteFile(n.disk, old, []byte{11: 22, 16: 1, 33: 0})) // a message of format 1
		require.ErrorContains(t, n.start(), "orders")
		require.True(t, c.kafka.Image().IsKafkaBroker(1), "it has not registered")
		require.NoError(t, n.disk.Remove(old))
		require.NoError(t, vfs.WriteFile(n.disk, "/broken", nil))
		require.ErrorContains(t, n.start("log.dirs=/data,/broken"), "needs all of log.dirs; repair /broken")
		require.NoError(t, n.start())
		require.EqualValues(t, 1, c.writeOne("orders"))
	})
}

func TestKRaftBrokerKeepsItsCheckpointsWithoutItsImageFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newKRaftCluster(t, []string{brokerOnly, controllerOnly})
		defer c.close()
		n, unverified := c.nodes[1], "/data/"+string(logdir.Unverified)
		require.NoError(t, errors.Join(n.stop(), n.disk.Remove("/data/"+follow.ImageFile), vfs.WriteFileAtomic(n.disk, unverified, []byte("0\n0\n"))))
		o, err := n.options()
		require.NoError(t, err)
		dirs := disks.New(o.FS, o.Config, o.Logger)
		require.NoError(t, dirs.Open(true))
		starting := live.New(live.Options{FS: o.FS, Config: o.Config, Dirs: dirs.Logs, Logger: o.Logger})
		require.NoError(t, errors.Join(starting.Admit(c.kafka.Image()), dirs.CloseUnused()))
		_, err = n.disk.Stat(unverified)
		require.NoError(t, err)
	})
}

func TestKRaftRefusalsComeBeforeTheRegistration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newKRaftCluster(t, []string{brokerOnly, controllerOnly})
		defer c.close()
		n := c.nodes[1]
		c.createTopic("orders", 1, 1)
		require.NoError(t, n.stop())
		epoch, files := c.kafka.Image().Broker(1).Epoch, n.disk.String()
		require.ErrorContains(t, n.start("client.quota.callback.class=com.example.Quotas"), "client.quota.callback.class=com.example.Quotas")
		c.kafka.Commit(kraft.FromMetadata(&metadata.ConfigRecord{
			Resource: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: "orders"}, Key: "remote.storage.enable", Value: new("true"),
		}))
		require.ErrorContains(t, n.start(), "topic orders: it uses tiered storage")
		require.Equal(t, epoch, c.kafka.Image().Broker(1).Epoch)
		require.Equal(t, files, n.disk.String())
	})
}

// A new cluster may have been given the id of Kafka's, as with CLUSTER_ID in a container.
func TestKRaftDirectoryIsRefusedUnderOtherControllers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newKRaftCluster(t, []string{brokerOnly, controllerOnly})
		defer c.close()
		n := c.nodes[1]
		require.NoError(t, n.stop())
		c.leaveKafkaFiles(n)
		require.NoError(t, n.disk.Remove("/data/"+follow.ImageFile))
		require.ErrorIs(t, n.start(fmt.Sprintf("controller.quorum.voters=%d@%s:9093", c.decider.id, hostOf(c.decider.id))), logdir.ErrForeign)
	})
}

func TestKRaftCombinedNodeRunsOnceItIsSplit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newKRaftCluster(t, []string{combined})
		defer c.close()
		n := c.nodes[1]
		c.leaveKafkaFiles(n)
		require.ErrorContains(t, n.start(), "kbroker takeover split")
		o, err := n.options()
		require.NoError(t, err)
		require.NoError(t, split.Do(n.disk, &o.Config.Node, "/controller", nil))
		require.NoError(t, n.start())
		c.createTopic("orders", 1, 1)
		require.EqualValues(t, 0, c.writeOne("orders"))
	})
}

func TestKRaftBrokerFitsForwardedRequestsToTheController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newKRaftCluster(t, []string{brokerOnly, controllerOnly})
		defer c.close()
		n, cl := c.nodes[1].node, c.client()
		defer cl.Close()
		versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(t.Context(), cl)
		require.NoError(t, err)
		require.Contains(t, versions.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: kmsg.UpdateFeatures.Int16(), MaxVersion: 1})
		_, err = n.Parts().Links.Router.Forward(t.Context(), identity.Caller{Principal: identity.Anonymous()}, &kmsg.UpdateFeaturesRequest{Version: 2})
		require.ErrorIs(t, err, kerr.UnsupportedVersion)

		user := kadm.UpsertSCRAM{User: "ada", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}
		altered, err := kadm.NewClient(cl).AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{user})
		require.NoError(t, errors.Join(err, altered.Error()))
		require.Equal(t, c.kafka.Image().Offset(), n.Parts().Broker.Image().Offset(), "a client reads its own change")

		c.stopVoter[2]() // the broker must refuse these by itself
		set := func(key string) []kadm.AlterConfig { return []kadm.AlterConfig{{Name: key, Value: new("x")}} }
		refused, err := kadm.NewClient(cl).AlterBrokerConfigs(t.Context(), set("log.retention.ms"))
		require.NoError(t, err)
		require.ErrorIs(t, refused[0].Err, kerr.InvalidRequest)
	})
}

func TestKRaftHeartbeatsNameCordonedDirectoriesByLevel(t *testing.T) {
	one := [][16]byte{model.NewUUID()}
	for _, tc := range []struct {
		level, version int16
		cordoned, sent [][16]byte
	}{{29, 1, one, nil}, {30, 2, one, one}, {30, 2, nil, [][16]byte{}}} {
		img, _, err := kraft.NewState("c").Image().Apply([]metadata.Record{&metadata.FeatureRecord{Name: metadata.FeatureMetadataVersion, Level: tc.level}})
		require.NoError(t, err)
		req := &kmsg.BrokerHeartbeatRequest{Version: int16(1 + len(tc.cordoned)), CordonedLogDirs: tc.cordoned}
		live.FitRequest(img, req)
		require.Equal(t, &kmsg.BrokerHeartbeatRequest{Version: tc.version, CordonedLogDirs: tc.sent}, req)
	}
}
