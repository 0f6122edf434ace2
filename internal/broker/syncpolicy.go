package broker

import (
	"math"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/storage/journal"
	"github.com/kbroker/kbroker/partition"
)

// flushLimits say after how many records, and after what time, a log is synced.
type flushLimits struct {
	messages int64
	interval time.Duration
}

var noFlush = flushLimits{math.MaxInt64, math.MaxInt64}

func flushLimitsOf(c *config.Topic) flushLimits {
	return flushLimits{replica.RecordsPerSync(c), c.FlushInterval}
}

func (a flushLimits) stricter(b flushLimits) flushLimits {
	return flushLimits{min(a.messages, b.messages), min(a.interval, b.interval)}
}

// syncPolicy makes transactions, offsets and share acknowledgements as durable as the records that they refer to. By default all of them
// are synced. In a cluster that has opted out, the coordinators' topics get the strictest flush settings of any topic. A finer rule would not do: a producer's epoch is written before it is known
// which topics it will use, and followers do not interpret what they copy.
//
// While the coordinators sync at all, every transactional batch and marker is synced on all topics. For example, a job copies between two
// unsynced topics, and an unrelated one has flush.ms=1000. The job's offsets are then durable within a second. If its output were not, it
// would skip input after a power failure.
type syncPolicy struct {
	// byDefault is set unless the cluster has opted out. Otherwise topics has those that make a coordinator sync. Both, and strictest,
	// belong to Broker.applying.
	byDefault bool
	topics    map[string]flushLimits
	strictest flushLimits
	// published has the sorted names in topics, for other goroutines.
	published atomic.Pointer[[]string]
	// transactions is set while transactional batches, markers and the state of transactions are synced before they are acknowledged.
	transactions atomic.Bool
}

// syncedTopics returns the names of the topics that make the coordinators sync in a cluster that has opted out.
func (p *syncPolicy) syncedTopics() []string {
	if names := p.published.Load(); names != nil {
		return *names
	}
	return nil
}

// announce names the topics that the coordinators' new settings come from.
func (p *syncPolicy) announce(log *zap.Logger) {
	const maxNames = 10
	if p.byDefault {
		return
	}
	if len(p.topics) == 0 {
		log.Info("the coordinators no longer sync their logs, because no topic has flush.messages or flush.ms")
		return
	}
	names := p.syncedTopics()
	log.Info("the coordinators of all groups and transactions sync their logs, because topics have flush.messages or flush.ms",
		zap.Strings("topics", names[:min(len(names), maxNames)]), zap.Int("topic_count", len(names)),
		zap.Bool("transactional_writes_synced", p.transactions.Load()))
}

// applySyncPolicy reports whether the settings of topics have to be applied again.
func (b *Broker) applySyncPolicy(d *metadata.Delta, defaultsChanged bool) (changed bool) {
	if d.New.Policy().KeepKafkaLayout {
		return false
	}
	p := &b.syncs
	first, dirty := p.topics == nil, false
	if first || defaultsChanged {
		format := journal.Plain
		if d.New.SyncsByDefault() {
			format = journal.Stamped
		}
		b.store.EnableJournals(format)
		defaults, _ := b.topicDefaults.Load().StoredTopic(nil) // Only overrides can fail.
		p.byDefault, p.topics, dirty = d.New.SyncsByDefault() && defaults.Synced, map[string]flushLimits{}, true
	}
	update := func(name string) {
		limits := noFlush
		if !p.byDefault && d.New.Topic(name) != nil && name != model.ShareGroupStateTopic && name != model.SchemasTopic {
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
		b.syncEarlierTransactions()
	}
	return changed
}

// recompute reports whether the settings of the coordinators have changed.
func (p *syncPolicy) recompute() bool {
	before := p.strictest
	p.strictest = noFlush
	if p.byDefault {
		p.strictest.messages = 1
	}
	for name, limits := range p.topics {
		if !model.IsInternalTopic(name) { // One coordinator's own settings are not passed on to the others.
			p.strictest = p.strictest.stricter(limits)
		}
	}
	p.published.Store(new(lists.SortedKeys(p.topics)))
	transactions := p.strictest.messages <= 1
	if len(p.topics) > 0 { // mutant: ignore-flush-interval
		transactions = true
	}
	return p.transactions.Swap(transactions) != transactions || p.strictest != before
}

// syncEarlierTransactions covers what was acknowledged before transactions were synced. The next sync of a coordinator includes the
// offsets of that time, and an idle log would have no reason to follow.
func (b *Broker) syncEarlierTransactions() {
	for _, h := range b.topics() {
		for _, r := range h.all() {
			if r != nil && r.Log() != nil && r.SyncDue() {
				r.Stored.RequestSync()
			}
		}
	}
}

// forCoordinator returns the settings that are in effect for a coordinator's topic, or one for dead letters.
func (p *syncPolicy) forCoordinator(topic string, cfg *config.Topic) *config.Topic {
	own, limits := *cfg, flushLimitsOf(cfg).stricter(p.strictest)
	own.FlushMessages, own.FlushInterval = limits.messages, limits.interval
	if topic == model.TransactionStateTopic && p.transactions.Load() { // mutant: forgetful-coordinator
		own.FlushMessages = 1 // A durable batch whose coordinator has forgotten it would keep its transaction open for ever.
	}
	own.Synced = own.FlushMessages == 1
	return &own
}

// acksOneWaits reports whether a write with acks=1 is answered only after the sync that is due. As in Kafka, it is if flush.messages
// asks for that sync. The syncs of the default delay only the commit.
func acksOneWaits(log *partition.Partition) bool {
	return log.LogEndOffset()-log.Durability().End() >= log.Config().FlushMessages
}
