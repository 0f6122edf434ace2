package controller

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/metadata"
)

const (
	// taskPause is the shortest time between two runs of a task, so that a task that stays due cannot spin.
	taskPause = 10 * time.Millisecond
	// taskBackoff is how long a task rests after it failed, and all tasks after the quorum refused a batch.
	taskBackoff = 100 * time.Millisecond
)

// task is work that the active controller does without a request.
type task struct {
	// name completes the log line "could not ...".
	name string
	// due returns when the task should run next, or zero if there is nothing to wait for: an idle controller sets no timer.
	// last is the task's last run or else the controller's activation. due is called after every request and must be cheap.
	due func(v *view, last time.Time) time.Time
	// run does the work. If it reports more, or an error, it runs again shortly whatever due returns.
	run func(c *Controller, ctx context.Context) (more bool, err error)
}

// tasks run in this order when several are due.
var tasks = []task{
	{"fence a silent broker", fencingDue, (*Controller).fenceSilentBrokers},
	{"evict a suspected broker", evictionDue, (*Controller).evictSuspect},
	{"move partitions away from a broker that cannot work", giveWayDue, submitting((*view).giveWay)},
	{"move partitions away from a demoted broker", demotedLeadersDue, submitting((*view).replaceDemotedLeaders)},
	{"hand over the quorum of a demoted node", resignationDue, (*Controller).resignDemoted},
	{"give partitions other leaders", balanceDue, (*Controller).balance},
	{"elect leaders for partitions without one", uncleanElectionDue, (*Controller).electMissingLeaders},
	{"note which brokers elections wait for", surveyDue, (*Controller).publishWaits},
	{"note which brokers are away", absenceDue, submitting((*view).recordAbsences)},
	{"release the compacted partitions of a broker that is away", releaseDue, (*Controller).release},
	{"add replicas to an internal topic", internalReplicasDue, submitting((*view).addInternalReplicas)},
	{"remove expired delegation tokens", tokenSweepDue, submitting((*view).removeExpiredTokens)},
	{"forget a controller", followerExpiryDue, (*Controller).forgetFollowers},
}

// submitting turns a pure decision into the run function of a task. The decision may return no records.
func submitting(decide func(*view) []metadata.Record) func(*Controller, context.Context) (bool, error) {
	return func(c *Controller, ctx context.Context) (more bool, err error) {
		if records := decide(c.taskView()); len(records) > 0 {
			_, err = c.submit(ctx, decision{records: records})
		}
		return false, err
	}
}

// scheduledTask is a task and its history in the current epoch.
type scheduledTask struct {
	task
	last, notBefore time.Time
	again           bool
}

func scheduleTasks(now time.Time) []scheduledTask {
	scheduled := make([]scheduledTask, len(tasks))
	for i, t := range tasks {
		scheduled[i] = scheduledTask{task: t, last: now}
	}
	return scheduled
}

// next returns when the task runs next, or zero for never.
func (t *scheduledTask) next(v *view) time.Time {
	if t.again {
		return t.notBefore
	}
	due := t.due(v, t.last)
	if due.IsZero() {
		return due
	}
	return latest(due, t.notBefore)
}

// taskView is the view of a decision that no client has asked for.
func (c *Controller) taskView() *view { return c.view(Caller{Broker: -1}) }

// runDueTasks runs each task whose time has come. While the metadata need a migration, that is the only work.
func (c *Controller) runDueTasks(ctx context.Context) {
	if c.migrating() {
		c.migrate(ctx)
		return
	}
	v := c.taskView()
	for i := range c.loop.tasks {
		t := &c.loop.tasks[i]
		if at := t.next(v); at.IsZero() || at.After(v.now) {
			continue
		}
		more, err := t.run(c, ctx)
		v = c.taskView()
		t.last, t.notBefore, t.again = v.now, v.now.Add(taskPause), more
		if err != nil {
			c.log.Warn("could not "+t.name, errorFields(err)...)
			t.notBefore, t.again = v.now.Add(taskBackoff), true
		}
	}
}

// untilNextTask returns how long the loop may sleep.
func (c *Controller) untilNextTask() time.Duration {
	if c.migrating() {
		return migrationInterval
	}
	v, wait := c.taskView(), loop.Forever
	for i := range c.loop.tasks {
		if at := c.loop.tasks[i].next(v); !at.IsZero() {
			wait = min(wait, max(0, at.Sub(v.now)))
		}
	}
	return wait
}

func fencingDue(v *view, _ time.Time) time.Time {
	at, _ := v.sessions.next(v.img, v.now)
	return at
}

// fenceSilentBrokers fences the brokers whose session has expired (controller.C5).
func (c *Controller) fenceSilentBrokers(ctx context.Context) (more bool, err error) {
	l, now := &c.loop, time.Now()
	if due, ok := l.sessions.next(l.img, now); ok {
		l.sessions.extendAfterStall(latest(due, l.fencedAt), now)
	}
	l.fencedAt = now
	l.sessions.applyContacts(&c.contacts, c.taskView().overdueAfter())
	for _, id := range l.sessions.expired(l.img, now) {
		records, err := c.taskView().fence(l.img.Broker(id), fmt.Sprintf("nothing was heard of it for %s", l.sessions.timeout))
		if err == nil {
			_, err = c.submit(ctx, l.sessions.byID[id].replace(records))
		}
		if err != nil {
			return false, &taskError{zap.Int32("broker", id), err}
		}
	}
	return false, nil
}

// taskError is the failure of a task, with a log field that names the node concerned.
type taskError struct {
	node zap.Field
	error
}

// errorFields returns the log fields for the failure of a task.
func errorFields(err error) []zap.Field {
	if e, ok := errors.AsType[*taskError](err); ok {
		return []zap.Field{e.node, zap.Error(e.error)}
	}
	return []zap.Field{zap.Error(err)}
}
