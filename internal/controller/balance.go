package controller

import (
	"context"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"go.uber.org/zap"
)

// maxElections bounds the elections in one batch, as in Kafka. The rest follow in the next batch.
const maxElections = 1000

// balanceLeaders gives partitions back to their preferred leader if auto.leader.rebalance.enable is set. Every failure and
// restart moves leaders away, and nothing else moves them back.
func (v *view) balanceLeaders(limit int) []metadata.Record {
	return v.periodicElections(limit, v.cfg.Replication.AutoRebalance)
}

// periodicElections elects leaders for partitions that have none and, if asked, preferred leaders. An election can become
// possible without any event: this controller's static configuration may allow unclean elections that its predecessor's forbade.
func (v *view) periodicElections(limit int, preferred bool) []metadata.Record {
	var records []metadata.Record
	for t := range v.img.AllTopics() {
		for i, p := range t.Partitions {
			leaderless := p.Leader == model.NoLeader
			if p.Leader == p.Replicas[0] || !leaderless && !preferred {
				continue
			}
			if !leaderless && v.impaired(p, p.Replicas[0]) { // mutant: prefer-impaired
				continue
			}
			c := v.newPartitionChange(t, int32(i))
			if !leaderless {
				c.election = electPreferred
			}
			if r := c.record(); r != nil {
				records = append(records, r)
			}
			if len(records) == limit {
				return records
			}
		}
	}
	return records
}

func balanceDue(v *view, last time.Time) time.Time {
	return v.electionsDue(last, v.cfg.Replication.RebalanceInterval)
}

func uncleanElectionDue(v *view, last time.Time) time.Time {
	return v.electionsDue(last, v.cfg.Replication.UncleanInterval)
}

// electionsDue sets no timer on a single node. Its broker restarts with the controller, and unfencing it elects all leaders.
func (v *view) electionsDue(last time.Time, interval time.Duration) time.Time {
	if n := v.img.BrokerCount(); n == 0 || n == 1 && v.img.Broker(v.sessions.local) != nil {
		return time.Time{}
	}
	return last.Add(interval)
}

func (c *Controller) balance(ctx context.Context) (more bool, err error) {
	return c.submitElections(ctx, c.taskView().balanceLeaders(maxElections))
}

func (c *Controller) electMissingLeaders(ctx context.Context) (more bool, err error) {
	return c.submitElections(ctx, c.taskView().periodicElections(maxElections, false))
}

func (c *Controller) submitElections(ctx context.Context, records []metadata.Record) (more bool, err error) {
	if len(records) == 0 {
		return false, nil
	}
	if _, err := c.submit(ctx, decision{records: records}); err != nil {
		return false, err
	}
	c.log.Info("gave partitions back to their preferred leaders, or a leader where there was none", zap.Int("partitions", len(records)))
	return len(records) == maxElections, nil
}
