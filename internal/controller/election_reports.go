package controller

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// This file tells the operator about elections: how many there were, which may have lost records, and which have to wait.

const (
	// surveyInterval is the shortest time between two surveys of the partitions that wait.
	surveyInterval = time.Second
	// waitExamples is how many partitions a message names.
	waitExamples = 3
)

// electionState is what the controller remembers about elections outside of the metadata.
type electionState struct {
	// unsettled holds the unsettled partitions of the image scanned.
	scanned   *metadata.Image
	unsettled []unsettledPartition
	// byLogs holds the elections by logs among the records that were made since the last submission. The kind of an event is
	// empty if nothing was lost.
	byLogs map[*metadata.PartitionChangeRecord]dataloss.Event
	// surveyDue is set when waits may be outdated.
	surveyDue bool

	// The other fields are read by any goroutine.
	waits                     atomic.Pointer[[]wait]
	clean, recovered, unclean atomic.Int64
}

// wait sums up the partitions that have no leader because of one broker.
type wait struct {
	broker  int32
	reason  waitReason
	count   int
	example []model.TopicPartition
	// stranded is one of the partitions that have no replica on a running broker, so that no election can succeed. It may be nil.
	stranded *model.TopicPartition
	// uncopied is one of the compacted partitions of which the running brokers have only new copies. It may be nil.
	uncopied *model.TopicPartition
}

// waitReason is what keeps a replica from an election. Its text completes "broker N, ".
type waitReason string

const (
	brokerIsDown     waitReason = "which may hold records that the other replicas lack: start it if it has stopped, or else check its network"
	brokerIsStarting waitReason = "which is starting: wait for it"
	logIsMissing     waitReason = "whose log is in none of its directories: stop it, mount its disk or correct log.dirs, and start it"
	logIsOffline     waitReason = "whose log or log directory has failed: repair it and restart the broker"
	brokerIsSlow     waitReason = "which has not yet told where its logs end: check its log and its disks"
)

// noteElection remembers an election by logs until its record is submitted.
func (c *partitionChange) noteElection(r *metadata.PartitionChangeRecord) {
	event := dataloss.Event{
		Kind: c.loss, Topic: c.topicName, Partition: c.index, Broker: r.Leader,
		From: model.NoOffset, Committed: c.knownHighWatermark(),
	}
	if end := c.logEnd(r.Leader); end != nil {
		event.From, event.Compacted = end.Offset, end.Unfinished
	} else if c.loss == dataloss.EmptyLeader {
		event.From = 0
	}
	e := &c.v.sessions.elections
	if e.byLogs == nil {
		e.byLogs = map[*metadata.PartitionChangeRecord]dataloss.Event{}
	}
	e.byLogs[r] = event
}

// reportElections counts the elections of a batch that is being submitted, and reports those that may lose records. It does
// not wait for the commit, because a controller that is deposed meanwhile never learns of it.
func (c *Controller) reportElections(before *metadata.Image, records []metadata.Record) {
	e, recovered := &c.loop.sessions.elections, 0
	for _, record := range records {
		r, ok := record.(*metadata.PartitionChangeRecord)
		if !ok || r.Leader < 0 {
			continue
		}
		_, old := partitionOf(before, model.PartitionID{Topic: r.TopicID, Partition: r.Index})
		event, byLogs := e.byLogs[r]
		switch {
		case event.Kind == dataloss.UncleanElection || event.Kind == dataloss.EmptyLeader:
			e.unclean.Add(1)
		case byLogs:
			recovered++
		case old != nil && old.Leader != r.Leader:
			e.clean.Add(1)
		}
		if event.Kind != "" && c.opts.DataLost != nil { // mutant: silent-election
			c.opts.DataLost(event)
		}
	}
	e.byLogs = nil
	if recovered > 0 {
		e.recovered.Add(int64(recovered))
		c.log.Info("elected the most complete logs after an unclean shutdown of all in-sync replicas", zap.Int("partitions", recovered))
	}
}

// Elections returns how many leaders this controller has elected, by kind: clean, recovery or unclean.
func (c *Controller) Elections() map[string]int64 {
	e := &c.loop.sessions.elections
	return map[string]int64{"clean": e.clean.Load(), "recovery": e.recovered.Load(), "unclean": e.unclean.Load()}
}

func surveyDue(v *view, last time.Time) time.Time {
	if !v.sessions.elections.surveyDue {
		return time.Time{}
	}
	return last.Add(surveyInterval)
}

