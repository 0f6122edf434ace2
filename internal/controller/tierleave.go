package controller

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// This file takes a topic out of its tier. docs/internals/tier-leaving.md has the rules.

// minDownloads is how many disks must have a replicated partition before its objects go.
const minDownloads = 2

// checkLeave checks config.LeaveKey among the overrides that a topic is to have.
func (v *view) checkLeave(name string, next map[string]string) error {
	if _, set := next[config.LeaveKey]; !set {
		return nil
	}
	t, how := v.img.Topic(name), config.LeaveOf(next)
	if (t == nil || !t.Tiered()) && (how == config.LeaveByDiscard || how == config.LeaveByDownload && !config.AsksForTier(next)) {
		return refuse(kerr.InvalidConfig, "%s cannot be set, because topic %s is not tiered.", config.LeaveKey, name)
	}
	return nil
}

// changeOverrides returns the records for a valid change of a resource's overrides, with its effects on a topic's tier.
func (v *view) changeOverrides(res metadata.ConfigResource, current, next map[string]string) []metadata.Record {
	var effects []metadata.Record
	switch t := v.img.Topic(res.Name); {
	case res.Type != metadata.ResourceTopic || !t.Tiered():
	case !config.AsksForTier(next) || config.LeaveOf(next) == config.LeaveByDiscard:
		if next = maps.Clone(next); config.AsksForTier(next) {
			delete(next, config.TopicTierKey)
		}
		delete(next, config.LeaveKey)
		for i := range t.Partitions {
			effects = append(effects, v.newPartitionChange(t, int32(i)).endTier())
		}
	case config.LeaveOf(current) == config.LeaveByDownload && config.LeaveOf(next) != config.LeaveByDownload:
		for i := range t.Partitions { // the disks drop segments again, so the reports that are on their way must not count
			c := v.newPartitionChange(t, int32(i))
			c.integrity.Downloaded, c.newPartitionEpoch = nil, true
			effects = append(effects, c.record())
		}
	}
	return slices.Concat(configChanges(res, current, next), v.switchTier(res, current, next), effects)
}

// endTier hands a partition over to coordinated compaction. In the new leader epoch, every log start that a replica hears is that
// of a disk.
func (c *partitionChange) endTier() *metadata.PartitionChangeRecord {
	floor := c.integrity.TierFloor
	c.newLeaderEpoch, c.newPartitionEpoch = true, true
	c.integrity.TierFloor, c.integrity.Downloaded = 0, nil
	// The tier has not waited for the replicas that are out of sync, so they may have missed a tombstone or a marker.
	if floor > 0 && !c.old.Recovering {
		c.released = append(c.released, lists.Without(c.replicas, c.isr)...)
	}
	if floor > 0 {
		c.integrity.CompactedBelow, c.integrity.CompactedBy = max(floor, c.integrity.CompactedBelow), nil
		for _, id := range c.replicas {
			c.integrity.CompactedBy = append(c.integrity.CompactedBy, c.old.Replica(id))
		}
	}
	return c.record()
}

func (v *view) downloadsTier(t *metadata.Topic) bool {
	return t != nil && t.Tiered() && config.LeaveOf(v.img.Config(metadata.ResourceTopic, t.Name)) == config.LeaveByDownload
}

// takeTierProgress applies what a report says about a tiered log.
func (c *partitionChange) takeTierProgress(broker int32, report metadata.LogReport) {
	t, self := c.v.img.TopicByID(c.topic), c.old.Replica(broker)
	if !t.Tiered() {
		return
	}
	c.integrity.TierFloor = max(c.integrity.TierFloor, report.TierFloor)
	switch listed := c.integrity.Downloaded; {
	case !c.v.downloadsTier(t) || report.PartitionEpoch != c.old.PartitionEpoch:
	case report.Download == metadata.DownloadWithdrawn:
		c.integrity.Downloaded = slices.DeleteFunc(slices.Clone(listed), func(r metadata.Replica) bool { return r == self })
		c.newPartitionEpoch = true
	case report.Download == metadata.DownloadComplete && slices.Contains(c.isr, broker) && !slices.Contains(listed, self):
		c.integrity.Downloaded = append(slices.Clone(listed), self)
	}
}

// stillDownloaded leaves out the replicas that may start over at the end of the tier: those that are out of sync, and a leader that
// was not elected cleanly. Only a leader's report shows that the tier has no other records, so a new one may have to report again.
func (c *partitionChange) stillDownloaded(newLeader int32, clean bool) (kept []metadata.Replica) {
	compared := slices.ContainsFunc(c.integrity.Downloaded, func(r metadata.Replica) bool { return r.Broker == c.old.Leader })
	for _, r := range c.integrity.Downloaded {
		if clean && (compared || r.Broker != newLeader) && slices.Contains(c.isr, r.Broker) && c.incarnationOf(r.Broker) == r.Incarnation {
			kept = append(kept, r)
		}
	}
	return kept
}

// finishDownloads adds the records that turn off the tiers of those topics whose disks have everything after the given records.
func (v *view) finishDownloads(topics []model.UUID, records []metadata.Record) []metadata.Record {
	if len(topics) == 0 {
		return records
	}
	after, err := v.with(records...)
	if err != nil { // the same error refuses the records themselves
		return records
	}
	for _, id := range topics {
		t := after.img.TopicByID(id)
		needed := max(minDownloads, after.minISR(t.Name))
		if slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool { return !isDownloaded(p, needed) }) {
			continue
		}
		res := metadata.ConfigResource{Type: metadata.ResourceTopic, Name: t.Name}
		current := after.img.Config(res.Type, res.Name)
		next := maps.Clone(current)
		delete(next, config.TopicTierKey)
		v.log.Info("the replicas of a topic have downloaded its tier, which is turned off", zap.String("topic", t.Name))
		records = append(records, after.changeOverrides(res, current, next)...)
	}
	return records
}

func isDownloaded(p *metadata.Partition, needed int) bool {
	lacks := func(id int32) bool { return !slices.Contains(p.Integrity.Value().Downloaded, p.Replica(id)) }
	return p.Leader != model.NoLeader && len(p.ISR) >= min(needed, len(p.Replicas)) && !slices.ContainsFunc(p.ISR, lacks)
}
