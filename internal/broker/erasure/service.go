package erasure

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/metadata"
)

const (
	// A topic is surveyed ten times within its deadline, but at least once in maxInterval. tick is the precision of that.
	tick        = time.Minute
	maxInterval = 10 * time.Minute
	// minAllowance is the least that a deadline allows for the passes and the surveys.
	minAllowance = 10 * time.Minute
	// longestDelay keeps a deadline from overflowing. A longer one is no limit.
	longestDelay = 25 * 365 * 24 * time.Hour
	// batchPartitions is the number of partitions from which a request takes no further topic.
	batchPartitions = 20_000
	maxQueryBytes   = 8 << 20
)

// Options are the dependencies of a Service. All are required.
type Options struct {
	NodeID  int32
	Host    Host
	Readers Readers
	// InStore lists the copies in the store that belong to no topic's tier.
	InStore func(context.Context) []copies.Loose
	// SweepFenced returns what is left of a tier whose deletion has finished, and looks again whenever round has changed. Calls take
	// turns. It is nil without a store.
	SweepFenced func(ctx context.Context, d *metadata.TierDeletion, round int64, hurry bool) ([]copies.Leftover, error)
	// SoftDeleted returns what a receipt must say about the deleted objects that the store keeps. It is nil without a store.
	SoftDeleted func(context.Context) []string
	// Send takes a request to another broker.
	Send func(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error)
	// Drop has the controller drop the offsets below one from a partition's list of erased records, unless the leader epoch has changed.
	Drop func(ctx context.Context, t *metadata.Topic, partition, leaderEpoch int32, below int64) error
	// Dirs are the log directories. The first that works keeps the erasure times.
	Dirs   []*logdir.Dir
	Logger *zap.Logger
}

// Service searches one broker, and watches its share of the compacted topics. It is safe for concurrent use.
type Service struct {
	o        Options
	searcher searcher
	// surveying is held from the first request of a survey until its result is recorded.
	surveying turn
	// surveys counts those that have begun.
	surveys atomic.Int64
	// saved is what the file holds. Only Run uses it.
	saved map[model.UUID]ledger

	mu      sync.Mutex
	watched map[model.UUID]*watch
}

// watch is the state of one topic.
type watch struct {
	ledger
	// last is the result of the last survey, which ended at surveyed. It has no times.
	last     copies.Status
	surveyed time.Time
	// number is that of the last survey.
	number int64
	// disturbed counts the surveys with a general obstacle (erasure.E6).
	disturbed int64
}

// newWatch starts its count at a number that no earlier watcher has used, since it does not know what those have seen.
func newWatch(l ledger) *watch { return &watch{ledger: l, disturbed: time.Now().UnixNano()} }

// New returns a Service that continues from the saved erasure times.
func New(o Options) *Service {
	s := &Service{o: o, surveying: make(turn, 1), watched: map[model.UUID]*watch{}}
	s.searcher = searcher{id: o.NodeID, host: o.Host, readers: o.Readers, inStore: o.InStore, turn: make(turn, 1)}
	s.load()
	return s
}

// Run surveys the topics until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var img *metadata.Image
	var topics []*metadata.Topic
	dropped := time.Now()
	for loop.Sleep(ctx, tick, nil) {
		newest := s.o.Host.Image()
		if newest.ClusterID() == "" || supported(newest) != nil { // The empty image of a start would drop the saved times.
			continue
		}
		if newest != img {
			img, topics = newest, s.share(newest, nil)
		}
		s.keepOnly(topics)
		due := s.filter(topics, func(w *watch) bool {
			interval := maxInterval
			if d := w.last.Deadline; d > 0 {
				interval = min(interval, d/10)
			}
			return time.Since(w.surveyed) > interval-tick
		})
		if s.refresh(ctx, img, due) == nil {
			s.save(24 * time.Hour)
		}
		if time.Since(dropped) >= maxInterval {
			s.dropEntries(ctx, s.o.Host.Image())
			dropped = time.Now()
		}
	}
	s.save(0)
}

func supported(img *metadata.Image) error {
	if err := img.Policy().RequireOwnControllers("erasure times"); err != nil {
		return fmt.Errorf("%w: %w", err, kerr.UnsupportedVersion)
	}
	return nil
}

// share returns those of the named topics that are compacted and watched by this broker. Without names, it considers all topics
// except the internal ones.
func (s *Service) share(img *metadata.Image, names []string) (topics []*metadata.Topic) {
	consider := func(t *metadata.Topic) {
		if t == nil || !s.watches(img, t.ID) {
			return
		}
		if _, compacted := s.deadline(img, t); compacted {
			topics = append(topics, t)
		}
	}
	for _, name := range slices.Compact(lists.Sorted(names)) {
		consider(img.Topic(name))
	}
	if len(names) == 0 {
		for t := range img.AllTopics() {
			if !model.IsInternalTopic(t.Name) {
				consider(t)
			}
		}
	}
	return topics
}

