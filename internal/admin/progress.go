package admin

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Progress is how far producers and consumers have come, in all topics and groups that the user may describe.
type Progress struct {
	Topics []TopicProgress
	// Groups have only their name, type, state, partitions and lag. A group that has never had members has no state.
	Groups []*Group
	// AllGroups is false if a coordinator did not answer, so that Groups may lack some.
	AllGroups bool
}

// TopicProgress holds the end offset of each partition of a topic, or -1 where the leader does not answer.
type TopicProgress struct {
	ID   string
	Ends []int64
}

// Progress reads the commits before the end offsets, so that they cannot overtake those. It asks for no members, which makes
// it cheap enough to repeat.
func (c *Client) Progress(ctx context.Context) (*Progress, error) {
	p := &Progress{AllGroups: true}
	watched := *c
	watched.Warn = func(string) { p.AllGroups = false }
	listed, err := watched.Groups(ctx, nil, nil)
	if err == nil {
		p.Groups, err = c.GroupPositions(ctx, listed)
	}
	p.AllGroups = p.AllGroups && err == nil

	topics, err := c.AllTopics(ctx)
	if err != nil || len(topics) == 0 {
		return p, err
	}
	starts, ends, err := OffsetRanges(ctx, c.Kadm, topics.Names())
	if err != nil {
		return nil, err
	}
	for _, t := range topics {
		offsets := make([]int64, len(t.Partitions))
		for i := range offsets {
			offsets[i] = OffsetOf(ends, t.Topic, int32(i))
		}
		p.Topics = append(p.Topics, TopicProgress{SummaryOf(&t).ID, offsets})
	}
	computeLag(ctx, c, p.Groups, starts, ends)
	return p, nil
}

// AllTopics lists the topics that the user may describe, the internal ones too. It bypasses the client's metadata cache, in
// which one topic that was refused a moment ago would fail the whole list.
func (c *Client) AllTopics(ctx context.Context) (kadm.TopicDetails, error) {
	return c.Kadm.ListTopicsWithInternal(kadm.WithAuthorizedOps(ctx))
}

// GroupPositions returns groups with the offsets that they have committed, but without members and lag. The error names the
// groups that are missing.
func (c *Client) GroupPositions(ctx context.Context, listed []GroupSummary) ([]*Group, error) {
	ctx, cancel := HalfOfDeadline(ctx)
	defer cancel()
	consumers := map[string]int32{}
	for _, l := range listed {
		if !strings.EqualFold(l.Type, ShareGroup) {
			consumers[l.Group] = l.Coordinator
		}
	}
	committed := c.ListedOffsets(ctx, consumers)
	var groups []*Group
	var errs []error
	for _, l := range listed {
		g := &Group{Group: l.Group, Type: strings.ToLower(l.Type)}
		if l.Protocol != "" {
			g.State = l.State
		}
		err := committed[l.Group].Err
		if g.Type == ShareGroup {
			var offsets kadm.ShareOffsets
			offsets, err = listedShareOffsets(ctx, c.Kgo, l)
			g.setShareOffsets(offsets)
		} else {
			g.listPartitions(committed[l.Group].Fetched)
		}
		switch {
		case err == nil:
			groups = append(groups, g)
		case !errors.Is(err, kerr.GroupIDNotFound):
			errs = append(errs, GroupError(l.Group, err))
		}
	}
	return groups, errors.Join(errs...)
}
