package controller

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/staleness"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/settings"
)

// loopState belongs to the goroutine of Run.
type loopState struct {
	// epoch is the leadership to which the other fields belong, -1 while this node is not active.
	epoch int32
	// since is when it began.
	since time.Time
	// img has all submitted batches applied.
	img *metadata.Image
	// effective is the configuration under these dynamic configs.
	effective                  *config.Config
	defaultConfigs, ownConfigs map[string]string
	syncsByDefault             bool
	// turn numbers the batches submitted in this epoch.
	turn uint64
	// inFlight holds the submitted batches in order, starting at the oldest one that prune found incomplete.
	inFlight []*batch
	// refused is the lowest turn that the quorum refused in this epoch, 0 for none.
	refused  uint64
	sessions *sessions
	tokens   tokenIndex
	// tasks is empty while this node is not active.
	tasks []scheduledTask
	// fencedAt is when the loop last looked for expired sessions.
	fencedAt time.Time
	// announced are the members of a static quorum that have made themselves known to this leader.
	announced map[model.MemberID]*metadata.Controller
	// levels holds the last report of each member to this leader.
	levels map[model.MemberID]levelReport
	// awaited are the nodes that the log has last named as holding up the migration.
	awaited []int32
	// migrationNotBefore ends the pause after a batch that the quorum has refused.
	migrationNotBefore time.Time
}

// batch is a set of records that was submitted.
type batch struct {
	turn uint64
	// change is the batch's membership change, or nil.
	change *quorum.Change
	// done is closed once offset and err are set.
	done   chan struct{}
	offset int64
	err    error
}

// run serves one request of each queue per turn, so that a long queue can delay neither the tasks nor the other queues.
func (c *Controller) run(ctx context.Context) error {
	for {
		err := c.syncLeadership(ctx)
		if err != nil {
			return err
		}
		c.runDueTasks(ctx)
		serve := func(j *job) {
			// The caller may have seen a leadership that began after the check above.
			if err = c.syncLeadership(ctx); err != nil {
				j.finish(reply{err: errClosed})
				return
			}
			j.finish(c.serve(ctx, j))
		}
		c.nodeJobs.Drain(1, serve)
		if err == nil {
			c.jobs.Drain(1, serve)
		}
		if err == nil {
			c.largeJobs.Drain(1, serve)
		}
		if err != nil || !c.group.Sleep(ctx, c.untilNextTask(), c.wake) {
			return err
		}
	}
}

// syncLeadership activates or deactivates the controller, or rolls back after a refused batch. It fails if the metadata belongs
// to another cluster.
func (c *Controller) syncLeadership(ctx context.Context) error {
	l := &c.loop
	lead := c.opts.Quorum.Leadership()
	switch {
	case !lead.Active:
		if l.epoch >= 0 {
			c.log.Info("no longer the active controller", zap.Int32("epoch", l.epoch))
		}
		l.epoch, l.inFlight, l.tasks = -1, nil, nil
		return nil
	case l.epoch != lead.Epoch:
		c.log.Info("this node is the active controller", zap.Int32("epoch", lead.Epoch))
		l.epoch, l.since, l.turn, l.inFlight, l.refused = lead.Epoch, time.Now(), 0, nil, 0
		l.img = c.opts.Quorum.Image()
		l.sessions.reset(l.img, time.Now())
		l.sessions.backdatePredecessor(lead.Before, l.effective.Controller.HeartbeatInterval, time.Now())
		l.tasks, l.announced = scheduleTasks(l.since), map[model.MemberID]*metadata.Controller{}
		l.levels, l.awaited = map[model.MemberID]levelReport{}, nil
		c.refreshConfig(true)
		return c.bootstrap(ctx)
	}
	c.prune()
	if l.refused > 0 {
		c.rollBack(ctx)
	}
	return nil
}

