package clustertest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/balancer"
	"github.com/kbroker/kbroker/internal/admin/health"
	"github.com/kbroker/kbroker/internal/admin/moves"
	"github.com/kbroker/kbroker/internal/base/model"
)

const (
	topicResource  = kmsg.ConfigResourceTypeTopic
	brokerResource = kmsg.ConfigResourceTypeBroker
)

func TestLifeOfATopic(t *testing.T) {
	onCluster(t, 1, func(ctx context.Context, c *cluster) {
		spec := admin.NewTopic{Partitions: 1, ReplicationFactor: 1, Configs: map[string]*string{"retention.ms": new("3600000")}}
		created, err := c.CreateTopics(ctx, spec, "t", "a b")
		require.ErrorIs(c, err, kerr.InvalidTopicException)
		require.Len(c, created, 1, "one refusal does not hide the other topic")
		spec.IfNotExists = true
		created, err = c.CreateTopics(ctx, spec, "t")
		require.NoError(c, err)
		require.Equal(c, []admin.CreatedTopic{{Topic: "t", Existed: true}}, created)

		grown, err := c.AddPartitions(ctx, 2, nil, "t", "none")
		require.NoError(c, err)
		require.Equal(c, []string{"t"}, grown.Succeeded())
		require.EqualError(c, grown.Err(), "topic none does not exist (UNKNOWN_TOPIC_OR_PARTITION)")

		require.NoError(c, c.AlterConfig(ctx, topicResource, "t", admin.DeleteConfig("retention.ms"), admin.SetConfig("segment.ms", "9000000")))
		refusal, ok := errors.AsType[*admin.Refusal](c.AlterConfig(ctx, topicResource, "t", admin.SetConfig("segment.ms", "x")))
		require.True(c, ok)
		require.Contains(c, refusal.Message, "segment.ms")

		c.fill("t", 5)
		plan, err := c.PlanTruncation(ctx, kadm.TopicsSet{"t": {0: {}}}, 2, time.Time{})
		require.NoError(c, err)
		_, err = c.Truncate(ctx, plan)
		require.NoError(c, err)
		topics, err := c.DescribeTopics(ctx)
		require.NoError(c, err)
		require.Equal(c, map[string]string{"segment.ms": "9000000"}, topics[0].Configs)
		require.Len(c, topics[0].Partitions, 2)
		require.Equal(c, []int64{2, 5}, []int64{topics[0].Partitions[0].Start, topics[0].Partitions[0].End})

		deleted, err := c.DeleteTopics(ctx, "t")
		require.NoError(c, errors.Join(err, deleted.Err()))
		c.settle()
		left, err := c.Topics(ctx, false)
		require.NoError(c, err)
		require.Empty(c, left)
	})
}

