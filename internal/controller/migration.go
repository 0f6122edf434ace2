package controller

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// A controller that finds the metadata below metadata.OldestServedLevel decides nothing but their migration (migration.U2). That cannot
// be undone, and it ends every node of an earlier release, so it waits while such a node runs (migration.U3).

// migrationInterval is how often the controller checks whether it may migrate.
const migrationInterval = 100 * time.Millisecond

// errMigrating makes nodes repeat their requests, so the controller keeps hearing from those that run.
var errMigrating = fmt.Errorf("the active controller has to migrate the metadata to %s %d first: %w",
	metadata.FeatureKbrokerVersion, metadata.OldestServedLevel, kerr.NotController)

// migrating reports whether this controller is active and has not submitted the migration that its metadata need.
func (c *Controller) migrating() bool { return c.loop.epoch >= 0 && c.loop.img.NeedsMigration() }

// noteSender remembers who has sent a request that is refused with errMigrating. A broker of this release sends none before the migration.
func (c *Controller) noteSender(req kmsg.Request) {
	l, now := &c.loop, time.Now()
	var broker *metadata.Broker
	switch r := req.(type) {
	case *kmsg.UpdateRaftVoterRequest:
		if report := levelReportOf(r, now); slices.Contains(c.opts.Quorum.Voters(), report.member.Node()) {
			l.levels[report.member] = *report
		}
	case *kmsg.BrokerRegistrationRequest:
		broker = l.img.Broker(r.BrokerID)
	case *kmsg.BrokerHeartbeatRequest:
		broker = l.img.Broker(r.BrokerID)
	}
	if broker != nil {
		l.sessions.of(broker.ID, broker.Epoch, now).lastContact = now
	}
}

// migrate submits the migration once no node is in its way. After a failure, the next turn of the loop tries again.
func (c *Controller) migrate(ctx context.Context) {
	l, v := &c.loop, c.taskView()
	if v.now.Before(l.migrationNotBefore) || c.describeMembers(ctx, v) != nil || !v.members.Active {
		return
	}
	if nodes := v.awaitedNodes(l.since); len(nodes) > 0 {
		if !slices.Equal(nodes, l.awaited) {
			l.awaited = nodes
			c.log.Info("the migration of the metadata waits until these nodes run this release, or have been silent for broker.session.timeout.ms",
				zap.Int32s("nodes", nodes))
		}
		if successor := v.earlierVoter(l.since); successor != 0 {
			_ = c.opts.Quorum.ResignTo(ctx, successor) // It fails only when the node stops.
		}
		return
	}
	from := l.img.Feature(metadata.FeatureKbrokerVersion)
	logCommit := func(int64) {
		c.log.Warn("the metadata are migrated, and no earlier release can serve them any more",
			zap.String("feature", metadata.FeatureKbrokerVersion), zap.Int16("from", from), zap.Int16("to", metadata.OldestServedLevel))
	}
	if _, err := c.submit(ctx, decision{records: l.img.Migration(), committed: logCommit}); err == nil {
		// The brokers begin to start only now. Each gets a whole session for that, as after any stop of the whole cluster.
		l.sessions.reset(l.img, time.Now())
	}
}

// awaitedNodes returns the voters and brokers that may be running an earlier release, in order. since is when this controller became
// active. A node that has been silent for a session counts as absent, or one dead machine would keep the cluster closed for ever.
func (v *view) awaitedNodes(since time.Time) (nodes []int32) {
	mayRun := func(heard time.Time) bool { return v.now.Sub(latest(heard, since)) < v.sessions.timeout }
	upgradedBrokers := []int32{v.sessions.local}
	for _, m := range v.members.Voters {
		switch {
		case !v.supports(m, metadata.LatestLevel):
			if mayRun(m.LastFetch) {
				nodes = append(nodes, m.ID)
			}
		case v.members.levels[m.Member].broker:
			upgradedBrokers = append(upgradedBrokers, m.ID)
		}
	}
	for b := range v.img.Brokers() {
		if !slices.Contains(upgradedBrokers, b.ID) && mayRun(v.sessions.of(b.ID, b.Epoch, v.now).lastContact) {
			nodes = append(nodes, b.ID)
		}
	}
	lists.Sort(nodes)
	return slices.Compact(nodes)
}

// earlierVoter returns a voter of an earlier release that can lead, or 0. The brokers of that release go on serving, and need a
// controller that elects their leaders. Such a voter is known by its lack of a report, so all get the time to send one.
func (v *view) earlierVoter(since time.Time) model.MemberID {
	for _, m := range v.members.Voters {
		if v.now.Sub(since) > levelReportLife && v.caughtUp(m.Member) && !v.supports(m, metadata.LatestLevel) {
			return m.Member
		}
	}
	return 0
}
