package admin

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

// Reassignment is a partition whose replicas are moving.
type Reassignment struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Target    []int32 `json:"target"`
	Adding    []int32 `json:"adding"`
	Removing  []int32 `json:"removing"`
	// Bytes is what the new replicas have to copy in all, and CopiedBytes is what they have.
	Bytes       int64 `json:"bytes"`
	CopiedBytes int64 `json:"copiedBytes"`
	// CompareBytes is what they have to read a second time to verify their copies, and ComparedBytes is what they have read of that.
	CompareBytes  int64 `json:"compareBytes,omitempty"`
	ComparedBytes int64 `json:"comparedBytes,omitempty"`
}

// Key returns the partition.
func (r *Reassignment) Key() model.TopicPartition {
	return model.TopicPartition{Topic: r.Topic, Partition: r.Partition}
}

// Reassignments returns the moves that are under way, with their progress.
func (c *Client) Reassignments(ctx context.Context) ([]Reassignment, error) {
	moving, err := c.listReassignments(ctx)
	if err != nil || len(moving) == 0 {
		return moving, err
	}
	dirs, err := c.LogDirs(ctx)
	if err != nil {
		return nil, err
	}
	sizes := SizesOf(dirs)
	for i := range moving {
		m := &moving[i]
		for _, id := range m.Adding {
			m.Bytes += sizes.Largest(m.Key())
			m.CopiedBytes += sizes[m.Key()][id]
		}
	}
	c.addComparisons(ctx, moving, sizes)
	return moving, nil
}

// listReassignments is Reassignments without the sizes.
func (c *Client) listReassignments(ctx context.Context) ([]Reassignment, error) {
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, c.Kgo)
	if err != nil {
		return nil, err
	}
	moving := []Reassignment{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			moving = append(moving, Reassignment{
				Topic: t.Topic, Partition: p.Partition, Target: without(p.Replicas, p.RemovingReplicas),
				Adding: notNil(p.AddingReplicas), Removing: notNil(p.RemovingReplicas),
			})
		}
	}
	slices.SortFunc(moving, func(a, b Reassignment) int { return a.Key().Compare(b.Key()) })
	return moving, refusedCode("reassignments", resp.ErrorCode, resp.ErrorMessage)
}