func TestResetOfAGroup(t *testing.T) {
	onCluster(t, 1, func(ctx context.Context, c *cluster) {
		c.create("t", []int32{1})
		begin := time.Now()
		c.fill("t", 10)
		in := kadm.TopicsSet{"t": {0: {}}}
		_, err := c.Truncate(ctx, []admin.Truncation{{Topic: "t", To: 2}})
		require.NoError(c, err)
		_, err = c.PlanReset(ctx, in, nil, admin.Reset{Kind: admin.ResetByShift})
		require.ErrorIs(c, err, admin.ErrNothingToShift)
		_, err = c.PlanReset(ctx, kadm.TopicsSet{"t": {1: {}}}, nil, admin.Reset{})
		require.EqualError(c, err, "topic t partition 1: does not exist")

		require.NoError(c, c.ResetOffsets(ctx, &admin.Group{Group: "g"}, []admin.OffsetMove{{Topic: "t", To: 6}}))
		committed, err := c.GroupOffsets(ctx, "g", "")
		require.NoError(c, err)
		for _, tc := range []struct {
			rule admin.Reset
			want int64
		}{
			{admin.Reset{Kind: admin.ResetToEarliest}, 2}, {admin.Reset{Kind: admin.ResetToLatest}, 10},
			{admin.Reset{Kind: admin.ResetToCurrent}, 6}, {admin.Reset{Kind: admin.ResetToOffset, Offset: 1}, 2},
			{admin.Reset{Kind: admin.ResetByShift, Shift: -3}, 3}, {admin.Reset{Kind: admin.ResetByShift, Shift: math.MaxInt64}, 10},
			{admin.Reset{Kind: admin.ResetToTime, Time: begin.Add(3500 * time.Millisecond)}, 4},
			{admin.Reset{Kind: admin.ResetToTime, Time: begin.Add(time.Hour)}, 10},
			{admin.Reset{Kind: admin.ResetToTime, Time: time.UnixMilli(-1)}, 2},
			{admin.Reset{Kind: admin.ResetToOffsets, Offsets: map[model.TopicPartition]int64{{Topic: "t"}: 7}}, 7},
		} {
			moves, err := c.PlanReset(ctx, in, committed, tc.rule)
			require.NoError(c, err)
			require.Equal(c, []admin.OffsetMove{{Topic: "t", From: 6, To: tc.want}}, moves, "%+v", tc.rule)
		}

		member := c.connect(address(1), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit()).Kgo
		require.NoError(c, member.PollFetches(ctx).Err())
		groups, err := c.DescribeGroups(ctx, "g", "none")
		require.ErrorContains(c, err, "group none does not exist")
		require.EqualValues(c, 4, groups[0].Lag)
		require.ErrorIs(c, c.ResetOffsets(ctx, groups[0], nil), admin.ErrGroupActive)
		_, err = c.DeleteGroups(ctx, "g")
		require.ErrorIs(c, err, kerr.NonEmptyGroup)
		member.Close()
		gone, err := c.DeleteGroups(ctx, "g")
		require.NoError(c, err)
		require.Equal(c, []string{"g"}, gone)
	})
}

func TestDrainAndRemoveABroker(t *testing.T) {
	onCluster(t, 3, func(ctx context.Context, c *cluster) {
		c.create("t", []int32{3, 1})
		c.fill("t", 2)
		require.ErrorContains(c, moves.RemoveBroker(ctx, c.Client, 3, false), "still has replicas")
		c.stop(3)
		c.settle()
		h, err := health.Check(ctx, c.Client)
		require.NoError(c, err)
		require.False(c, h.Healthy)
		require.Equal(c, []string{"t-0"}, h.UnderReplicated)
		require.Equal(c, "broker-down", h.Findings[0].Code)
		require.Contains(c, h.Findings[0].Message, "run kbroker broker drain 3, then kbroker broker remove 3")

		require.NoError(c, c.Cordon(ctx, 3, true))
		p, err := moves.Propose(ctx, c.Client, moves.Goal{Drain: []int32{3}, Options: balancer.Options{OnlyRequired: true}})
		require.NoError(c, err)
		require.ElementsMatch(c, []int32{1, 2}, p.Moves[0].To)
		started, err := moves.Start(ctx, c.Client, p.Moves, 1<<20)
		require.NoError(c, err)
		require.Equal(c, "0:2", c.property(topicResource, "t", "follower.replication.throttled.replicas"))
		require.NoError(c, (&moves.Mover{Moves: started}).Await(ctx, c.Client, time.Minute, func([]moves.Reassignment) {}))
		require.Empty(c, c.property(topicResource, "t", "follower.replication.throttled.replicas"))

		require.NoError(c, moves.RemoveBroker(ctx, c.Client, 3, false))
		c.settle()
		h, err = health.Check(ctx, c.Client)
		require.NoError(c, err)
		require.True(c, h.Healthy, h.Findings)
	})
}

func TestPartitionWithoutALeaderIsGivenUpAsAdvised(t *testing.T) {
	onCluster(t, 2, func(ctx context.Context, c *cluster) {
		c.create("t", []int32{1}, []int32{2})
		c.stop(2)
		c.settle()
		p, err := moves.Propose(ctx, c.Client, moves.Goal{Drain: []int32{2}, Options: balancer.Options{OnlyRequired: true}})
		require.NoError(c, err)
		require.Contains(c, p.Obstacles[0], "kbroker reassign start t:1=1, then kbroker leader elect t:1 --unclean")

		p, err = moves.ProposeAssignments(ctx, c.Client, []balancer.Move{{Topic: "t", Partition: 1, To: []int32{1}}})
		require.NoError(c, err)
		_, err = moves.Start(ctx, c.Client, p.Moves, 0)
		require.NoError(c, err)
		c.settle()
		elected, err := moves.ElectLeaders(ctx, c.Client, kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}, 1: {}}})
		require.NoError(c, err)
		require.Equal(c, []string{"t-1"}, elected)
	})
}

