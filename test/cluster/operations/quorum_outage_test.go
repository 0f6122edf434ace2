package operations

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/server/api"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/requestgen"
)

// briefWait is what an outage of the controllers may cost requests of one kind.
const briefWait = 500*time.Millisecond + noDelay

// forwardedByKafka are the requests that wait for the controller on Apache Kafka.
var forwardedByKafka = []kmsg.Key{
	kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions, kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs,
	kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.ElectLeaders, kmsg.AlterPartitionAssignments,
	kmsg.ListPartitionReassignments, kmsg.AlterClientQuotas, kmsg.AlterUserSCRAMCredentials, kmsg.DescribeQuorum, kmsg.UpdateFeatures,
	kmsg.UnregisterBroker, kmsg.UnregisterController, kmsg.AddRaftVoter, kmsg.RemoveRaftVoter,
}

// loneBroker is a cluster of one broker, whose only controller can fail.
type loneBroker struct {
	*harness.Cluster
	pool *peer.Pool
}

// inOutages runs a test with a controller that is killed, and with one that stops answering. fail begins the outage.
func inOutages(t *testing.T, test func(o loneBroker, fail func())) {
	for name, fail := range map[string]func(*harness.Node){"killed": (*harness.Node).KillProcess, "silent": (*harness.Node).Isolate} {
		t.Run(name, func(t *testing.T) {
			inRacks(t, "-", 1, func(c *harness.Cluster) {
				o := loneBroker{c, peer.NewPool(peer.Options{Dial: c.Dial})}
				defer o.pool.Close()
				c.CreateTopic("t", 1, 1)
				test(o, func() { fail(c.Nodes[2]) })
			}, "auto.create.topics.enable=true", "group.initial.rebalance.delay.ms=0", "offsets.topic.replication.factor=1",
				"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "share.coordinator.state.topic.replication.factor=1")
		})
	}
}

func (o loneBroker) ask(req kmsg.Request) (kmsg.Response, time.Duration) {
	began := time.Now()
	resp, err := o.pool.Do(o.Context(), harness.HostOf(1)+":9092", req)
	require.NoError(o, err, kmsg.NameForKey(req.Key()))
	return resp, time.Since(began)
}

func (o loneBroker) endOutage() {
	o.Net.HealAll()
	if len(o.Running()) == 1 {
		require.NoError(o, o.Nodes[2].Start())
	}
	time.Sleep(time.Minute)
}

func metadataOf(topic string) *kmsg.MetadataRequest {
	return &kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
}

func streamsJoinWith(changelog string) *kmsg.StreamsGroupHeartbeatRequest {
	join := requestgen.Plausible(kmsg.StreamsGroupHeartbeat.Int16(), 0).(*kmsg.StreamsGroupHeartbeatRequest)
	join.Group, join.Topology.Subtopologies = changelog, []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
		{SubtopologyID: "0", SourceTopics: []string{"t"}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: changelog}}}}
	return join
}

// api.A10. Responses come in order, so what these requests wait is also what a Produce behind them waits.
func TestMissingTopicsHoldUpNoConnectionWhileNoControllerIsActive(t *testing.T) {
	for name, c := range map[string]struct {
		request func(i int) kmsg.Request
		creates string
	}{
		"one topic":   {func(int) kmsg.Request { return metadataOf("new") }, "new"},
		"many topics": {func(i int) kmsg.Request { return metadataOf(fmt.Sprint("new-", i)) }, "new-0"},
		"coordinators": {func(int) kmsg.Request {
			return &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorType: 1, CoordinatorKeys: []string{"a", "b", "c"}}
		}, model.TransactionStateTopic},
		"streams": {func(int) kmsg.Request { return streamsJoinWith("changelog") }, "changelog"},
		"share":   {func(int) kmsg.Request { return requestgen.Plausible(kmsg.ShareGroupHeartbeat.Int16(), 1) }, model.ShareGroupStateTopic},
	} {
		t.Run(name, func(t *testing.T) {
			inOutages(t, func(o loneBroker, fail func()) {
				o.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
				time.Sleep(time.Second)
				fail()
				var total time.Duration
				for i := range 60 { // librdkafka asks twice a second.
					_, took := o.ask(c.request(i))
					total += max(0, took-noDelay)
					time.Sleep(500 * time.Millisecond)
				}
				require.Less(o, total, briefWait)
				o.endOutage()
				o.ask(c.request(0))
				time.Sleep(time.Second)
				require.NotNil(o, o.Nodes[1].Node.Parts().Metadata.Image().Topic(c.creates))

				resp, took := o.ask(metadataOf("later"))
				require.NoError(o, kerr.ErrorForCode(resp.(*kmsg.MetadataResponse).Topics[0].ErrorCode), "the first answer has the topic again")
				require.Less(o, took, briefWait)
			})
		})
	}
}

// api.A10
func TestOnlyWhatKafkaForwardsWaitsForAController(t *testing.T) {
	for _, hasCoordinators := range []bool{false, true} {
		t.Run(fmt.Sprint("coordinators=", hasCoordinators), func(t *testing.T) {
			inOutages(t, func(o loneBroker, fail func()) {
				if hasCoordinators {
					o.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: "t"})
					o.ask(&kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: "t", CoordinatorType: 1})
					o.ask(requestgen.Plausible(kmsg.ShareGroupHeartbeat.Int16(), 1))
					time.Sleep(time.Second)
				}
				fail()
				for _, req := range requestsToABroker(o.Nodes[1].Node.Parts().Metadata.Image().Topic("t").ID) {
					_, took := o.ask(req)
					assert.Less(o, took, briefWait, kmsg.NameForKey(req.Key()))
				}
			})
		})
	}
}

// requestsToABroker has each request that Apache Kafka does not forward, once without lists and once about a partition of the topic t.
func requestsToABroker(topicID [16]byte) (all []kmsg.Request) {
	for _, a := range api.NewTable(api.AtBrokers).Public() {
		if key := kmsg.Key(a.Key); slices.Contains(forwardedByKafka, key) || key == kmsg.SASLHandshake || key == kmsg.SASLAuthenticate {
			continue
		}
		filled := requestgen.Plausible(a.Key, a.Max)
		for _, f := range slices.Concat(requestgen.Fields(a.Key, reflect.Int32), requestgen.Fields(a.Key, reflect.String)) {
			f.In(filled)
		}
		for _, f := range requestgen.Fields(a.Key, reflect.Array) {
			f.In(filled).Set(reflect.ValueOf(topicID))
		}
		all = append(all, requestgen.Plausible(a.Key, a.Max), filled)
	}
	return append(all, metadataOf("new"), streamsJoinWith("changelog"))
}
