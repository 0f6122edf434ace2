package controller

import (
	"slices"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// This file maintains metadata.Integrity, and acts on what brokers report about their logs (controller.C11).

// takeReport applies a broker's report about its log. The caller has not called record yet.
func (c *partitionChange) takeReport(broker int32, report metadata.LogReport) {
	c.takeTierProgress(broker, report)
	leads := c.old.Leader == broker
	if leads && report.LeaderEpoch == c.old.LeaderEpoch && !report.Incomplete {
		if n := len(report.Rises); n > 0 && n <= coord.MaxStoredRises {
			c.integrity.Rises = report.Rises
		}
		c.releaseCostly(report.Rebuild)
	}
	switch {
	case leads && report.LeaderEpoch != c.old.LeaderEpoch:
	case report.Incomplete && leads: // its followers are in sync with an incomplete log, so only a comparison can tell who is best
		c.isr, c.lost = nil, slices.Clone(c.old.ISR)
	case report.Incomplete:
		c.isr, c.lost = lists.Without(c.isr, []int32{broker}), []int32{broker}
	case leads && report.CompactedBelow > c.integrity.CompactedBelow:
		c.integrity.CompactedBelow, c.integrity.CompactedBy = report.CompactedBelow, nil
		for _, id := range c.old.Replicas {
			if r := c.old.Replica(id); slices.Contains(report.CompactedBy, r) {
				c.integrity.CompactedBy = append(c.integrity.CompactedBy, r)
			}
		}
	}
}

// recordReport is record for a change that may concern nothing but the partition's Integrity.
func (c *partitionChange) recordReport() metadata.Record {
	if r := c.record(); r != nil {
		return r
	}
	if c.integrity.Equal(c.old.Integrity) {
		return nil
	}
	return &metadata.IntegrityRecord{ID: model.PartitionID{Topic: c.topic, Partition: c.index}, Integrity: c.integrity}
}

// setIntegrity completes a record. clean is false if it elects a leader that may lack committed records.
func (c *partitionChange) setIntegrity(r *metadata.PartitionChangeRecord, clean bool) {
	if clean && c.old.Integrity == nil && c.integrity.Equal(nil) {
		return
	}
	next := c.integrity
	next.Abandoned, next.Downloaded = nil, c.stillDownloaded(r.Leader, clean)
	unclean := c.loss == dataloss.UncleanElection || c.loss == dataloss.EmptyLeader
	for _, id := range lists.Without(c.replicas, c.isr) {
		next.Abandoned = append(next.Abandoned, c.abandonedEntries(id, unclean)...)
	}
	next.Rebuilt = nil
	for _, rebuilt := range c.integrity.Rebuilt {
		if !unclean && slices.Contains(c.replicas, rebuilt.Broker) && c.incarnationOf(rebuilt.Broker) == rebuilt.Incarnation {
			next.Rebuilt = append(next.Rebuilt, rebuilt)
		}
	}
	// The offsets beyond the new leader's log are used again, so a log that ends there has not gone back.
	switch end := c.logEnd(r.Leader); {
	case clean:
	case end != nil:
		next.CompactedBelow = min(next.CompactedBelow, end.Offset)
		next.Rises = risesBelow(next.Rises, end.Offset)
	default:
		next.CompactedBelow, next.CompactedBy = 0, nil
		if unclean || len(c.old.Replicas) > 1 { // A sole replica that has only crashed still has what it compacted.
			next.Rises = nil
		}
	}
	if !next.Equal(c.old.Integrity) {
		r.Integrity = new(next)
	}
}

// risesBelow returns a copy that says nothing about the offsets from end on.
func risesBelow(rises []metadata.LimitRise, end int64) (cut []metadata.LimitRise) {
	for _, r := range rises {
		r.TombstonesBelow, r.MarkersBelow = min(r.TombstonesBelow, end), min(r.MarkersBelow, end)
		cut = append(cut, r)
	}
	return cut
}

// outweighs reports whether a replica holds committed records at offsets that another one has used again as an incomplete
// leader, and has more committed records than that one.
func (c *partitionChange) outweighs(r, other int32) bool {
	log, rival := c.logEnd(r), c.logEnd(other)
	if log == nil || rival == nil || len(log.Epochs) == 0 || log.HighWatermark <= rival.HighWatermark {
		return false
	}
	for _, e := range rival.Epochs {
		if e.Epoch > lastEpoch(log) && e.Offset < log.HighWatermark {
			return c.old.WasInSync(r)
		}
	}
	return false
}
