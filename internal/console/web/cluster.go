package web

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/admin/health"
	"github.com/kbroker/kbroker/internal/admin/moves"
)

// hangingAfter is how long a transaction without a coordinator must have been idle to be listed.
const hangingAfter = time.Minute

func (c *call) health(ctx context.Context) (object, error) {
	health, err := health.Check(ctx, c.client)
	if err != nil {
		return nil, err
	}
	return object{"health": health, "byTopic": object{
		"offline":         admin.GroupByTopic(health.Offline),
		"underMinIsr":     admin.GroupByTopic(health.UnderMinISR),
		"underReplicated": admin.GroupByTopic(health.UnderReplicated),
	}}, nil
}

func (c *call) brokers(ctx context.Context) (object, error) {
	cluster, err := c.client.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	if !c.client.Rights.OnCluster(ctx, kadm.OpDescribe) {
		c.lacks("quorum, log directories and moves", "DESCRIBE on the cluster")
		return object{"brokers": cluster.Brokers, "logDirs": nil, "quorum": nil}, nil
	}
	dirs, err := c.client.LogDirs(ctx)
	c.optional("log directories", err)
	for i := range dirs {
		dirs[i].Replicas = nil
	}
	quorum, err := c.client.Quorum(ctx)
	c.optional("quorum", err)
	answer := object{"brokers": cluster.Brokers, "logDirs": dirs, "quorum": quorum}
	if err == nil {
		answer["silentVoters"] = silentVoters(quorum)
		answer["reassignments"], err = moves.Reassignments(ctx, c.client)
		c.optional("reassignments", err)
	}
	return answer, nil
}

func silentVoters(q *admin.Quorum) []int32 {
	ids := []int32{}
	for _, v := range q.Voters {
		if !v.Responsive() {
			ids = append(ids, v.ID)
		}
	}
	return ids
}

// transactions answers null for the hanging ones if the search has failed. For a user who may read no topic, scripts expect an
// empty list, so hangingForbidden tells the page that nothing was searched.
func (c *call) transactions(ctx context.Context) (object, error) {
	known, err := c.client.Transactions(ctx)
	c.optional("transactional ids", err)
	c.optional("the groups that transactions block", admin.FindBlockedGroups(ctx, c.client, known))
	hanging, err := c.hangingTransactions(ctx)
	if c.optional("hanging transactions", err); err != nil {
		hanging = nil
	}
	forbidden := err == nil && hanging == nil
	if forbidden {
		hanging = []admin.OpenTransaction{}
	}
	return object{"transactions": known, "hanging": hanging, "hangingForbidden": forbidden}, nil
}

// hangingTransactions searches the topics that the user may read. It returns nil if ACLs allow none.
func (c *call) hangingTransactions(ctx context.Context) ([]admin.OpenTransaction, error) {
	if c.client.Rights == nil {
		return c.client.HangingTransactions(ctx, hangingAfter)
	}
	topics, err := c.client.AllTopics(ctx)
	if err != nil {
		return nil, err
	}
	readable := namesAllowing(topics, kadm.OpRead)
	if len(readable) == 0 || len(readable) < len(topics) {
		c.lacks("hanging transactions", "READ on each topic that is to be searched")
	}
	if len(readable) == 0 {
		return nil, nil
	}
	return c.client.HangingTransactions(ctx, hangingAfter, readable...)
}

func (c *call) compaction(ctx context.Context) (object, error) {
	partitions, missing, err := compaction.DescribeWithMissing(ctx, c.client)
	if err != nil {
		return nil, err
	}
	unread := compaction.UnreadInTopics(ctx, c.client)
	compaction.AddErasures(ctx, c.client, partitions)
	return object{"partitions": partitions, "unreadTombstones": unread, "delays": compaction.Delays(partitions, missing)}, nil
}
