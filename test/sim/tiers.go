package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/record"
)

// firstTierSeed is where the seeds of the tiered scenarios and drills begin. Every topic of their clients is tiered.
const firstTierSeed = 2_000_000

func tierScenarios() []scenario {
	return append([]scenario{
		{name: "tier-streams", workloads: []func(*world){startStreams, startTrimmer}},
		{name: "tier-outages", workloads: []func(*world){startOutages}, lossy: true},
		{name: "tier-unclean", workloads: []func(*world){startUncleanElections}, lossy: true},
		{name: "tier-compaction", workloads: []func(*world){startCompaction, startTableReaders}, settings: patientCleaner},
		{name: "tier-transactions", workloads: []func(*world){startTransactions, startTableReaders}, settings: patientCleaner},
	}, tierDrills()...)
}

// startTrimmer deletes the oldest records of a stream now and then, in the tier or beyond its end.
func startTrimmer(w *world) {
	w.spawn("trimmer", func(c *client) {
		for ; !w.safe; c.pause(10 * time.Second) {
			if len(w.store.archives) == 0 || w.streams[w.store.archives[0].tp] == nil {
				continue
			}
			a := w.store.archives[0]
			s := w.streams[a.tp]
			// A partition forgets a producer whose records are all deleted, and could not recognize its retries.
			a.deletedBelow += w.rng.Int64N(1 + max(0, s.settledBelow()-a.deletedBelow))
			s.start = a.deletedBelow
			c.note("deletes %s below offset %d", a.tp, s.start)
			if err := c.tryDeleteRecords(a.tp, s.start); !errors.Is(err, kerr.OffsetOutOfRange) { // a new leader's high watermark may lag
				c.must(err)
			}
		}
	})
}

// settledBelow returns the offset of a record of the idempotent producer below which the clients know every record, or 0.
func (s *stream) settledBelow() (offset int64) {
	for _, r := range s.known {
		if r == (consumed{}) {
			break
		}
		if r.key == idempotentKey {
			offset = r.offset
		}
	}
	return offset
}

// wasDeleted reports whether a batch was written and then deleted. A leader may refuse its retry as out of order, because a producer
// snapshot has only the last batch. docs/understand/guarantees.md states this.
func (p *producer) wasDeleted(b outgoing) bool {
	return slices.ContainsFunc(p.stream.known, func(r consumed) bool {
		return r.key == idempotentKey && r.value == fmt.Sprint(b.first) && r.offset < p.stream.start
	})
}

// startUncleanElections writes to a topic that any replica may lead. Only what has reached the tier is promised to stay.
func startUncleanElections(w *world) {
	s := &stream{w: w, tp: model.TopicPartition{Topic: w.newName()}}
	w.faults = append(w.faults, w.outage)
	w.spawn("unclean elections", func(c *client) {
		c.createTopics(newTopic(s.tp.Topic, 1, 2, leaderSuffices, uncleanElections))
		for i := range 3 {
			w.spawn(fmt.Sprint("careless producer ", i), s.produceCarelessly)
		}
		for ; !w.safe; c.pause(6 * time.Second) {
			if p := w.image.Partition(s.tp); p != nil && p.Leader != model.NoLeader {
				w.schedule(nil, 0, func() { w.strike(pick(w, w.crash, w.freeze, w.cutLinks), w.node(p.Leader)) })
			}
		}
	})
}

const uncleanElections = "unclean.leader.election.enable=true"

