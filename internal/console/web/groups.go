package web

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/compaction"
)

// groupRow sums up a group. Unknown numbers are -1.
type groupRow struct {
	admin.GroupSummary
	Members    int              `json:"members"`
	Lag        int64            `json:"lag"`
	LagByTopic map[string]int64 `json:"lagByTopic"`
	// AtLeast has an entry of LagByTopic under a name such as lagByTopic.orders.
	AtLeast admin.LowerBounds `json:"atLeast,omitempty"`
	// NoCommits tells why the lag is unknown.
	NoCommits bool `json:"noCommits,omitempty"`
}

func (r *groupRow) describe(g *admin.Group) {
	r.Members, r.Lag, r.AtLeast, r.NoCommits = len(g.Members), g.Lag, g.AtLeast, len(g.CommittedTopics()) == 0
	for topic, lag := range g.LagByTopic() {
		r.LagByTopic[topic] = r.AtLeast.Put("lagByTopic."+topic, lag)
	}
}

func (c *call) groups(ctx context.Context) (object, error) {
	listed, err := c.client.Groups(ctx, nil, nil)
	if err != nil {
		return nil, err
	}
	rows, byName := make([]groupRow, len(listed)), map[string]*groupRow{}
	for i, g := range listed {
		rows[i], byName[g.Group] = groupRow{GroupSummary: g, Members: -1, Lag: -1, LagByTopic: map[string]int64{}}, &rows[i]
	}
	var names []string
	for _, g := range c.client.Rights.DescribableGroups(ctx, listed) {
		names = append(names, g.Group)
	}
	if len(names) < len(listed) {
		c.lacks("members and lag", "DESCRIBE on each group")
	}
	described, err := c.client.DescribeGroups(ctx, names...)
	c.optional("members and lag", err)
	for _, g := range described {
		byName[g.Group].describe(g)
	}
	return object{"groups": rows}, nil
}

func (c *call) findGroup(ctx context.Context) (*admin.Group, error) {
	found, err := c.client.DescribeGroups(ctx, c.name)
	if len(found) == 0 {
		return nil, cmp.Or(err, admin.ErrNoGroup)
	}
	return found[0], nil
}

func (c *call) group(ctx context.Context) (object, error) {
	g, err := c.findGroup(ctx)
	if err != nil {
		return nil, err
	}
	g.Rebalances = admin.RebalancesOf(ctx, c.client, g)
	g.Notes = admin.ExplainLag(ctx, c.client, g)
	return object{"group": compaction.Group{Group: g, Unread: compaction.UnreadByGroup(ctx, c.client, g)}}, nil
}

// offset is a position in a partition. The number travels as text, so that a browser cannot round it.
type offset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset,string"`
}

// offsetsAt finds the first offset at or after a time in each partition of a group.
func (c *call) offsetsAt(ctx context.Context) (object, error) {
	at, err := parseNumber("at", c.request.URL.Query().Get("at"))
	if err != nil {
		return nil, err
	}
	offsets := []offset{}
	g, err := c.findGroup(ctx)
	if err != nil || len(g.Partitions) == 0 {
		return object{"offsets": offsets}, err
	}
	listed, err := admin.OffsetsAfter(ctx, c.client.Kadm, time.UnixMilli(max(0, at)), slices.Collect(maps.Keys(g.LagByTopic())))
	for _, p := range g.Partitions {
		offsets = append(offsets, offset{p.Topic, p.Partition, admin.OffsetOf(listed, p.Topic, p.Partition)})
	}
	return object{"offsets": offsets}, err
}