// prune drops completed batches and records the first refusal. Once all are committed, the loop switches to the committed image,
// so an idle controller keeps only one image in memory.
func (c *Controller) prune() {
	l := &c.loop
	if len(l.inFlight) == 0 {
		return
	}
	for len(l.inFlight) > 0 && loop.Closed(l.inFlight[0].done) {
		if b := l.inFlight[0]; b.err != nil && (l.refused == 0 || b.turn < l.refused) {
			l.refused = b.turn
		}
		l.inFlight = l.inFlight[1:]
	}
	if len(l.inFlight) == 0 && l.refused == 0 {
		l.inFlight, l.img = nil, c.opts.Quorum.Image()
	}
}

// rollBack returns to the committed state after a refused batch. The quorum refuses all later batches too, so waiting for those
// in flight is enough.
func (c *Controller) rollBack(ctx context.Context) {
	l := &c.loop
	for _, b := range l.inFlight {
		if c.group.Await(ctx, b.done) != nil {
			return
		}
	}
	c.prune()
	c.log.Warn("the quorum refused a change of the metadata; going on from what is committed", zap.Uint64("batch", l.refused))
	l.turn, l.refused = l.refused-1, 0
	notBefore := time.Now().Add(taskBackoff) // the quorum refuses everything during a leadership transfer
	for i := range l.tasks {
		l.tasks[i].notBefore = notBefore
	}
	l.migrationNotBefore = notBefore
	l.img = c.opts.Quorum.Image()
	l.sessions.openMissing(l.img, time.Now())
	c.refreshConfig(true)
}

// bootstrap writes the first records of a new cluster, and makes sure that an old one is the right one.
func (c *Controller) bootstrap(ctx context.Context) error {
	id := c.loop.img.ClusterID()
	if id == c.opts.ClusterID || id != "" && c.opts.AnyCluster {
		return nil
	}
	if id != "" {
		return fmt.Errorf("the metadata log belongs to cluster %s, this node is configured for cluster %s", id, c.opts.ClusterID)
	}
	records := []metadata.Record{&metadata.ClusterRecord{ClusterID: c.opts.ClusterID}}
	for _, f := range metadata.SupportedFeatures() {
		if f.Initial > 0 {
			records = append(records, &metadata.FeatureRecord{Name: f.Name, Level: f.Initial})
		}
	}
	if len(c.loop.img.Controllers()) > 0 { // the quorum was founded as a dynamic one
		records = append(records, &metadata.FeatureRecord{Name: metadata.FeatureKRaftVersion, Level: 1})
	}
	records = append(records, c.opts.Bootstrap...)
	first, _, err := c.loop.img.Apply(records)
	if err != nil {
		return fmt.Errorf("the records that this node was formatted with: %w", err)
	}
	records = append(records, &metadata.HistoryRecord{ID: model.NewUUID()})
	if first.Feature(metadata.FeatureELRVersion) > 0 {
		records = append(records, c.taskView().strictISRRecords()...)
	}
	c.log.Info("starting the metadata of a new cluster", zap.String("cluster", c.opts.ClusterID))
	if _, err := c.submit(ctx, decision{records: records}); err != nil {
		c.log.Warn("could not start the metadata of the cluster", zap.Error(err))
	}
	return nil
}

// view returns the inputs of a decision made now.
func (c *Controller) view(who Caller) *view {
	l := &c.loop
	voters, now := c.opts.Quorum.Voters(), time.Now()
	onlyVoter := len(voters) == 1 && voters[0] == c.opts.NodeID
	proofAge := now.Sub(c.opts.Quorum.LedAt(l.epoch))
	return &view{
		img: l.img, cfg: l.effective, now: now, rng: c.opts.Rand, who: who, sessions: l.sessions, tokens: &l.tokens, log: c.log,
		quotas: c.opts.Quotas, doubtfulClock: c.opts.ClockTrusted != nil && !c.opts.ClockTrusted(now),
		doubtfulLeadership: !onlyVoter && proofAge > staleness.MaxProofAge(l.effective),
		self:               self{staticVoters: c.opts.Voters, nodeID: c.opts.NodeID, onlyVoter: onlyVoter, voters: voters, reports: l.levels},
	}
}

