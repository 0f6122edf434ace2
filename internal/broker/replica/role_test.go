package replica

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/private"
)

// The replica is on broker 1, and has its role from leader epoch 5.
func TestNextRole(t *testing.T) {
	for name, c := range map[string]struct {
		from, want                          Kind
		leader, epoch                       int32
		unclean, replace, shortened, tiered bool
	}{
		"a retired replica is elected":       {from: Retired, leader: 1, epoch: 6, want: Retired},
		"a refilling replica is elected":     {from: Refilling, leader: 1, epoch: 6, want: Refilling},
		"another broker is elected":          {from: Leading, leader: 2, epoch: 6, want: Following},
		"a follower's log must be replaced":  {from: Following, leader: 2, epoch: 5, replace: true, want: Outdated},
		"a leader's log is never replaced":   {from: Outdated, leader: 1, epoch: 6, replace: true, want: Leading},
		"an unclean election without a tier": {from: Following, leader: 1, epoch: 6, unclean: true, want: Leading},
		"a clean election with a tier":       {from: Following, leader: 1, epoch: 6, tiered: true, want: Leading},
		"an unclean election with a tier":    {from: Following, leader: 1, epoch: 6, unclean: true, tiered: true, want: Recovering},
		"a shortened log with a tier":        {from: Following, leader: 1, epoch: 6, shortened: true, tiered: true, want: Recovering},
		"a leader goes on in the next epoch": {from: Leading, leader: 1, epoch: 6, unclean: true, tiered: true, want: Leading},
		"a leader has missed an epoch":       {from: Leading, leader: 1, epoch: 7, unclean: true, tiered: true, want: Recovering},
		"the tier is not checked yet":        {from: Recovering, leader: 1, epoch: 6, tiered: true, want: Recovering},
		"the tier is checked":                {from: Recovering, leader: 1, epoch: 5, want: Leading},
		"a resignation outlasts the epoch":   {from: Resigning, leader: 1, epoch: 6, want: Resigning},
		"the comparison has not begun":       {from: Yielding, leader: 1, epoch: 5, want: Yielding},
		"the comparison is won":              {from: Yielding, leader: 1, epoch: 7, want: Leading},
	} {
		r := &role{epoch: 5}
		r.current.Store(int32(c.from))
		p := &metadata.Partition{Leader: c.leader, LeaderEpoch: c.epoch, Recovering: c.unclean}
		assert.Equal(t, c.want, r.next(1, p, logCondition{c.replace, c.shortened, c.tiered}), name)
		assert.True(t, r.change(c.from, c.want), name)
	}
}

// Broker 1 leads with the high watermark 80 and the log end 100. Broker 2 claims other committed records from one offset up to another.
func TestRulingOfADispute(t *testing.T) {
	type ids = []int32
	for name, c := range map[string]struct {
		inSync, eligible, formerly, removing ids
		abandoned, lostDisk, kafka           bool
		from, to                             int64
		want                                 ruling
	}{
		"given up by an unclean election":         {abandoned: true, from: 100, to: 120, want: followerTruncates},
		"in the ISR":                              {inSync: ids{2}, from: 10, to: 20, want: leaderResigns},
		"in the ISR, but its disk is lost":        {inSync: ids{2}, lostDisk: true, from: 10, to: 20, want: followerTruncates},
		"in the ELR":                              {eligible: ids{2}, from: 10, to: 20, want: logsAreCompared},
		"beyond the leader's log":                 {from: 100, to: 120, want: logsAreCompared},
		"never in sync, at reused offsets":        {from: 99, to: 120, want: followerTruncates},
		"once in sync, and has committed more":    {formerly: ids{2}, from: 50, to: 81, want: logsAreCompared},
		"once in sync, and has committed as much": {formerly: ids{2}, from: 50, to: 80, want: followerTruncates},
		"under Kafka, in the ELR":                 {kafka: true, eligible: ids{2}, from: 10, to: 20, want: leaderResigns},
		"under Kafka, a third can settle it":      {kafka: true, eligible: ids{3}, from: 80, to: 120, want: followerWaits},
		"under Kafka, the third is being removed": {kafka: true, eligible: ids{3}, removing: ids{3}, from: 80, to: 120, want: followerTruncates},
		"under Kafka, below the high watermark":   {kafka: true, eligible: ids{3}, from: 79, to: 120, want: followerTruncates},
	} {
		builder := metadata.NewBuilder(metadata.Empty())
		if c.kafka {
			builder.SetUnderKRaft()
		}
		p := &metadata.Partition{
			Leader: 1, Replicas: ids{1, 2, 3}, Incarnations: []int64{1, 1, 1}, Directories: make([]model.UUID, 3),
			ISR: append(ids{1}, c.inSync...), ELR: c.eligible, LastKnownELR: c.formerly, Removing: c.removing,
		}
		if c.abandoned {
			p.Integrity = &metadata.Integrity{Abandoned: []metadata.Replica{p.Replica(2)}}
		}
		if c.lostDisk {
			p.Directories[1] = model.LostDirectory
		}
		claim := &private.CheckRequest{Replica: 2, Offset: c.from, End: c.to}
		assert.Equal(t, c.want, rule(builder.Peek(), p, partition.Offsets{HighWatermark: 80, LogEnd: 100}, claim), name)
	}
}