func TestHealthWithoutAControllerShowsNoClientErrors(t *testing.T) {
	onCluster(t, 2, func(ctx context.Context, c *cluster) {
		c.stop(1)
		a := c.connect(address(2))
		defer a.Kgo.Close()
		ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		h, err := health.Check(ctx, a)
		require.NoError(c, err)
		require.EqualValues(c, "quorum-unavailable", h.Findings[0].Code)
		for _, f := range h.Findings {
			assert.NotRegexp(c, "context deadline|dial |i/o timeout|shard", f.Message)
		}
	})
}

func TestThrottleOfKafkasTool(t *testing.T) {
	onCluster(t, 2, func(ctx context.Context, c *cluster) {
		const leaders, rate = "leader.replication.throttled.replicas", "leader.replication.throttled.rate"
		c.create("t", []int32{1})
		var many []balancer.Move
		for p := range int32(3000) {
			many = append(many, balancer.Move{Topic: "t", Partition: p, From: []int32{1, 3, 4}, To: []int32{2}})
		}
		require.NoError(c, moves.ReplaceThrottle(ctx, c.Client, many, []int32{2}, 5000), "the list must be cut to the length of a config value")
		require.NoError(c, moves.ReplaceThrottle(ctx, c.Client, many[:1], []int32{2}, 5000))
		require.Equal(c, "0:1,0:3,0:4", c.property(topicResource, "t", leaders))
		require.Equal(c, "5000", c.property(brokerResource, "2", rate))
		require.NotEqual(c, "5000", c.property(brokerResource, "1", rate))

		require.NoError(c, errors.Join(moves.RemoveThrottleRates(ctx, c.Client, []int32{1, 2}), moves.RemoveThrottleLists(ctx, c.Client, []string{"t", "deleted"})))
		require.Empty(c, c.property(topicResource, "t", leaders))
		require.NotEqual(c, "5000", c.property(brokerResource, "2", rate))

		tp := model.TopicPartition{Topic: "t"}
		refused, err := moves.Reassign(ctx, c.Client, map[model.TopicPartition][]int32{tp: {1, 2}}, true)
		require.NoError(c, err)
		require.ErrorIs(c, refused[tp], kerr.InvalidReplicationFactor)
	})
}

func TestLogDirsAndScrub(t *testing.T) {
	onCluster(t, 1, func(ctx context.Context, c *cluster) {
		c.create("t", []int32{1})
		c.fill("t", 1)
		for _, dir := range []string{"/a", "/b"} {
			_, err := c.MoveToLogDir(ctx, 1, dir, kadm.TopicsSet{"t": {0: {}}})
			require.NoError(c, err)
			time.Sleep(5 * time.Second)
		}
		dirs, err := c.LogDirsOf(ctx, 1)
		require.NoError(c, err)
		require.Empty(c, dirs[0].Replicas)
		require.Positive(c, dirs[1].Bytes)
		report, err := c.Scrub(ctx, admin.ScrubOptions{Topics: []string{"t"}, Timeout: time.Minute})
		require.NoError(c, err)
		require.True(c, report.Intact)
		require.Equal(c, dirs[1].Bytes, report.Brokers[0].Bytes)
	})
}

func TestTransactionIsFenced(t *testing.T) {
	onCluster(t, 1, func(ctx context.Context, c *cluster) {
		c.create("t", []int32{1})
		producer := c.connect(address(1), kgo.TransactionalID("x"), kgo.RequestRetries(20)).Kgo
		defer producer.Close()
		require.Eventually(c, func() bool { return producer.BeginTransaction() == nil }, time.Minute, time.Second)
		require.NoError(c, producer.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())
		found, err := c.Transactions(ctx)
		require.NoError(c, err)
		require.WithinDuration(c, time.Now(), found[0].Started.Time, 5*time.Second)
		encoded, err := json.Marshal(found[0])
		require.NoError(c, err)
		require.Regexp(c, `"started":"2000-01-01T00:\d\d:\d\d\.\d{3}Z"`, string(encoded))

		hanging, err := c.HangingTransactions(ctx, 0)
		require.NoError(c, err)
		require.Empty(c, hanging)
		_, err = c.AbortTransaction(ctx, model.TopicPartition{Topic: "t"}, 0)
		require.ErrorContains(c, err, "does not hang")
		require.NoError(c, c.FenceProducer(ctx, &found[0]))
		require.Error(c, producer.EndTransaction(ctx, kgo.TryCommit))
	})
}

