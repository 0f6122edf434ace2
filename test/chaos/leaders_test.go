package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// partitionID names a partition.
type partitionID struct {
	topic string
	index int32
}

func (p partitionID) String() string { return fmt.Sprint(p.topic, "-", p.index) }

func (p partitionID) internal() bool { return p.topic[0] == '_' }

type partitionState = kmsg.MetadataResponseTopicPartition

// partitions returns what one node knows of all partitions, the internal ones included.
func (c *chaos) partitions(ctx context.Context, n *kafka.Node) (map[partitionID]partitionState, error) {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.client.Broker(int(n.ID)))
	if err != nil {
		return nil, err
	}
	all := map[partitionID]partitionState{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			all[partitionID{*t.Topic, p.Partition}] = p
		}
	}
	return all, nil
}

func (c *chaos) topicID(ctx context.Context, n *kafka.Node, name string) (kadm.TopicID, error) {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
	resp, err := req.RequestWith(ctx, c.client.Broker(int(n.ID)))
	if err != nil {
		return kadm.TopicID{}, err
	}
	return resp.Topics[0].TopicID, kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// awaitInSync waits until every node sees all replicas in sync.
func (c *chaos) awaitInSync() {
	for _, n := range c.nodes {
		c.await("the replicas to catch up", func(ctx context.Context) error {
			all, err := c.partitions(ctx, n)
			for id, p := range all {
				if p.Leader < 0 || len(p.ISR) < nodeCount {
					err = errors.Join(err, fmt.Errorf("%s has leader %d and ISR %v", id, p.Leader, p.ISR))
				}
			}
			return err
		})
	}
}

// assign gives the partitions their replicas, and waits until the first of each has led it.
func (c *chaos) assign(replicas map[partitionID][]int32) {
	c.startReassignment(replicas)
	led := map[partitionID]bool{}
	c.await("the preferred leaders", func(ctx context.Context) error {
		if _, err := c.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil); err != nil {
			return err
		}
		all, err := c.partitions(ctx, c.nodes[0])
		for id, want := range replicas {
			p := all[id]
			if led[id] = led[id] || p.Leader == want[0] && slices.Equal(p.Replicas, want); !led[id] {
				err = errors.Join(err, fmt.Errorf("%s has leader %d, ISR %v and replicas %v, want %v", id, p.Leader, p.ISR, p.Replicas, want))
			}
		}
		return err
	})
}

func (c *chaos) startReassignment(replicas map[partitionID][]int32) {
	var req kadm.AlterPartitionAssignmentsReq
	for id, brokers := range replicas {
		req.Assign(id.topic, id.index, brokers)
	}
	c.await("a reassignment to be accepted", func(ctx context.Context) error {
		resp, err := c.admin.AlterPartitionAssignments(ctx, req)
		return errors.Join(err, resp.Error())
	})
}

func (c *chaos) partitionIDs() []partitionID {
	ids := []partitionID{{topic: "__consumer_offsets"}, {topic: "__transaction_state"}, {topic: "_schemas"}}
	for _, t := range c.topics {
		for p := range t.partitions {
			ids = append(ids, partitionID{t.name, p})
		}
	}
	return ids
}

// placement puts every partition on the groups of nodes in their order, and in a random order within each group.
func (c *chaos) placement(groups ...[]*kafka.Node) map[partitionID][]int32 {
	replicas := map[partitionID][]int32{}
	for _, id := range c.partitionIDs() {
		for _, group := range groups {
			for _, i := range c.rng.Perm(len(group)) {
				replicas[id] = append(replicas[id], group[i].ID)
			}
		}
	}
	return replicas
}

// lead makes a node the leader of everything as soon as the cluster allows it. That is when a wrong copy can spread to the others.
func (c *chaos) lead(n *kafka.Node) {
	c.notef("  let node %d lead", n.ID)
	c.assign(c.placement([]*kafka.Node{n}, c.except(n)))
}

func (c *chaos) spreadLeaders() { c.assign(c.placement(c.nodes)) }
