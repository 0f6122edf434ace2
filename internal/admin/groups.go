package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/printable"
)

// GroupSummary is a group in a list.
type GroupSummary struct {
	Group       string `json:"group"`
	State       string `json:"state"`
	Type        string `json:"type,omitempty"`
	Protocol    string `json:"protocolType,omitempty"`
	Coordinator int32  `json:"coordinator"`
}

// Groups lists the groups of the coordinators that answer. Empty filters select all.
func (c *Client) Groups(ctx context.Context, states, types []string) ([]GroupSummary, error) {
	c.warnLeaderlessTopic(ctx, "groups", model.GroupMetadataTopic)
	ctx, cancel := HalfOfDeadline(ctx)
	defer cancel()
	groups, err := c.Kadm.ListGroups(ctx, states...)
	if err := c.tolerateShards("groups", err); err != nil {
		return nil, err
	}
	out := []GroupSummary{}
	for _, g := range groups.Sorted() {
		if len(types) == 0 || slices.ContainsFunc(types,
			func(t string) bool { return strings.EqualFold(t, cmp.Or(g.GroupType, "classic")) }) {
			out = append(out, GroupSummary{g.Group, g.State, g.GroupType, g.ProtocolType, g.Coordinator})
		}
	}
	return out, nil
}

// Group is a group with its members and its lag.
type Group struct {
	Group    string `json:"group"`
	State    string `json:"state"`
	Assignor string `json:"assignor,omitempty"`
	Type     string `json:"type"`
	Epoch    int32  `json:"epoch,omitempty"` // not in classic groups
	// AssignmentEpoch is the epoch of the target assignment of a consumer or share group.
	AssignmentEpoch int32         `json:"-"`
	Coordinator     int32         `json:"coordinator"`
	Lag             int64         `json:"lag"` // -1: unknown
	AtLeast         LowerBounds   `json:"atLeast,omitempty"`
	Members         []GroupMember `json:"members"`
	Partitions      []GroupOffset `json:"partitions"`
	// Rebalances is nil until the caller stores the result of RebalancesOf.
	Rebalances *GroupRebalances `json:"rebalances,omitempty"`
	// Notes is nil until the caller stores the result of ExplainLag.
	Notes []string `json:"notes,omitempty"`
}

// GroupMember is a member of a group and its partitions by topic.
type GroupMember struct {
	Member   string             `json:"member"`
	Instance string             `json:"instance,omitempty"`
	Client   string             `json:"client"`
	Host     string             `json:"host"`
	Assigned map[string][]int32 `json:"assigned"`
	Protocol string             `json:"protocol,omitempty"`
	// Classic groups have no Epoch and no Target.
	Epoch  int32              `json:"epoch,omitempty"`
	Target map[string][]int32 `json:"target,omitempty"`
	// Standby holds the input partitions of a streams member's standby tasks.
	Standby map[string][]int32 `json:"standby,omitempty"`
}

// GroupOffset is the position of a group in one partition.
type GroupOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed"` // -1: none
	Start     int64  `json:"startOffset"`
	End       int64  `json:"endOffset"`
	Lag       int64  `json:"lag"` // -1: unknown
	Member    string `json:"member,omitempty"`
}

func (o *GroupOffset) key() model.TopicPartition {
	return model.TopicPartition{Topic: o.Topic, Partition: o.Partition}
}

// ErrNoGroup means that a group has neither members nor committed offsets.
var ErrNoGroup = errors.New("no such group")

// GroupError adds the name of a group to an error. It returns nil if err is nil.
func GroupError(name string, err error) error {
	if err == nil {
		return nil
	}
	name = printable.Escape(name)
	if errors.Is(err, ErrNoGroup) {
		return fmt.Errorf("group %s does not exist; kbroker group list shows what there is", printable.Escape(name))
	}
	return fmt.Errorf("group %s: %w", printable.Escape(name), err)
}

// FetchCommitted returns what a group has committed, nothing for a group that does not exist.
func FetchCommitted(ctx context.Context, adm *kadm.Client, name string) (kadm.OffsetResponses, error) {
	committed, err := adm.FetchOffsets(ctx, name)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return kadm.OffsetResponses{}, nil
	}
	return committed, err
}

