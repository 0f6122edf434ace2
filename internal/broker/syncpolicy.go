package broker

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/config"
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
	// transactions is set while some topic syncs every record. Transactional batches and markers are then synced on all topics, or a
	// power failure could leave half of a transaction.
	transactions atomic.Bool
}

// applySyncPolicy reports whether the settings of topics have to be applied again.
func (b *Broker) applySyncPolicy(d *metadata.Delta, defaultsChanged bool) (changed bool) {
	if !d.New.AllowsJournals() {
		return false
	}
	p := &b.syncs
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
	return dirty && p.recompute()
}

// recompute reports whether the strictest settings have changed.
func (p *syncPolicy) recompute() bool {
	before := p.strictest
	p.strictest = noFlush
	for _, limits := range p.topics {
		p.strictest = p.strictest.stricter(limits)
	}
	p.transactions.Store(p.strictest.messages <= 1)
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
	return r.log().Durability().TransactionalEnd()
}

// SyncDue implements replication.LogOwner. A leader asks it too.
func (r *replica) SyncDue() bool {
	_, due := r.syncedEnd()
	return due
}

// SyncsAppends implements replication.LogOwner.
func (r *replica) SyncsAppends() bool {
	return r.log().Config().FlushMessages != math.MaxInt64 || r.syncedTransactionsEnd() > 0
}

// RequestSync implements replication.LogOwner.
func (r *replica) RequestSync() { r.stored.RequestSync() }

// AwaitSync implements replication.LogOwner.
func (r *replica) AwaitSync(ctx context.Context) error { return r.stored.AwaitSync(ctx, r.SyncDue) }
