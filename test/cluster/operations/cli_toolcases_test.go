package operations

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kbroker/kbroker/test/internal/harness"
)

// These tests replay the first requests of Kafka Connect, Schema Registry, Debezium and web consoles, in their order.

// topicConfig returns a topic's settings as text.
func topicConfig(w *harness.World, admin *kadm.Client, topic string) map[string]string {
	w.Helper()
	all, err := admin.DescribeTopicConfigs(w.Context(), topic)
	require.NoError(w, err)
	require.NoError(w, all[0].Err)
	texts := map[string]string{}
	for _, c := range all[0].Configs {
		texts[c.Key] = c.MaybeValue()
	}
	return texts
}

func heartbeat(m *harness.GroupMember) error {
	m.Helper()
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group, req.MemberID, req.Generation = m.Group, m.ID, m.Generation
	resp, err := req.RequestWith(m.Context(), m.Client)
	require.NoError(m, err)
	return kerr.ErrorForCode(resp.ErrorCode)
}

// Two workers of Kafka Connect: three compacted topics, made when they are missing, and a group that shares work of its own kind.
// A worker refuses a topic whose cleanup.policy does not read exactly compact.
func TestConnectStartsOnAnEmptyBroker(t *testing.T) {
	harness.InWorld(t, func(w *harness.World, admin *kadm.Client) {
		for topic, partitions := range map[string]int32{"connect-configs": 1, "connect-offsets": 25, "connect-status": 5} {
			w.Create(topic, partitions, map[string]*string{"cleanup.policy": new("compact")})
			require.Equal(w, "compact", topicConfig(w, admin, topic)["cleanup.policy"])
			again, err := admin.CreateTopic(w.Context(), partitions, 1, nil, topic) // the other worker is as fast
			require.ErrorIs(w, err, kerr.TopicAlreadyExists, "%v", again)
		}
		w.Produce("by-hand", "somebody was faster, without the policy")
		require.Equal(w, "delete", topicConfig(w, admin, "by-hand")["cleanup.policy"])

		var workers [2]*harness.GroupMember
		for i := range workers {
			cl := w.Client()
			defer cl.Close()
			workers[i] = &harness.GroupMember{T: w.T, Client: cl, Kind: "connect", Group: "connect-cluster"}
		}
		first, second := workers[0], workers[1]
		require.Len(w, first.Join("sessioned"), 1)
		require.Equal(w, "all", first.Sync("sessioned", map[string]string{first.ID: "all"}))
		var joined sync.WaitGroup
		joined.Go(func() { second.Join("sessioned") })
		synctest.Wait()
		require.ErrorIs(w, heartbeat(first), kerr.RebalanceInProgress)
		members := first.Join("sessioned")
		joined.Wait()
		require.Len(w, members, 2)
		shares := map[string]string{}
		for i, m := range members {
			require.Equal(w, "of connect", string(m.ProtocolMetadata))
			shares[m.MemberID] = "connector " + strconv.Itoa(i)
		}
		joined.Go(func() { require.Equal(w, shares[second.ID], second.Sync("sessioned", nil)) })
		require.Equal(w, shares[first.ID], first.Sync("sessioned", shares))
		joined.Wait()
		groups, err := admin.DescribeGroups(w.Context(), "connect-cluster")
		require.NoError(w, err)
		require.Equal(w, []string{"Stable", "connect", "sessioned"},
			[]string{groups["connect-cluster"].State, groups["connect-cluster"].ProtocolType, groups["connect-cluster"].Protocol})
	})
}

// A schema registry keeps everything in one compacted partition, which it reads to the end of its own last record before it
// serves, and elects a leader by a group.
func TestSchemaRegistryStartsOnAnEmptyBroker(t *testing.T) {
	harness.InWorld(t, func(w *harness.World, admin *kadm.Client) {
		w.Create("_schemas", 1, map[string]*string{"cleanup.policy": new("compact")})
		require.Equal(w, "compact", topicConfig(w, admin, "_schemas")["cleanup.policy"])
		registry := &harness.GroupMember{T: w.T, Client: w.Client(kgo.DefaultProduceTopic("_schemas")), Kind: "sr", Group: "schema-registry"}
		defer registry.Client.Close()
		require.Len(w, registry.Join("v0"), 1)
		registry.Sync("v0", map[string]string{registry.ID: "leader"})
		noop := []byte(`{"keytype":"NOOP","magic":0}`)
		last, err := registry.Client.ProduceSync(w.Context(), &kgo.Record{Key: noop}).First()
		require.NoError(w, err, "a key without a value")
		require.Len(w, w.Consume("_schemas", 0, 1), int(last.Offset)+1)

		// Registered once, read for ever, though the same keys are written again and again.
		for i := range 50 {
			require.NoError(w, registry.Client.ProduceSync(w.Context(), &kgo.Record{Key: []byte(fmt.Sprint("schema ", i%10)), Value: []byte(fmt.Sprint(i))},
				&kgo.Record{Key: noop}).FirstErr())
		}
		_, err = admin.AlterTopicConfigs(w.Context(), []kadm.AlterConfig{{Name: "segment.ms", Value: new("60000")}, {Name: "min.cleanable.dirty.ratio", Value: new("0.01")},
			{Name: "retention.ms", Value: new("1000")}}, "_schemas")
		require.NoError(w, err)
		for range 3 {
			time.Sleep(time.Hour)
			require.NoError(w, registry.Client.ProduceSync(w.Context(), &kgo.Record{Key: noop}).FirstErr())
		}
		found := map[string]string{}
		reader := w.Client(kgo.ConsumeTopics("_schemas"))
		defer reader.Close()
		for records := 0; found["schema 9"] == ""; {
			reader.PollFetches(w.Context()).EachRecord(func(r *kgo.Record) { found[string(r.Key)] = string(r.Value); records++ })
			require.Less(w, records, 60, "compacted")
		}
		for i := range 10 {
			require.Equal(w, fmt.Sprint(40+i), found[fmt.Sprint("schema ", i)])
		}
	})
}