// scanTiered is scan for a replica that has to download records first. It begins again if that takes any time, because
// compaction would go on meanwhile.
func (n *node) scanTiered(a *archive) (s span) {
	var err error
	for end := n.w.now + healTime; n.w.now < end && n.w.violation == ""; n.w.run(n.w.now + time.Second) {
		s, err = span{from: a.start(), to: a.start()}, nil
		for before := int64(-1); before < s.to && err == nil; {
			before = s.to
			answer := make(chan kmsg.Response, 1)
			n.life.data.handle(context.Background(), fetchRequest(a.tp, s.to, readCommitted), func(r kmsg.Response, _ error) { answer <- r })
			n.life.turn()
			select {
			case resp := <-answer:
				err = s.addResponse(resp.(*kmsg.FetchResponse))
			default:
				err = errTimeout
			}
		}
		if err == nil {
			return s
		}
	}
	n.w.fail("%s cannot be read on node %d at offset %d: %v", a.tp, n.id, s.to, err)
	return s
}

// verifyTiers ends a run. The tiers must catch up, and agree with all replicas. One sweep must remove all orphans, and the
// deletion of the topics everything else.
func (w *world) verifyTiers() {
	w.store.inspect()
	leftover := w.eachArchive((*archive).leftover)
	for _, step := range []func(){w.verifyServed, w.restartLeaders, w.writeToTiers} {
		if w.runUntil(w.unhealed, w.eachArchive((*archive).backlog)) {
			step()
		}
	}
	if !w.runUntil(w.unhealed, w.eachArchive((*archive).backlog), leftover) {
		return
	}
	w.verifyServed()
	req := &kmsg.DeleteTopicsRequest{Version: 4}
	for _, a := range w.store.archives {
		if a.erased = true; a.tp.Partition == 0 {
			req.TopicNames = append(req.TopicNames, a.tp.Topic)
		}
	}
	w.spawn("topic deletion", func(c *client) {
		_, err := ask(c, c.toController(), req, func(r *kmsg.DeleteTopicsResponse) int16 { return r.Topics[0].ErrorCode })
		c.must(err)
	})
	w.runUntil(leftover)
}

func (w *world) eachArchive(check func(*archive) string) func() string {
	return func() (problem string) {
		for _, a := range w.store.archives {
			problem = cmp.Or(problem, check(a))
		}
		return problem
	}
}

// backlog says that the tier does not reach the end of the log, or returns "".
func (a *archive) backlog() string {
	leader := a.w.node(a.w.image.Partition(a.tp).Leader)
	end, disk := leader.localSegments(a.tp)
	for b := range record.Split(disk) {
		end = b.NextOffset()
	}
	if end != a.manifest.End {
		return fmt.Sprintf("%s ends at offset %d, and its tier at %d: %v", a.tp, end, a.manifest.End, leader.life.data.broker.TierProblems())
	}
	return ""
}

// verifyServed checks that every replica serves what the tier holds, once that is everything.
func (w *world) verifyServed() {
	for _, a := range w.store.archives {
		for _, id := range w.image.Partition(a.tp).Replicas {
			got, want := w.node(id).scan(a.tp), a.content()
			if d := difference(got.latest(), want.latest()); d != "" {
				w.fail("%s: node %d disagrees with the tier: %s", a.tp, id, d)
			} else if !a.compacted && !slices.Equal(got.records, want.records) {
				w.fail("%s: node %d serves %v, and the tier holds %v", a.tp, id, got.records, want.records)
			}
		}
	}
}

// restartLeaders gives each tiered partition a new leader epoch. Its first upload is followed by a sweep, for which the run would
// otherwise have to wait a day.
func (w *world) restartLeaders() {
	var leaders []int32
	for _, a := range w.store.archives {
		leaders = append(leaders, w.image.Partition(a.tp).Leader)
	}
	for _, n := range w.nodes {
		if slices.Contains(leaders, n.id) && w.runUntil(w.unhealed) {
			n.shutDown()
			n.restart()
		}
	}
}

func (w *world) writeToTiers() {
	for _, a := range w.store.archives {
		w.spawn("last producer", func(c *client) {
			_, err := ask(c, c.toLeader(a.tp), (&stream{tp: a.tp}).request(record.Options{}, -1, "last", 0, 1), produceCode)
			c.must(err)
		})
	}
}
