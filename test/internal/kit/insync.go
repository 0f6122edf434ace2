package kit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// InSync is the condition that every partition has a leader and all its replicas in sync.
//
// One broker's answer does not prove that. When broker 2 has just restarted, broker 1 may not have heard yet that it ever left the
// ISR. So every broker is asked directly, the answers of one round must agree, and a replica counts only if its own broker answered.
type InSync struct {
	// Brokers has the address of each broker to ask, by its id.
	Brokers map[int32]string
	// Login has the options with which a client gets through a secured listener.
	Login []kgo.Opt
	// Topics must exist, and the others do not matter. By default all topics count, including the internal ones.
	Topics []string
	// MinReplicas is how many replicas each partition must have.
	MinReplicas int
}

// Brokers returns the addresses of nodes by their ids.
func Brokers(nodes ...*kafka.Node) map[int32]string {
	addresses := map[int32]string{}
	for _, n := range nodes {
		addresses[n.ID] = n.Addr
	}
	return addresses
}

// RunningBrokers is Brokers for all nodes of a cluster that run and have a listener for clients.
func RunningBrokers(c *kafka.Cluster) map[int32]string {
	return Brokers(slices.DeleteFunc(c.All(), func(n *kafka.Node) bool { return n.Addr == "" || !n.Running() })...)
}

// Await waits until the condition holds, and returns the topics on which the brokers agree.
func (s InSync) Await(ctx context.Context, w Wait) (topics kadm.TopicDetails, err error) {
	if len(s.Brokers) == 0 {
		return nil, errors.New("no broker runs, so none can say whether the replicas are in sync")
	}
	brokers := map[int32]*kgo.Broker{}
	for id, address := range s.Brokers {
		cl, err := kgo.NewClient(append(slices.Clone(s.Login), kgo.SeedBrokers(address), kgo.DisableClientMetrics())...)
		if err != nil {
			return nil, err
		}
		defer cl.Close()
		brokers[id] = cl.SeedBrokers()[0]
	}
	err = w.For(ctx, "the replicas to be in sync", func(ctx context.Context) (err error) {
		topics, err = s.check(func(id int32) (kadm.TopicDetails, error) { return Describe(ctx, brokers[id], s.Topics) })
		return err
	})
	return topics, err
}

// check asks each broker once.
func (s InSync) check(ask func(broker int32) (kadm.TopicDetails, error)) (agreed kadm.TopicDetails, err error) {
	ids := slices.Sorted(maps.Keys(s.Brokers))
	for i, id := range ids {
		topics, err := ask(id)
		if err == nil {
			err = s.checkAnswer(topics)
		}
		if err != nil {
			return nil, fmt.Errorf("asking broker %d: %w", id, err)
		}
		if i == 0 {
			agreed = topics
		} else if name := firstDifference(agreed, topics); name != "" {
			return nil, fmt.Errorf("brokers %d and %d disagree about topic %s: %+v and %+v", ids[0], id, name, agreed[name], topics[name])
		}
	}
	return agreed, nil
}

func (s InSync) checkAnswer(topics kadm.TopicDetails) error {
	for _, t := range topics.Sorted() {
		if t.Err != nil {
			return fmt.Errorf("topic %s: %w", t.Topic, t.Err)
		}
		for _, p := range t.Partitions.Sorted() {
			if err := s.checkPartition(p); err != nil {
				return fmt.Errorf("%s-%d has leader %d, ISR %v and replicas %v: %w", p.Topic, p.Partition, p.Leader, p.ISR, p.Replicas, err)
			}
		}
	}
	return nil
}

func (s InSync) checkPartition(p kadm.PartitionDetail) error {
	if p.Leader < 0 {
		return errors.New("no replica leads")
	}
	for _, replica := range p.Replicas {
		if s.Brokers[replica] == "" {
			return fmt.Errorf("broker %d is not among the running ones", replica)
		}
		if !slices.Contains(p.ISR, replica) {
			return fmt.Errorf("replica %d is not in sync", replica)
		}
	}
	if len(p.Replicas) < s.MinReplicas {
		return fmt.Errorf("it should have %d replicas", s.MinReplicas)
	}
	return nil
}

// firstDifference returns the name of a topic about which two answers differ, or "" if they agree.
func firstDifference(a, b kadm.TopicDetails) string {
	samePartition := func(p, q kadm.PartitionDetail) bool {
		return p.Leader == q.Leader && p.LeaderEpoch == q.LeaderEpoch && slices.Equal(p.Replicas, q.Replicas)
	}
	for _, name := range slices.Concat(a.Names(), b.Names()) {
		if a[name].ID != b[name].ID || !maps.EqualFunc(a[name].Partitions, b[name].Partitions, samePartition) {
			return name
		}
	}
	return ""
}

// Describe sends Metadata for the named topics, or else for all, to one broker.
// kadm would choose the broker itself, and may answer from its cache.
func Describe(ctx context.Context, broker *kgo.Broker, names []string) (kadm.TopicDetails, error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	topics := kadm.TopicDetails{}
	for _, t := range resp.Topics {
		partitions := kadm.PartitionDetails{}
		for _, p := range t.Partitions {
			partitions[p.Partition] = kadm.PartitionDetail{
				Topic: *t.Topic, Partition: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch,
				Replicas: p.Replicas, ISR: p.ISR, OfflineReplicas: p.OfflineReplicas, Err: kerr.ErrorForCode(p.ErrorCode),
			}
		}
		topics[*t.Topic] = kadm.TopicDetail{
			Topic: *t.Topic, ID: t.TopicID, IsInternal: t.IsInternal, Partitions: partitions, Err: kerr.ErrorForCode(t.ErrorCode),
		}
	}
	return topics, nil
}
