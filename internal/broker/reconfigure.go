package broker

import (
	"errors"
	"maps"
	"slices"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/settings"
)

// errKafkaTier is about a topic that Apache Kafka's controllers have tiered. Only kbroker's give a topic a tier of its own.
var errKafkaTier = errors.New("the topic uses the tiered storage of Apache Kafka, which kbroker cannot read")

// parsedTopic is the result of config.StoredTopic, with its arguments.
type parsedTopic struct {
	defaults  *config.Config
	overrides map[string]string
	config    *config.Topic
}

// topicParser reuses its last result, because parsing is slow and most topics have only the min.insync.replicas that the controller gives them.
type topicParser struct{ last atomic.Pointer[parsedTopic] }

func (p *topicParser) parse(defaults *config.Config, overrides map[string]string) (*config.Topic, error) {
	if last := p.last.Load(); last != nil && last.defaults == defaults && maps.Equal(last.overrides, overrides) {
		return last.config, nil
	}
	cfg, err := defaults.StoredTopic(overrides)
	if err == nil && len(overrides) > 0 { // Topics without overrides share one value anyway.
		p.last.Store(&parsedTopic{defaults, overrides, cfg})
	}
	return cfg, err
}

func (b *Broker) topicConfig(img *metadata.Image, topic string) (*config.Topic, error) {
	defaults := b.topicDefaults.Load()
	cfg, err := b.topicParser.parse(defaults, settings.WithSharedRetention(defaults, img, topic))
	if err == nil && cfg.Tier.Enabled {
		if t := img.Topic(topic); t != nil && !t.Tiered() {
			return nil, errKafkaTier
		}
	}
	if err == nil && (model.IsInternalTopic(topic) || cfg.DeadLetters) { // mutant: unsynced-coordinators
		cfg = b.syncs.forCoordinator(topic, cfg)
	}
	if err == nil && cfg.Tier.Enabled && topic == model.SchemasTopic {
		cfg = withoutDefaultLocalRetention(cfg, img.Config(metadata.ResourceTopic, topic))
	}
	if err == nil && img.Topic(topic).Mirrored() {
		cfg = withoutRetention(cfg)
	}
	return cfg, err
}

// withoutDefaultLocalRetention keeps a log on the disk unless the topic itself has a limit. See keepsWholeLog in package tiered.
func withoutDefaultLocalRetention(cfg *config.Topic, own map[string]string) *config.Topic {
	if own["local.retention.ms"] != "" || own["local.retention.bytes"] != "" {
		return cfg
	}
	kept := *cfg
	kept.Tier.LocalRetention, kept.Tier.LocalRetentionBytes = -1, -1
	return &kept
}

// applyBrokerConfig adapts the logs and fetchers to changed dynamic broker settings, and reports whether there were any.
// They are also the defaults of all topics.
func (b *Broker) applyBrokerConfig(d *metadata.Delta) (changed bool) {
	if !settings.Differ(b.o.NodeID, d.Old, d.New) {
		return false
	}
	cfg, left := b.o.Settings.At(d.New)
	for _, p := range left {
		b.log.Error("dynamic broker setting does not fit this broker and is left out", zap.Stringer("setting", p))
	}
	if old := b.topicDefaults.Swap(cfg); !slices.Equal(old.Log.CordonedDirs, cfg.Log.CordonedDirs) {
		b.log.Info("cordoned log directories changed; they get no new replicas", zap.Strings("dirs", cfg.Log.CordonedDirs))
		b.registration.HeartbeatNow()
	}
	b.store.ConfigChanged()
	if b.fetchers != nil {
		b.fetchers.Resize()
	}
	if keys := cfg.DynamicWithoutEffect(); len(keys) > 0 {
		b.log.Info("dynamic settings that have no effect in kbroker", zap.Strings("keys", keys))
	}
	return true
}

// reconfigured returns the hosted topics whose settings may have changed.
func (b *Broker) reconfigured(d *metadata.Delta, all bool) (hs []*hostedTopic) {
	if all || settings.RetentionDefaultsChanged(d) {
		return b.topics()
	}
	add := func(name string) {
		if v, ok := b.byName.Load(name); ok {
			hs = append(hs, v.(*hostedTopic))
		}
	}
	for _, c := range d.Configs {
		if c.Type == metadata.ResourceTopic {
			add(c.Name)
		}
	}
	for i := range d.Topics {
		if t := &d.Topics[i]; t.New != nil && (t.Old.Mirrored() != t.New.Mirrored() || settings.ReplicasChanged(t)) {
			add(t.New.Name)
		}
	}
	return hs
}

// raiseMinInSync applies a higher min.insync.replicas before the roles change. Replicas that left the ISR in the same change may be elected
// later, on the assumption that nothing was committed without them. A lower value is applied after the roles, in configure. Otherwise a
// deposed leader could commit records that its successor lacks.
func (b *Broker) raiseMinInSync(h *hostedTopic, img *metadata.Image) {
	cfg, err := b.topicConfig(img, h.name)
	if err != nil {
		return // configure logs it
	}
	for _, r := range h.all() {
		if r == nil || r.Log() == nil {
			continue
		}
		r.SetConfig(cfg) // a new leader reads the value from here
		r.RaiseMinInSync(cfg.MinInsyncReplicas)
	}
}

func (b *Broker) configure(topic string, rs []*hosted, img *metadata.Image) {
	cfg, err := b.topicConfig(img, topic)
	if err != nil {
		b.log.Error("settings of the topic cannot be read; the former ones stay in force", zap.String("topic", topic), zap.Error(err))
		return
	}
	for _, r := range rs {
		if r != nil && r.Log() != nil {
			r.SetConfig(cfg)
			r.SetMinInSync(cfg.MinInsyncReplicas)
			r.tier.Wake()
			r.compaction.Check() // the topic may be compacted from now on
		}
	}
}