// Debezium reads the default replication factor, and creates a topic with unlimited retention.
func TestDebeziumMakesItsHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := harness.NewWorld(t, "log.retention.ms=3600000")
		w.Start()
		defer w.Stop()
		cl := w.Client()
		defer cl.Close()
		admin := kadm.NewClient(cl)
		brokers, err := admin.ListBrokers(w.Context())
		require.NoError(w, err)
		configs, err := admin.DescribeBrokerConfigs(w.Context(), brokers[0].NodeID)
		require.NoError(w, err)
		replicas := ""
		for _, c := range configs[0].Configs {
			if c.Key == "default.replication.factor" {
				replicas = c.MaybeValue()
			}
		}
		n, err := strconv.Atoi(replicas)
		require.NoError(w, err)
		keep := map[string]*string{"cleanup.policy": new("delete"), "retention.ms": new("9223372036854775807"), "retention.bytes": new("-1")}
		_, err = admin.CreateTopic(w.Context(), 1, int16(n), keep, "schema-changes")
		require.NoError(w, err)
		is := topicConfig(w, admin, "schema-changes")
		for key, want := range keep {
			require.Equal(w, *want, is[key])
		}
		w.Produce("schema-changes", "CREATE TABLE")
		w.Produce("others", "anything")
		time.Sleep(2 * time.Hour)
		require.Equal(w, []string{"CREATE TABLE"}, w.Consume("schema-changes", 0, 1))
		starts, err := admin.ListStartOffsets(w.Context(), "others")
		require.NoError(w, err)
		o, _ := starts.Lookup("others", 0)
		require.Equal(w, int64(1), o.Offset, "others follow the broker's retention")
	})
}

// A web console asks for the cluster, its authorized operations, the controller's documented settings, sizes, ACLs, and groups with
// their lag. This cluster has no authorizer, and the error code must tell the console that.
func TestWebConsolesFindWhatTheyShow(t *testing.T) {
	harness.InWorld(t, func(w *harness.World, admin *kadm.Client) {
		w.Create("t", 2, nil)
		w.Produce("t", harness.Noise(5000))
		var o kadm.Offsets
		o.Add(kadm.Offset{Topic: "t", Partition: 0, At: 0, LeaderEpoch: -1})
		_, err := admin.CommitOffsets(w.Context(), "g", o)
		require.NoError(w, err)
		cl := w.Client()
		defer cl.Close()

		cluster := kmsg.NewPtrDescribeClusterRequest()
		cluster.IncludeClusterAuthorizedOperations = true
		c, err := cluster.RequestWith(w.Context(), cl)
		require.NoError(w, err)
		require.Equal(w, w.Node.Parts().Disks.ClusterID(), c.ClusterID)
		require.Positive(w, c.ClusterAuthorizedOperations)
		require.Len(w, c.Brokers, 1)
		require.Equal(w, c.Brokers[0].NodeID, c.ControllerID)

		configs := kmsg.NewPtrDescribeConfigsRequest()
		configs.IncludeSynonyms, configs.IncludeDocumentation = true, true
		res := kmsg.NewDescribeConfigsRequestResource()
		res.ResourceType, res.ResourceName = kmsg.ConfigResourceTypeBroker, fmt.Sprint(c.ControllerID)
		configs.Resources = append(configs.Resources, res)
		d, err := configs.RequestWith(w.Context(), cl)
		require.NoError(w, err)
		values := map[string]string{}
		for _, x := range d.Resources[0].Configs {
			require.NotEmpty(w, x.Documentation, x.Name)
			require.NotZero(w, x.ConfigType, x.Name)
			if x.Value != nil {
				values[x.Name] = *x.Value
			}
		}
		require.Equal(w, "true", values["delete.topic.enable"])
		require.Greater(w, len(d.Resources[0].Configs), 200)

		acls := kmsg.NewPtrDescribeACLsRequest()
		acls.ResourceType, acls.ResourcePatternType, acls.Operation, acls.PermissionType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny, kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
		a, err := acls.RequestWith(w.Context(), cl)
		require.NoError(w, err)
		require.Equal(w, kerr.SecurityDisabled.Code, a.ErrorCode)
		dirs, err := admin.DescribeAllLogDirs(w.Context(), nil)
		require.NoError(w, err)
		require.Greater(w, dirs[c.ControllerID].Size(), int64(5000))
		lags, err := admin.Lag(w.Context(), "g")
		require.NoError(w, err)
		require.NoError(w, lags.Error())
		require.Equal(w, int64(1), lags["g"].Lag.Total())
	})
}

