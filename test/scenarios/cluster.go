package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// away is the broker that misses what happens, and present are the other two.
const away = int32(1)

var (
	present = []int32{2, 3}
	all     = []int32{1, 2, 3}
)

// brokerSettings shorten Kafka's timers from a day to seconds.
var brokerSettings = map[string]string{
	"auto.leader.rebalance.enable":                               "false",
	"broker.heartbeat.interval.ms":                               "500",
	"broker.session.timeout.ms":                                  "3000",
	"group.initial.rebalance.delay.ms":                           "0",
	"log.cleaner.backoff.ms":                                     "200",
	"log.dirs":                                                   "data,more",
	"offsets.topic.num.partitions":                               "1",
	"producer.id.expiration.check.interval.ms":                   "500",
	"producer.id.expiration.ms":                                  "3000",
	"replica.fetch.max.bytes":                                    fetchBytes,
	"transaction.remove.expired.transaction.cleanup.interval.ms": "500",
	"transaction.state.log.min.isr":                              "1",
	"transaction.state.log.num.partitions":                       "1",
	"transactional.id.expiration.ms":                             "10000",
}

// compacted holds the settings of every topic under test, internal ones included.
var compacted = map[string]string{
	"cleanup.policy":            "compact",
	"delete.retention.ms":       "500",
	"file.delete.delay.ms":      "500",
	"max.compaction.lag.ms":     "1000",
	"min.cleanable.dirty.ratio": "0.0001",
	"min.insync.replicas":       "1",
	"segment.ms":                "500",
}

// cluster is three brokers and the means to talk to them.
type cluster struct {
	*kafka.Cluster
	client *kgo.Client
	admin  *kadm.Client
	tiered bool
	// mirror takes the place of the absent replica, unless it is nil. Only a mirror has a binary, for its commands.
	mirror *cluster
	binary string
}

func startCluster(ctx context.Context, w *kafka.Workspace, o kafka.Options, tiered bool) (_ *cluster, err error) {
	o.Nodes = len(all)
	if o.Config == nil {
		o.Config = brokerSettings
	}
	if tiered {
		if o.Config, err = withStore(w); err != nil {
			return nil, err
		}
	}
	if o.Software == kafka.ApacheKafka {
		o.Config = forBusyKafka(o.Config)
	}
	k, err := w.Prepare(ctx, o)
	if err != nil {
		return nil, err
	}
	c := &cluster{Cluster: k, tiered: tiered}
	if err := c.start(ctx, all...); err != nil {
		return nil, fmt.Errorf("%w\nthe output of the brokers is in %s", err, kit.Report(kit.LogTo(io.Discard), c.All()...))
	}
	if c.client, err = c.connect(kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.ManualPartitioner())); err != nil {
		return nil, err
	}
	c.admin = kadm.NewClient(c.client)
	return c, nil
}

// forBusyKafka adds the settings without which Apache Kafka fails on a busy machine.
func forBusyKafka(settings map[string]string) map[string]string {
	settings = maps.Clone(settings)
	// By default a broker exits if it has not registered within a minute, and the other controllers can take longer to start.
	settings["initial.broker.registration.timeout.ms"] = "900000"
	// Kafka forgets a pending verification after producer.id.expiration.ms, which is three seconds here. The first write of a
	// transaction then fails with INVALID_TXN_STATE. That check is about late writes, and plays no part in compaction.
	settings["transaction.partition.verification.enable"] = "false"
	return settings
}

// start runs stopped brokers, and returns once every broker knows at least that many.
func (c *cluster) start(ctx context.Context, ids ...int32) error {
	for _, id := range ids {
		if err := c.node(id).Launch(); err != nil {
			return err
		}
	}
	return c.until(ctx, fmt.Sprintf("the brokers %v have started", ids), func() error { return c.AwaitBrokers(ctx, len(ids)) })
}

// connect makes a client. It speaks the last versions that name topics instead of giving their ids.
func (c *cluster) connect(o ...kgo.Opt) (*kgo.Client, error) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.Fetch), 12)
	versions.SetMaxKeyVersion(int16(kmsg.TxnOffsetCommit), 5)
	return kgo.NewClient(append([]kgo.Opt{
		kit.Seeds(c.Bootstrap()), kgo.MaxVersions(versions),
		kgo.MetadataMinAge(pause), kgo.RetryBackoffFn(func(int) time.Duration { return pause }), kgo.RequestRetries(int(waitTimeout / pause)),
		// By default a write fails after five answers that its topic is unknown. A busy broker needs longer to learn of a new topic.
		kgo.UnknownTopicRetries(-1), kgo.RecordDeliveryTimeout(waitTimeout), kgo.RetryTimeout(waitTimeout),
	}, o...)...)
}

func (c *cluster) node(id int32) *kafka.Node { return c.Nodes()[id-1] }

