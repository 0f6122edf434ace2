package admin

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// RemoveBroker unregisters a broker that is stopped. Unless force is set, the broker must have no replicas, and the
// running brokers must have no topics that are hidden from the user.
func (c *Client) RemoveBroker(ctx context.Context, id int32, force bool) error {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	switch b := cluster.Broker(id); {
	case b == nil:
		return NoSuchBroker(id)
	case b.State == BrokerUnregistered:
		return fmt.Errorf("broker %d is removed already; kbroker broker drain %d replaces the replicas that it had", id, id)
	case b.Replicas > 0 && !force:
		return fmt.Errorf("broker %d still has replicas (%d); kbroker broker drain %d moves them, also while it is down", id,
			b.Replicas, id)
	case b.State != BrokerFenced:
		return fmt.Errorf("broker %d is running and would register again; stop it, and wait until kbroker broker list shows it as fenced", id)
	}
	if !force {
		switch hidden, err := c.countHiddenTopics(ctx, cluster.Partitions); {
		case hidden > 0:
			return fmt.Errorf("broker %d may have replicas of topics that you may not describe (%d); "+
				"authenticate as a user who may, or --force", id, hidden)
		case err != nil:
			c.warnf("only the replicas of topics that you may describe were counted: %v", err)
		}
	}
	if err := c.UnregisterBroker(ctx, id); err != nil {
		return err
	}
	switch q, _ := c.Quorum(ctx); { // the broker is removed, so a failure costs only the hint
	case q == nil || q.Voter(id) == nil:
	case q.Static():
		c.warnf("node %d is still a voter of the metadata quorum, whose voters are fixed; run a controller with its id and address", id)
	default:
		c.warnf("node %d is still a voter of the metadata quorum; kbroker quorum remove %d removes it", id, id)
	}
	return nil
}

// countHiddenTopics counts the topics on running brokers that the user may not describe. DescribeLogDirs lists them, because
// it needs only a permission on the cluster. With an error, the count is a lower bound.
func (c *Client) countHiddenTopics(ctx context.Context, seen []Placement) (hidden int, err error) {
	listing, cancel := halfOfDeadline(ctx)
	defer cancel()
	dirs, listErr := c.Kadm.DescribeAllLogDirs(listing, nil)
	unseen := map[string]bool{}
	for _, ofBroker := range dirs {
		ofBroker.EachPartition(func(p kadm.DescribedLogDirPartition) { unseen[p.Topic] = true })
	}
	for _, p := range seen {
		delete(unseen, p.Topic)
	}
	if len(unseen) == 0 {
		return 0, listErr
	}
	var req kmsg.MetadataRequest // The topics may also have been created or deleted a moment ago.
	for topic := range unseen {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	resp, err := req.RequestWith(ctx, c.Kgo)
	if err != nil {
		return 0, err
	}
	for _, t := range resp.Topics {
		if t.ErrorCode == kerr.TopicAuthorizationFailed.Code {
			hidden++
		}
	}
	return hidden, listErr
}