// publishWaits makes known which brokers the partitions without a leader wait for.
func (c *Controller) publishWaits(context.Context) (more bool, err error) {
	e := &c.loop.sessions.elections
	waits := c.taskView().surveyWaits()
	// No record tells that a starting broker has died.
	e.surveyDue = slices.ContainsFunc(waits, func(w wait) bool { return w.reason == brokerIsStarting })
	before := e.waits.Swap(&waits)
	for _, w := range waits {
		same := func(old wait) bool { return old.broker == w.broker && old.reason == w.reason && old.count >= w.count }
		if w.reason != brokerIsStarting && (before == nil || !slices.ContainsFunc(*before, same)) {
			c.log.Warn(w.message(), zap.Int32("broker", w.broker), zap.Int("partitions", w.count))
		}
	}
	return false, nil
}

// surveyWaits returns one wait for each broker that is awaited, in the order of their ids. The first partition gives the reason.
func (v *view) surveyWaits() (waits []wait) {
	byBroker := map[int32]*wait{}
	for _, u := range v.unsettled() {
		if u.state().Leader != model.NoLeader {
			continue
		}
		c := v.newPartitionChange(u.topic, u.index)
		c.targetELR()
		for _, id := range c.electByLogs().awaited {
			reason, ok := c.whyAwaited(id)
			if !ok {
				continue
			}
			if byBroker[id] == nil {
				byBroker[id] = &wait{broker: id, reason: reason}
			}
			w := byBroker[id]
			w.count++
			if w.stranded == nil && !slices.ContainsFunc(u.state().Replicas, v.eligible) {
				w.stranded = &model.TopicPartition{Topic: u.topic.Name, Partition: u.index}
			}
			if w.uncopied == nil && c.onlyNewCopiesRun() {
				w.uncopied = &model.TopicPartition{Topic: u.topic.Name, Partition: u.index}
			}
			if len(w.example) < waitExamples {
				w.example = append(w.example, model.TopicPartition{Topic: u.topic.Name, Partition: u.index})
			}
		}
	}
	for _, id := range lists.SortedKeys(byBroker) {
		waits = append(waits, *byBroker[id])
	}
	return waits
}

// whyAwaited returns false for a replica whose report is on its way.
func (c *partitionChange) whyAwaited(r int32) (reason waitReason, ok bool) {
	switch b := c.v.img.Broker(r); {
	case b != nil && b.Fenced && c.v.sessions.valid(r, b.Epoch, c.v.now):
		return brokerIsStarting, true
	case !c.v.eligible(r):
		return brokerIsDown, true
	case c.isMissing(r):
		return logIsMissing, true
	case !c.mayLead(r):
		return logIsOffline, true
	}
	return brokerIsSlow, c.v.ignoresQueries(r)
}

func (w wait) message() string {
	var names, topics []string
	for _, tp := range w.example {
		names, topics = append(names, tp.String()), append(topics, tp.Topic)
	}
	list := strings.Join(names, ", ")
	if more := w.count - len(names); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	text := fmt.Sprintf("the election of a leader for %s waits for broker %d, %s; or go on with the longest log on a running broker, "+
		"topic by topic, which may lose acknowledged records: kbroker leader elect --unclean %s",
		list, w.broker, w.reason, strings.Join(slices.Compact(topics), " "))
	if tp := w.uncopied; tp != nil {
		text += fmt.Sprintf("; no running broker has finished copying the compacted partition %s, so that command may lose all its keys", tp)
	}
	if tp := w.stranded; tp != nil {
		text += fmt.Sprintf("; a partition without a running replica loses all its records, and needs a new replica first: "+
			"kbroker reassign start %s:%d=BROKER", tp.Topic, tp.Partition)
	}
	return text
}

// Problems returns the brokers that partitions without a leader wait for. Only the active controller knows them.
func (c *Controller) Problems() (problems []model.Problem) {
	waits, img := c.loop.sessions.elections.waits.Load(), c.opts.Quorum.Image()
	if waits == nil || !c.opts.Quorum.Leadership().Active {
		return nil
	}
	stillWaits := func(tp model.TopicPartition) bool {
		p := img.Partition(tp)
		return p != nil && p.Leader == model.NoLeader
	}
	for _, w := range *waits {
		if slices.ContainsFunc(w.example, stillWaits) {
			problems = append(problems, model.Problem{Code: "election-waiting", Check: "partitions", Message: w.message()})
		}
	}
	return problems
}