func TestRequestsAtAController(t *testing.T) {
	onCluster(t, 1, func(ctx context.Context, c *cluster) {
		a := c.connect(controllerAddress)
		defer a.Kgo.Close()
		require.NoError(c, a.UseControllers(ctx, controllerAddress))
		q, err := a.Quorum(ctx)
		require.NoError(c, err)
		require.Equal(c, admin.RoleLeader, q.Voter(1).Role)
		require.ErrorContains(c, a.RemoveVoter(ctx, 1), "the only voter")
		_, err = a.Node(2)
		require.Error(c, err)

		outcomes, err := a.UpdateFeatures(ctx, map[string]int16{"transaction.version": 1}, admin.Upgrade, false)
		require.Error(c, cmp.Or(err, outcomes.Err()), "an upgrade cannot lower a level")
		outcomes, err = a.UpdateFeatures(ctx, map[string]int16{"transaction.version": 1}, admin.SafeDowngrade, false)
		require.NoError(c, cmp.Or(err, outcomes.Err()))
		c.AwaitPropagation(ctx)
		features, err := c.Features(ctx, nil)
		require.NoError(c, err)
		require.EqualValues(c, 1, features.ByName["transaction.version"].Level)

		require.NoError(c, a.AlterConfig(ctx, kmsg.ConfigResourceTypeBrokerLogger, "1", admin.SetConfig("controller", "DEBUG")))
		require.Equal(c, "DEBUG", c.property(kmsg.ConfigResourceTypeBrokerLogger, "1", "controller"))
	})
}

func TestACLsUsersAndQuotas(t *testing.T) {
	onCluster(t, 1, func(ctx context.Context, c *cluster) {
		acl := admin.ACL{
			Principal: "User:a", Host: "*", Permission: "ALLOW", Operation: "READ", ResourceType: "TOPIC", PatternType: "LITERAL", ResourceName: "t",
		}
		parsed, err := acl.Parse()
		require.NoError(c, err)
		_, err = c.CreateACLs(ctx, []admin.NewACL{parsed})
		require.NoError(c, err)
		alice := admin.Credential{User: "a", Mechanism: "SCRAM-SHA-256", Iterations: 4096}
		_, err = c.SetPassword(ctx, []admin.Credential{alice}, "secret")
		require.NoError(c, err)
		entity := admin.QuotaEntity{"user": new("a"), "client-id": nil}
		require.NoError(c, c.AlterQuotas(ctx, entity, map[string]float64{"producer_byte_rate": 9}, nil))
		c.settle()

		acls, err := c.ACLs(ctx, []admin.ACLFilter{admin.AllACLs(), admin.FilterOf(parsed)})
		require.NoError(c, err)
		require.Equal(c, []admin.ACL{acl}, acls)
		credentials, err := c.Credentials(ctx)
		require.NoError(c, err)
		require.Equal(c, []admin.Credential{alice}, credentials)
		_, err = c.Credentials(ctx, "b")
		require.ErrorIs(c, err, kerr.ResourceNotFound)
		quotas, err := c.Quotas(ctx, admin.QuotaEntity{"user": new("a")}, false)
		require.NoError(c, err)
		require.Equal(c, []admin.EntityQuotas{{Entity: entity, Quotas: map[string]float64{"producer_byte_rate": 9}}}, quotas)
	})
}

func TestGroupByTopicPutsInternalTopicsLast(t *testing.T) {
	require.Equal(t, []admin.TopicPartitions{
		{Topic: "a-1", Partitions: []int32{2, 10}}, {Topic: "z", Partitions: []int32{0}},
		{Topic: "__consumer_offsets", Internal: true, Partitions: []int32{3}},
	}, admin.GroupByTopic([]string{"__consumer_offsets-3", "z-0", "a-1-10", "a-1-2"}))
}