// DescribeGroups returns the groups that it could describe, in the order of names, and an error that names the others.
func (c *Client) DescribeGroups(ctx context.Context, names ...string) ([]*Group, error) {
	found, failed := c.groupStates(ctx, names)
	committed := c.Kadm.FetchManyOffsets(ctx, lists.SortedKeys(found)...)
	groups, topics := []*Group{}, map[string]bool{}
	var errs []error
	for _, name := range names {
		if err := cmp.Or(failed[name], committed[name].Err); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			errs = append(errs, GroupError(name, err))
			continue
		}
		g := found[name]
		if g.Type != ShareGroup {
			g.listPartitions(committed[name].Fetched)
		} else if err := c.listSharePartitions(ctx, g); err != nil {
			errs = append(errs, GroupError(name, err))
			continue
		}
		for _, p := range g.Partitions {
			// Brokers hide the commits in topics that the user may not describe, but not the assignments of a classic group.
			if p.Committed >= 0 || c.Rights.OnTopic(ctx, kadm.OpDescribe, p.Topic) {
				topics[p.Topic] = true
			}
		}
		groups = append(groups, g)
	}
	var starts, ends kadm.ListedOffsets
	if len(topics) > 0 {
		var err error
		if starts, ends, err = OffsetRanges(ctx, c.Kadm, lists.SortedKeys(topics)); err != nil {
			return nil, err
		}
		c.WarnMissing("offsets", FailedOffsets(ends))
	}
	computeLag(ctx, c, groups, starts, ends)
	return groups, errors.Join(errs...)
}

// listPartitions fills Partitions with those that have a commit or a member.
func (g *Group) listPartitions(committed kadm.OffsetResponses) {
	readBy := map[model.TopicPartition]string{}
	committed.Each(func(o kadm.OffsetResponse) { readBy[model.TopicPartition{Topic: o.Topic, Partition: o.Partition}] = "" })
	for _, m := range g.Members {
		for topic, partitions := range m.Assigned {
			for _, p := range partitions {
				readBy[model.TopicPartition{Topic: topic, Partition: p}] = m.Client + "@" + m.Host
			}
		}
	}
	g.Partitions = []GroupOffset{}
	for _, tp := range lists.SortedFunc(maps.Keys(readBy), model.TopicPartition.Compare) {
		o := GroupOffset{Topic: tp.Topic, Partition: tp.Partition, Committed: -1, Lag: -1, Member: readBy[tp]}
		if at, ok := committed.Lookup(tp.Topic, tp.Partition); ok && at.Err == nil {
			o.Committed = at.At
		}
		g.Partitions = append(g.Partitions, o)
	}
}

// DeleteGroups returns the groups that it deleted, and an error that names the others. The list is nil if the request failed
// as a whole.
func (c *Client) DeleteGroups(ctx context.Context, names ...string) ([]string, error) {
	deleted, err := retryCoordinatorLookup(ctx, c.TryDeleteGroups, names...)
	failed, err := FailedShards(err)
	if err != nil {
		return nil, err
	}
	var errs []error
	for _, shard := range failed {
		if req, ok := shard.Req.(*kmsg.DeleteGroupsRequest); ok {
			shard.Err = fmt.Errorf("group %s: %w", printable.Escape(strings.Join(req.Groups, ", ")), NoAnswer(shard.Broker, shard.Err))
		}
		errs = append(errs, shard.Err)
	}
	gone := []string{}
	for _, g := range deleted.Sorted() {
		if g.Err != nil {
			errs = append(errs, deleteError(g))
			continue
		}
		gone = append(gone, g.Group)
	}
	return gone, errors.Join(errs...)
}

// TryDeleteGroups is one attempt of DeleteGroups, with the coordinators' own answers. The error explains missing ones.
func (c *Client) TryDeleteGroups(ctx context.Context, names ...string) (kadm.DeleteGroupResponses, error) {
	return c.Kadm.DeleteGroups(ctx, names...)
}

// GroupCoordinators finds the broker that coordinates each group.
func (c *Client) GroupCoordinators(ctx context.Context, names ...string) kadm.FindCoordinatorResponses {
	return c.Kadm.FindGroupCoordinators(ctx, names...)
}

func deleteError(g kadm.DeleteGroupResponse) error {
	switch {
	case errors.Is(g.Err, kerr.GroupIDNotFound):
		return GroupError(g.Group, ErrNoGroup)
	case errors.Is(g.Err, kerr.NonEmptyGroup):
		return fmt.Errorf("group %s has members (%w); stop them first, kbroker group describe %s shows them",
			printable.Escape(g.Group), Code(kerr.NonEmptyGroup), printable.Escape(g.Group))
	}
	return Refused("group "+g.Group, g.Err, g.ErrMessage)
}
