package group

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/protocol/record"
)

// bytesPerEstimated is the memory that groups take for each byte of their estimate.
const bytesPerEstimated = 2

// checkRoom implements kind.Env.Room. Existing groups may use a quarter more than the limit, so that they go on working
// beside an application that creates groups without end.
func (c *Coordinator) checkRoom(memory *coordinator.PartitionMemory, group string, exists bool) error {
	limit := c.limit()
	if !memory.Reached(limit) || (exists && !memory.Reached(limit+c.maxBytes/4)) {
		return nil
	}
	c.limitedLog.Warn("the group coordinator is full and refuses new state: delete unused groups, or raise group.coordinator.max.bytes",
		zap.String("group", group), zap.Int64("bytes", c.memory.Total()), zap.Int64("limit", limit))
	return coordinator.Refuse(kerr.GroupMaxSizeReached, "The groups and offsets of this broker have reached group.coordinator.max.bytes (%d).", limit)
}

// Usage returns the estimated memory that counts against group.coordinator.max.bytes, and that limit. It is safe for concurrent use.
func (c *Coordinator) Usage() (used, limit int64) { return c.memory.Fullest(), c.limit() }

func (c *Coordinator) limit() int64 { return c.share.Limit(c.maxBytes) }

// Problems reports a coordinator that refuses new groups. It is safe for concurrent use.
func (c *Coordinator) Problems() []model.Problem {
	if c.memory.Fullest() < c.limit() {
		return nil
	}
	return []model.Problem{{Code: "group-coordinator-full", Check: "coordinators", Message: fmt.Sprintf("a group coordinator has reached group.coordinator.max.bytes (%d) "+
		"and refuses new groups: delete unused ones with kbroker group delete, or raise the property and restart the brokers", c.limit())}}
}

// logFullGroup implements kind.Env.Full.
func (c *Coordinator) logFullGroup(group, property string) {
	c.limitedLog.Warn("a group is full and refuses a new member: run fewer members, or raise "+property, zap.String("group", group))
}

// checkRoomFor returns an error unless a group exists or may be created.
func (s *shard) checkRoomFor(id string) error {
	if s.find(id) != nil {
		return nil
	}
	return s.env.CheckRoom(id, false)
}

// checkSubscriptionFits refuses topic names that cannot be stored in one record. It runs before the request reaches the
// partition, whose other groups would have to wait while so many names are taken up and dropped again.
func (c *Coordinator) checkSubscriptionFits(group string, names []string) error {
	bytes := 0
	for _, name := range names {
		bytes += len(name) + 1
	}
	if bytes == 0 || record.Codec(c.opts.Config().Offsets.Codec) != record.None { // only the append knows a compressed size
		return nil
	}
	limit := c.opts.Log.MaxBatchBytes(model.TopicPartition{Topic: model.GroupMetadataTopic, Partition: c.PartitionFor(group)})
	if limit == 0 || bytes <= limit {
		return nil
	}
	return coordinator.Refuse(kerr.InvalidRequest,
		"The names of the %d subscribed topics take %d bytes. Subscribe to fewer, or raise max.message.bytes of %s, which is %d.",
		len(names), bytes, model.GroupMetadataTopic, limit)
}