// Consumers commit all day, and only the last offset of each remains.
func TestTheOffsetsTopicStaysSmall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := harness.NewWorld(t, "offsets.topic.num.partitions=1", "offsets.topic.segment.bytes=1") // the least that a topic may have
		w.Start()
		defer w.Stop()
		cl := w.Client()
		defer cl.Close()
		admin := kadm.NewClient(cl)
		size := func() int64 {
			dirs, err := admin.DescribeAllLogDirs(w.Context(), nil)
			require.NoError(w, err)
			return dirs[1].Size() // the other topic is empty
		}
		w.Create("t", 1, nil)
		commit := func(i int) error {
			var o kadm.Offsets
			o.Add(kadm.Offset{Topic: "t", Partition: 0, At: int64(i), LeaderEpoch: -1, Metadata: harness.Noise(4000)})
			return admin.CommitAllOffsets(w.Context(), fmt.Sprint("g", i%3), o)
		}
		require.Eventually(w, func() bool { return commit(0) == nil }, time.Minute, time.Second, "the topic is made for the first group")
		for i := range 2000 {
			require.NoError(w, commit(i))
		}
		full := size()
		time.Sleep(10 * time.Minute)
		require.Less(w, size(), full/4, "of %d bytes", full)
		offsets, err := admin.FetchOffsets(w.Context(), "g1")
		require.NoError(w, err)
		at, _ := offsets.Lookup("t", 0)
		require.Equal(w, int64(1999), at.At)
	})
}

// A client that connects while the broker starts waits for all of it, instead of learning half of what it serves.
func TestClientsOfAStartingBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := harness.NewWorld(t)
		full := 0
		for range 5 {
			cl := w.Client()
			served := make(chan int, 1)
			go func() {
				for {
					if resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(context.Background(), cl); err == nil {
						served <- len(resp.ApiKeys)
						return
					}
					time.Sleep(100 * time.Microsecond) // Virtual time stands still while a goroutine spins, and the start has timers.
				}
			}()
			w.Start()
			n := <-served
			require.Greater(t, n, 40)
			require.True(t, full == 0 || n == full, "%d APIs, then %d", full, n)
			full = n
			cl.Close()
			w.Stop()
		}
	})
}

// Clients of ten years do their daily work.
func TestClientsOfEveryAge(t *testing.T) {
	for name, v := range map[string]*kversion.Versions{
		"0.11": kversion.V0_11_0(), "1.0": kversion.V1_0_0(), "2.1": kversion.V2_1_0(), "2.8": kversion.V2_8_0(), "3.3": kversion.V3_3_0(),
		"3.9": kversion.V3_9_0(), "newest": kversion.Stable(),
	} {
		t.Run(name, func(t *testing.T) {
			harness.InWorld(t, func(w *harness.World, _ *kadm.Client) {
				cl := w.Client(kgo.MaxVersions(v), kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.DefaultProduceTopic("t"),
					kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())
				defer cl.Close()
				admin := kadm.NewClient(cl)
				_, err := admin.CreateTopic(w.Context(), 1, 1, nil, "t")
				require.NoError(w, err)
				require.NoError(w, cl.ProduceSync(w.Context(), kgo.StringRecord("a"), kgo.StringRecord("b")).FirstErr())
				for n := 0; n < 2; {
					fs := cl.PollFetches(w.Context())
					require.NoError(w, fs.Err())
					n += fs.NumRecords()
				}
				require.NoError(w, cl.CommitUncommittedOffsets(w.Context()))
				offsets, err := admin.FetchOffsets(w.Context(), "g")
				require.NoError(w, err)
				at, _ := offsets.Lookup("t", 0)
				require.Equal(w, int64(2), at.At)
				require.Equal(w, "delete", topicConfig(w, admin, "t")["cleanup.policy"])
				_, err = admin.DeleteTopic(w.Context(), "t")
				require.NoError(w, err)
			})
		})
	}
}