// create makes a topic of one partition with these replicas, the first of which leads.
func (c *cluster) create(ctx context.Context, topic string, replicas []int32, settings map[string]string) error {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = topic, -1, -1
	a := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
	a.Replicas = replicas
	t.ReplicaAssignment = append(t.ReplicaAssignment, a)
	for key, value := range settings {
		s := kmsg.NewCreateTopicsRequestTopicConfig()
		s.Name, s.Value = key, &value
		t.Configs = append(t.Configs, s)
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis, req.Topics = 30_000, append(req.Topics, t)
	return c.until(ctx, "topic "+topic+" is created", func() error {
		resp, err := req.RequestWith(ctx, c.client)
		if err == nil {
			err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
		}
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil // An earlier attempt has timed out, but has taken effect.
		}
		return err
	})
}

// configure changes settings of a topic that exists.
func (c *cluster) configure(ctx context.Context, topic string, settings map[string]string) error {
	var changes []kadm.AlterConfig
	for key, value := range settings {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value})
	}
	return c.until(ctx, "topic "+topic+" is configured", func() error {
		return refusalOf(c.admin.AlterTopicConfigs(ctx, changes, topic))
	})
}

// refusalOf returns the error of a request that alters configs, or the errors in its response.
func refusalOf(responses kadm.AlterConfigsResponses, err error) error {
	for _, r := range responses {
		err = errors.Join(err, r.Err)
	}
	return err
}

// configureBrokers changes what all brokers go by.
func (c *cluster) configureBrokers(ctx context.Context, changes ...kadm.AlterConfig) error {
	return c.until(ctx, "the brokers are configured", func() error { return refusalOf(c.admin.AlterBrokerConfigs(ctx, changes)) })
}

// assign gives partition 0 of topics these replicas, the first of which is the preferred leader.
func (c *cluster) assign(ctx context.Context, replicas []int32, topics ...string) error {
	var req kadm.AlterPartitionAssignmentsReq
	for _, t := range topics {
		req.Assign(t, 0, replicas)
	}
	return c.until(ctx, fmt.Sprintf("%v are assigned to the replicas %v", topics, replicas), func() error {
		resp, err := c.admin.AlterPartitionAssignments(ctx, req)
		if err != nil {
			return err
		}
		return resp.Error()
	})
}

// lead makes one replica the leader of all topics.
func (c *cluster) lead(ctx context.Context, node int32, topics []string) error {
	replicas := append([]int32{node}, slices.DeleteFunc(slices.Clone(all), func(id int32) bool { return id == node })...)
	if err := c.assign(ctx, replicas, topics...); err != nil {
		return err
	}
	partitions := kadm.TopicsSet{}
	for _, t := range topics {
		partitions.Add(t, 0)
	}
	return c.until(ctx, fmt.Sprintf("replica %d leads", node), func() error {
		if _, err := c.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, partitions); err != nil {
			return err
		}
		return c.eachPartition(ctx, topics, func(p kadm.PartitionDetail) error {
			if p.Leader != node {
				return fmt.Errorf("%s is led by %d", p.Topic, p.Leader)
			}
			return nil
		})
	})
}

// catchUp returns once every replica of the topics is in sync.
func (c *cluster) catchUp(ctx context.Context, topics []string) error {
	_, err := kit.InSync{Brokers: kit.RunningBrokers(c.Cluster), Topics: topics}.Await(ctx, c.wait())
	return err
}

func (c *cluster) eachPartition(ctx context.Context, topics []string, check func(kadm.PartitionDetail) error) error {
	m, err := c.admin.Metadata(ctx, topics...)
	if err != nil {
		return err
	}
	for _, t := range topics {
		p, ok := m.Topics[t].Partitions[0]
		if !ok {
			return fmt.Errorf("topic %s: %w", t, errors.Join(m.Topics[t].Err, kerr.UnknownTopicOrPartition))
		}
		if err := check(p); err != nil {
			return err
		}
	}
	return nil
}

const (
	// waitTimeout bounds every wait. On an idle machine a wait takes seconds, but three JVMs beside a compiler can need minutes.
	waitTimeout = 5 * time.Minute
	// pause is the time between two attempts of a client.
	pause = 100 * time.Millisecond
)

// wait returns the rules of all waits. They end at once if a broker has crashed, for example for lack of memory.
func (c *cluster) wait() kit.Wait {
	return kit.Wait{Patience: waitTimeout, Abort: func() error {
		for _, n := range c.Nodes() {
			if n.EndedByItself() {
				return fmt.Errorf("the process of broker %d has ended", n.ID)
			}
		}
		return nil
	}}
}

// until polls until check succeeds. what describes the condition for the error message.
func (c *cluster) until(ctx context.Context, what string, check func() error) error {
	return c.wait().For(ctx, "the condition that "+what, func(context.Context) error { return check() })
}

// report prints the last lines of the nodes after a failure, and keeps their whole output.
func (c *cluster) report(out io.Writer) {
	kit.Report(kit.LogTo(out), c.All()...)
	if c.mirror != nil {
		c.mirror.report(out)
	}
}
