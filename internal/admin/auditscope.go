package admin

import (
	"context"

	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/internal/base/lists"
)

// AuditScope returns the partitions that an audit of some topics reads, or else those of all compacted topics. Internal
// topics come last.
func (c *Client) AuditScope(ctx context.Context, topics ...string) ([]audit.Partition, error) {
	if len(topics) > 0 {
		if _, err := MustExist(ctx, c.Kadm, topics...); err != nil {
			return nil, err
		}
	}
	partitions, err := audit.Partitions(ctx, c.Kadm, topics...)
	lists.SortStableFunc(partitions, func(a, b audit.Partition) int { return CompareTopics(a.Topic, b.Topic) })
	return partitions, err
}