// watches reports whether this is the running broker with the highest hash for a topic. So a topic returns to the broker that has its
// history. It does no harm if two brokers watch it for a moment.
func (s *Service) watches(img *metadata.Image, topic model.UUID) bool {
	score := func(broker int32) uint64 {
		sum := sha256.Sum256(binary.BigEndian.AppendUint32(topic[:], uint32(broker)))
		return binary.BigEndian.Uint64(sum[:])
	}
	own := score(s.o.NodeID)
	for b := range img.Brokers() {
		if !b.Fenced && score(b.ID) > own {
			return false
		}
	}
	return true
}

// deadline returns how long a topic's configs allow a deleted value to stay, or 0 if they set no limit.
func (s *Service) deadline(img *metadata.Image, t *metadata.Topic) (d time.Duration, compacted bool) {
	broker := s.o.Host.Config()
	cfg, err := broker.StoredTopic(img.Config(metadata.ResourceTopic, t.Name))
	if err != nil || !cfg.CleanupCompact {
		return 0, false
	}
	delay := cfg.FileDeleteDelay
	if t.Tiered() {
		delay = max(delay, broker.Tier.Grace)
	}
	if max(cfg.MaxCompactionLag, cfg.MinCompactionLag, delay) > longestDelay {
		return 0, true
	}
	d = max(cfg.MaxCompactionLag, cfg.MinCompactionLag+cfg.MaxCompactionLag/10) + 2*delay // a memo may still wait for the leftovers of an earlier pass
	return d + max(minAllowance, d/10), true
}

func (s *Service) keepOnly(topics []*metadata.Topic) {
	keep := make(map[model.UUID]bool, len(topics))
	for _, t := range topics {
		keep[t.ID] = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.watched, func(id model.UUID, _ *watch) bool { return !keep[id] })
}

// update calls fn with the state of a topic, under the lock.
func (s *Service) update(t *metadata.Topic, fn func(*watch)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watched[t.ID] == nil {
		s.watched[t.ID] = newWatch(ledger{})
	}
	fn(s.watched[t.ID])
}

func (s *Service) filter(topics []*metadata.Topic, wanted func(*watch) bool) []*metadata.Topic {
	return slices.DeleteFunc(slices.Clone(topics), func(t *metadata.Topic) (drop bool) {
		s.update(t, func(w *watch) { drop = !wanted(w) })
		return drop
	})
}

// refresh surveys topics in batches.
func (s *Service) refresh(ctx context.Context, img *metadata.Image, topics []*metadata.Topic) error {
	begun := s.surveys.Load()
	for len(topics) > 0 {
		n := batchSize(topics)
		if err := s.refreshBatch(ctx, img, topics[:n], begun); err != nil {
			return err
		}
		topics = topics[n:]
	}
	return nil
}

// batchSize returns how many of the first topics fit into one request.
func batchSize(topics []*metadata.Topic) (n int) {
	for partitions := 0; n < len(topics) && partitions < batchPartitions; n++ {
		partitions += len(topics[n].Partitions)
	}
	return n
}

// refreshBatch leaves out the topics that have had a survey with a number above begun by the time its turn comes. Otherwise a client
// that asks more often than a slow store answers would build up a queue without end, and erasures would wait behind it.
func (s *Service) refreshBatch(ctx context.Context, img *metadata.Image, topics []*metadata.Topic, begun int64) (err error) {
	if err := s.surveying.take(ctx); err != nil {
		return err
	}
	defer s.surveying.end()
	if topics = s.filter(topics, func(w *watch) bool { return w.number <= begun }); len(topics) > 0 {
		_, err = s.survey(ctx, img, topics, nil, false)
	}
	return err
}

// survey records what the brokers hold of some topics. If there are offsets, it also returns what is in their way in the only topic.
// The caller holds s.surveying.
func (s *Service) survey(ctx context.Context, img *metadata.Image, topics []*metadata.Topic, below *mark, hurry bool) (status copies.Status, err error) {
	number := s.surveys.Add(1)
	first := s.ask(ctx, img, topics, copies.Query{Hurry: hurry})
	second, again := first, below != nil && first[0].shows(*below)
	for i, t := range topics {
		s.update(t, func(w *watch) {
			w.observe(first[i], img)
			again = again || w.needsSecond(first[i])
		})
	}
	if again {
		second = s.ask(ctx, img, topics, copies.Query{Hurry: hurry})
	}
	if err := ctx.Err(); err != nil {
		return status, err
	}
	for i, t := range topics {
		ends, _ := first[i].ends(img)
		deadline, _ := s.deadline(img, t)
		s.update(t, func(w *watch) {
			w.prove(first[i], second[i], img)
			w.last = statusOf(first[i], second[i], w.next(ends, first[i].starts()))
			w.last.Deadline, w.surveyed, w.number = deadline, time.Now(), number
		})
	}
	if below != nil {
		status = statusOf(first[0], second[0], *below)
	}
	return status, nil
}

