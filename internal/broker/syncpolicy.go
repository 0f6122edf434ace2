package broker

import (
	"context"
	"maps"
	"math"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// flushLimits are flush.messages and flush.ms.
type flushLimits struct {
	messages int64
	interval time.Duration
}

var noFlush = flushLimits{math.MaxInt64, math.MaxInt64}

func flushLimitsOf(c *config.Topic) flushLimits { return flushLimits{c.FlushMessages, c.FlushInterval} }

func (a flushLimits) stricter(b flushLimits) flushLimits {
	return flushLimits{min(a.messages, b.messages), min(a.interval, b.interval)}
}

// syncPolicy makes transactions, offsets and share acknowledgements as durable as the records that they refer to. The coordinators' topics
// get the strictest flush settings of any topic in the cluster. A finer rule would not do: a producer's epoch is written before it is known
// which topics it will use, and followers do not interpret what they copy.
type syncPolicy struct {
	// topics has the topics that sync. It and strictest belong to Broker.applying.
	topics    map[string]flushLimits
	strictest flushLimits
	// published is a copy of topics for other goroutines.
	published atomic.Pointer[SyncedTopics]
	// transactions is set while some topic syncs every record. A power failure must then not leave half of a transaction that includes
	// it, so all topics sync ABORT markers and sync markers.
	transactions atomic.Bool
	// everyBatchUntil is the Unix time up to which they also sync all other transactional batches, because some coordinator may not
	// write sync markers.
	everyBatchUntil atomic.Int64
}

// syncMarkerGrace is the time that all coordinators get to learn that the cluster has reached metadata.LevelSyncMarkers.
const syncMarkerGrace = time.Minute

// SyncedTopics tells which topics sync every record. It is immutable.
type SyncedTopics struct {
	limits map[string]flushLimits
	any    bool
}

// Any reports whether there is such a topic.
func (s SyncedTopics) Any() bool { return s.any }

// Has reports whether a topic syncs every record.
func (s SyncedTopics) Has(topic string) bool {
	limits, ok := s.limits[topic]
	return ok && limits.messages <= 1
}

// SyncedTopics returns those of the whole cluster, as of Image or later.
func (b *Broker) SyncedTopics() SyncedTopics {
	if s := b.syncs.published.Load(); s != nil {
		return *s
	}
	return SyncedTopics{}
}

func (p *syncPolicy) applyLevel(img *metadata.Image) {
	switch {
	case !img.AllowsSyncMarkers():
		p.everyBatchUntil.Store(math.MaxInt64)
	case !p.transactions.Load():
		p.everyBatchUntil.Store(0)
	case p.everyBatchUntil.Load() == math.MaxInt64:
		p.everyBatchUntil.Store(time.Now().Add(syncMarkerGrace).Unix())
	}
}

// announce names the topics that the coordinators' new settings come from.
func (p *syncPolicy) announce(log *zap.Logger) {
	const maxNames = 10
	if p.strictest == noFlush {
		log.Info("the coordinators no longer sync their logs, because no topic has flush.messages or flush.ms")
		return
	}
	names := lists.SortedKeys(p.topics)
	log.Info("the coordinators of all groups and transactions sync their logs, because topics have flush.messages or flush.ms",
		zap.Strings("topics", names[:min(len(names), maxNames)]), zap.Int("topic_count", len(names)))
}

// applySyncPolicy reports whether the settings of topics have to be applied again.
func (b *Broker) applySyncPolicy(d *metadata.Delta, defaultsChanged bool) (changed bool) {
	if !d.New.AllowsJournals() {
		return false
	}
	p := &b.syncs
	p.applyLevel(d.New)
	first, dirty := p.topics == nil, false
	update := func(name string) {
		limits := noFlush
		if d.New.Topic(name) != nil && !model.IsInternalTopic(name) && name != model.SchemasTopic {
			if cfg, err := b.topicDefaults.Load().StoredTopic(d.New.Config(metadata.ResourceTopic, name)); err == nil {
				limits = flushLimitsOf(cfg)
			}
		}
		if old, ok := p.topics[name]; limits == noFlush {
			delete(p.topics, name)
			dirty = dirty || ok
		} else {
			p.topics[name], dirty = limits, dirty || !ok || old != limits
		}
	}
	if first {
		b.store.EnableJournals()
		p.topics = map[string]flushLimits{}
	}
	if first || defaultsChanged {
		for t := range d.New.TopicsFrom("") {
			update(t.Name)
		}
	}
	for i := range d.Topics {
		if t := &d.Topics[i]; t.Old == nil || t.New == nil || t.Renamed() {
			update(t.Topic().Name)
		}
	}
	for _, c := range d.Configs {
		if c.Type == metadata.ResourceTopic {
			update(c.Name)
		}
	}
	if changed = dirty && p.recompute(); changed {
		p.announce(b.log)
	}
	return changed
}

// recompute reports whether the strictest settings have changed.
func (p *syncPolicy) recompute() bool {
	before := p.strictest
	p.strictest = noFlush
	for _, limits := range p.topics {
		p.strictest = p.strictest.stricter(limits)
	}
	p.transactions.Store(p.strictest.messages <= 1)
	p.published.Store(&SyncedTopics{maps.Clone(p.topics), p.transactions.Load()})
	return p.strictest != before
}

// forCoordinator returns the settings that are in effect for a coordinator's topic, or one for dead letters.
func (p *syncPolicy) forCoordinator(cfg *config.Topic) *config.Topic {
	own, limits := *cfg, flushLimitsOf(cfg).stricter(p.strictest)
	own.FlushMessages, own.FlushInterval = limits.messages, limits.interval
	return &own
}

// syncedEnd returns how far this copy counts: the log end, or the durable end if a sync is due. It reads the log end only once, because a
// second read could include unsynced records.
func (r *replica) syncedEnd() (end int64, due bool) {
	log := r.log()
	end = log.LogEndOffset()
	limit, txnEnd := log.Config().FlushMessages, r.syncedTransactionsEnd()
	if limit == math.MaxInt64 && txnEnd == 0 {
		return end, false
	}
	if synced := log.Durability().End(); synced < end && (end-synced >= limit || synced < txnEnd) {
		return synced, true
	}
	return end, false
}

// syncedTransactionsEnd returns the offset up to which the log must be synced for the sake of transactions.
func (r *replica) syncedTransactionsEnd() int64 {
	if !r.b.syncs.transactions.Load() { // mutant: half-synced-transaction
		return 0
	}
	if until := r.b.syncs.everyBatchUntil.Load(); until != 0 && time.Now().Unix() < until {
		return r.log().Durability().TransactionalEnd()
	}
	return r.log().Durability().AbortEnd()
}

// flushAfterRoll has the sealed segment synced. If records were appended that need a sync, their writer asks for it at the end of its
// request. That covers the roll too, and all partitions of the request can share it.
func (r *replica) flushAfterRoll(appended bool) {
	if !appended || !r.SyncDue() {
		r.stored.RequestFlush()
	}
}

// SyncDue implements replication.LogOwner. A leader asks it too.
func (r *replica) SyncDue() bool {
	_, due := r.syncedEnd()
	return due
}

// syncMemory is how long a log without flush.messages counts as synced after a transaction has made it sync. Its followers then fetch it
// together with the synced topics, whose syncs delay it. A move back after every marker would interrupt both fetchers each time.
const syncMemory = time.Minute

// SyncsAppends implements replication.LogOwner.
func (r *replica) SyncsAppends() bool {
	if r.log().Config().FlushMessages != math.MaxInt64 {
		return true
	}
	return r.syncedTransactionsEnd() > 0 && (r.SyncDue() || time.Since(time.Unix(r.transactionSyncedAt.Load(), 0)) < syncMemory)
}

// RequestSync implements replication.LogOwner.
func (r *replica) RequestSync() {
	if r.log().Config().FlushMessages == math.MaxInt64 {
		r.transactionSyncedAt.Store(time.Now().Unix())
	}
	r.stored.RequestSync()
}

// AwaitSync implements replication.LogOwner.
func (r *replica) AwaitSync(ctx context.Context) error { return r.stored.AwaitSync(ctx, r.SyncDue) }