// serve decides about one request.
func (c *Controller) serve(ctx context.Context, j *job) reply {
	if c.loop.epoch < 0 {
		return reply{err: errNotActive}
	}
	if c.migrating() {
		c.noteSender(j.req)
		return reply{err: errMigrating}
	}
	v := c.view(j.who)
	if concernsMembers(j.req) {
		if err := c.describeMembers(ctx, v); err != nil {
			return reply{err: err}
		}
		if c.tooEarly(v, j.req) {
			return reply{err: errTooEarly}
		}
	}
	d, err := v.decide(j.req)
	if err == nil && d.resign {
		err = c.resign(ctx)
	}
	if err != nil {
		return reply{err: err}
	}
	if d.report != nil {
		c.loop.levels[d.report.member] = *d.report
	}
	if d.announced != nil {
		c.loop.announced[d.announced.Member] = d.announced
	}
	if len(d.records) == 0 {
		return c.replyReadOnly(d)
	}
	b, err := c.submit(ctx, d)
	if err != nil {
		return reply{err: err}
	}
	return reply{response: d.response, visible: d.visible, after: b}
}

// replyReadOnly answers a decision without records. The answer may reflect uncommitted batches, so it shares their fate (controller.C4).
func (c *Controller) replyReadOnly(d decision) reply {
	l := &c.loop
	c.prune()
	if l.refused > 0 {
		return reply{err: quorum.ErrNotLeader}
	}
	r := reply{response: d.response, visible: d.visible}
	if n := len(l.inFlight); n > 0 {
		r.after = l.inFlight[n-1]
	}
	return r
}

// submit applies a decision to the loop's image and proposes it to the quorum. It blocks while too many proposals are in flight.
func (c *Controller) submit(ctx context.Context, d decision) (*batch, error) {
	l := &c.loop
	next, delta, err := l.img.Apply(d.records)
	if err != nil {
		c.log.Error("a decision does not fit the image it was made on", zap.Error(err))
		return nil, fmt.Errorf("%w: %w", err, kerr.UnknownServerError)
	}
	if len(l.inFlight) >= maxOutstanding && c.group.Await(ctx, l.inFlight[0].done) != nil {
		return nil, errClosed
	}
	b := &batch{turn: l.turn + 1, change: d.change, done: make(chan struct{})}
	err = c.propose(ctx, d, quorum.Turn{Epoch: l.epoch, Number: b.turn}, func(offset int64, err error) {
		b.offset, b.err = offset, err
		if err == nil && d.committed != nil {
			d.committed(offset)
		}
		close(b.done)
		c.wake.Wake()
	})
	if err != nil {
		return nil, err
	}
	c.reportElections(l.img, d.records)
	c.prune()
	l.turn, l.img, l.inFlight = b.turn, next, append(l.inFlight, b)
	for _, res := range delta.Configs {
		if res.Type == metadata.ResourceBroker {
			c.refreshConfig(false)
			break
		}
	}
	if len(delta.Brokers) > 0 {
		l.sessions.forget(next)
	}
	return b, nil
}

// propose submits a batch to the quorum, together with its membership change if it has one.
func (c *Controller) propose(ctx context.Context, d decision, turn quorum.Turn, done func(offset int64, err error)) error {
	if d.change != nil {
		return c.opts.Quorum.SubmitChange(ctx, turn, *d.change, d.records, done)
	}
	return c.opts.Quorum.Submit(ctx, turn, d.records, done)
}

// refreshConfig lays the cluster's dynamic configs over this node's own configuration.
func (c *Controller) refreshConfig(always bool) {
	l := &c.loop
	defaults := l.img.Config(metadata.ResourceBroker, "")
	own := l.img.Config(metadata.ResourceBroker, strconv.Itoa(int(c.opts.NodeID)))
	if !always && maps.Equal(defaults, l.defaultConfigs) && maps.Equal(own, l.ownConfigs) && l.img.SyncsByDefault() == l.syncsByDefault {
		return
	}
	l.defaultConfigs, l.ownConfigs, l.syncsByDefault = defaults, own, l.img.SyncsByDefault()
	next, problems := settings.ResolveWith(c.opts.Config, l.img, own)
	for _, p := range problems {
		c.log.Warn("a dynamic config is not used", zap.String("key", p.Key), zap.String("because", p.Reason))
	}
	l.effective = next
	l.sessions.timeout = next.Controller.SessionTimeout
}