func statusOf(first, second *survey, below mark) copies.Status {
	if first.shows(below) {
		return second.status(below)
	}
	return first.status(below)
}

// withTimes completes a status.
func (w *watch) withTimes(s copies.Status) copies.Status {
	s.Time, s.Deadline = w.time(), w.last.Deadline
	if s.Deadline > 0 && !w.Since.IsZero() {
		s.Overdue = max(0, w.surveyed.Sub(w.Since)-s.Deadline)
	}
	return s
}

// Answer serves a DescribeErasure request. may tells the caller's permissions on topics.
func (s *Service) Answer(ctx context.Context, ownCopies bool, query []byte, may func(kmsg.ACLOperation, string) bool) ([]byte, error) {
	var q copies.Query
	if len(query) > maxQueryBytes || json.Unmarshal(query, &q) != nil || !wellFormed(q, ownCopies) {
		return nil, fmt.Errorf("the query is malformed or too large: %w", kerr.InvalidRequest)
	}
	var result any
	var err error
	switch {
	case ownCopies:
		result, err = s.searcher.search(ctx, q)
	case q.Records != nil:
		hurry := may(kmsg.ACLOperationAlter, q.Topics[0]) // Such a question has segments rewritten, and connections closed.
		mayAsk := hurry || (onlyObserves(q.Records) && may(kmsg.ACLOperationRead, q.Topics[0]))
		if !mayAsk {
			return nil, fmt.Errorf("a receipt for records needs the permission ALTER on the topic: %w", kerr.TopicAuthorizationFailed)
		}
		result, err = s.describeRecords(ctx, q.Topics[0], q.Records, hurry)
	default:
		q.Hurry = q.Hurry && len(q.Below) > 0 && may(kmsg.ACLOperationAlter, q.Topics[0])
		if q.Receipt != nil && !q.Hurry {
			return nil, fmt.Errorf("a receipt needs offsets, and ALTER on the topic: %w", kerr.TopicAuthorizationFailed)
		}
		result, err = s.describe(ctx, q, func(t *metadata.Topic) bool { return !may(kmsg.ACLOperationDescribe, t.Name) })
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(result)
}

func wellFormed(q copies.Query, ownCopies bool) bool {
	if q.Records != nil && (len(q.Records.Reread) > copies.MaxLabelBytes || q.Receipt != nil) {
		return false
	}
	if len(q.Below) > 0 || (q.Records != nil && !ownCopies) {
		return len(q.Topics) == 1
	}
	return !ownCopies || len(slices.Compact(lists.Sorted(q.Topics))) == len(q.Topics)
}

func (s *Service) describe(ctx context.Context, q copies.Query, hidden func(*metadata.Topic) bool) (all []copies.Status, err error) {
	img := s.o.Host.Image()
	if err := supported(img); err != nil {
		return nil, err
	}
	topics := slices.DeleteFunc(s.share(img, q.Topics), hidden)
	if len(q.Below) > 0 && len(topics) > 0 {
		return s.describeOffsets(ctx, img, topics[0], q)
	}
	due := func(w *watch) bool {
		return len(q.Topics) > 0 || w.surveyed.IsZero() || namesReturnedBroker(w.last, img)
	}
	err = s.refresh(ctx, img, s.filter(topics, due))
	for _, t := range topics {
		s.update(t, func(w *watch) {
			if !w.surveyed.IsZero() {
				status := w.withTimes(w.last)
				status.Mirror = t.MirroredBy()
				all = append(all, status)
			}
		})
	}
	return all, err
}

func (s *Service) describeOffsets(ctx context.Context, img *metadata.Image, t *metadata.Topic, q copies.Query) ([]copies.Status, error) {
	below := &mark{Ends: make([]int64, len(t.Partitions)), Starts: make([]int64, len(t.Partitions))}
	for p, offset := range q.Below {
		if t.Partition(p) == nil {
			return nil, fmt.Errorf("%s has no partition %d: %w", t.Name, p, kerr.UnknownTopicOrPartition)
		}
		below.Ends[p], below.Starts[p] = offset, q.Starts[p]
	}
	if err := s.surveying.take(ctx); err != nil {
		return nil, err
	}
	status, err := s.survey(ctx, img, []*metadata.Topic{t}, below, q.Hurry)
	s.surveying.end()
	s.update(t, func(w *watch) { status = w.withTimes(status) })
	s.addStoreLimits(ctx, &status, q.Receipt != nil)
	return []copies.Status{status}, err
}

func (s *Service) addStoreLimits(ctx context.Context, status *copies.Status, forReceipt bool) {
	status.NoStore = s.o.SoftDeleted == nil
	if forReceipt && status.Done && !status.NoStore {
		status.NotCovered = s.o.SoftDeleted(ctx)
	}
}
