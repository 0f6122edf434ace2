package config

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Topic is the effective configuration of one topic: its overrides over the broker's defaults, parsed. It is immutable
// and may be shared. Durations follow the rule of Config: negative is a sentinel, too large is math.MaxInt64.
type Topic struct {
	CleanupDelete, CleanupCompact bool
	// DeadLetters lets share groups write undeliverable records to the topic.
	DeadLetters bool `key:"errors.deadletterqueue.group.enable"`
	// ErasureForbidden rules out erasing single records, for as long as the topic exists.
	ErasureForbidden bool `key:"record.erasure.forbidden"`
	// DeletionProtected makes the cluster refuse the admin requests that would discard records.
	DeletionProtected bool `key:"deletion.protection.enable"`

	// CompressionType is producer, uncompressed, gzip, snappy, lz4 or zstd.
	CompressionType string `key:"compression.type"`
	GzipLevel       int    `key:"compression.gzip.level"` // -1: the codec's default
	LZ4Level        int    `key:"compression.lz4.level"`
	ZstdLevel       int    `key:"compression.zstd.level"`

	DeleteRetention time.Duration `key:"delete.retention.ms"`
	FileDeleteDelay time.Duration `key:"file.delete.delay.ms"`
	FlushInterval   time.Duration `key:"flush.ms"`
	FlushMessages   int64         `key:"flush.messages"`
	// Synced is set if every record is synced before acks=all is answered and before a consumer sees it. FlushMessages then only
	// decides whether acks=1 waits too, and is math.MaxInt64 unless somebody has set it.
	Synced bool

	IndexIntervalBytes   int32 `key:"index.interval.bytes"`
	MaxMessageBytes      int32 `key:"max.message.bytes"`
	MaxDecompressedBytes int32 `key:"max.decompressed.message.bytes"`

	// MaxCompactionLag is never below MinCompactionLag. If the two are configured the other way round, both have the minimum's value.
	MaxCompactionLag       time.Duration `key:"max.compaction.lag.ms"`
	MinCompactionLag       time.Duration `key:"min.compaction.lag.ms"`
	MinCleanableDirtyRatio float64       `key:"min.cleanable.dirty.ratio"`

	// HeldGroups are the patterns of the groups that the removal of tombstones waits for. HoldTimeout bounds that wait,
	// unless it is negative.
	HeldGroups  []string      `key:"compaction.coordination.groups"`
	HoldTimeout time.Duration `key:"compaction.coordination.group.timeout.ms"`
	// ResetClients are the patterns of the client ids that have to start over after missing tombstones. IgnoredReaders are those of
	// the groups and client ids whose misses are not reported.
	ResetClients   []string `key:"compaction.coordination.reset.clients"`
	IgnoredReaders []string `key:"compaction.coordination.ignored.readers"`

	// TimestampAfterMax and TimestampBeforeMax bound how far a producer's timestamp may lie from the broker's clock.
	TimestampAfterMax  time.Duration `key:"message.timestamp.after.max.ms"`
	TimestampBeforeMax time.Duration `key:"message.timestamp.before.max.ms"`
	// TimestampLogAppend is set when the broker stamps records itself.
	TimestampLogAppend bool

	MinInsyncReplicas     int32 `key:"min.insync.replicas"`
	UncleanLeaderElection bool  `key:"unclean.leader.election.enable"`

	RetentionBytes int64         `key:"retention.bytes"` // -1: no limit
	Retention      time.Duration `key:"retention.ms"`    // negative: no limit

	// SegmentBytes is segment.bytes, or internal.segment.bytes when that is given, which may be smaller than Kafka's minimum
	// of 1 MiB and is meant for tests.
	SegmentBytes      int32         `key:"segment.bytes"`
	SegmentIndexBytes int32         `key:"segment.index.bytes"`
	SegmentAge        time.Duration `key:"segment.ms"`
	SegmentJitter     time.Duration `key:"segment.jitter.ms"`

	// LeaderThrottledReplicas and FollowerThrottledReplicas hold "*" or pairs partition:broker.
	LeaderThrottledReplicas   []string `key:"leader.replication.throttled.replicas"`
	FollowerThrottledReplicas []string `key:"follower.replication.throttled.replicas"`

	Tier    TopicTier
	Schemas TopicSchemas
}

// MaxSegmentAge returns the age at which the active segment is rolled, before jitter. The cleaner never touches the active
// segment, so a compacted topic must also roll within max.compaction.lag.ms.
func (t *Topic) MaxSegmentAge() time.Duration {
	if t.CleanupCompact && t.MaxCompactionLag > 0 {
		return min(t.SegmentAge, t.MaxCompactionLag)
	}
	return t.SegmentAge
}

// Topic returns the effective configuration of a topic with these overrides, which may be nil: then all topics share
// one value. An unknown name or a bad value is an InvalidError with Kafka's text; overrides that were once accepted by
// ValidateTopic never fail here.
func (c *Config) Topic(overrides map[string]string) (*Topic, error) {
	t, err := c.parseTopic(overrides)
	if err == nil && overrides[minLagKey] != "" && overrides[maxLagKey] != "" { // Defaults may change after ValidateTopic.
		err = c.checkLags(overrides)
	}
	if err != nil {
		return nil, err
	}
	if t.Tier.Enabled && !c.Tier.Enabled() {
		return nil, errNoTier()
	}
	return t, nil
}

// parseTopic is Topic for a node that need not have a store for the topic, such as a controller. It applies no rule between keys,
// because those are for requests: a default may change at any time, and the topic must still be served.
func (c *Config) parseTopic(overrides map[string]string) (*Topic, error) {
	if len(overrides) == 0 && c.topic != nil {
		return c.topic, nil
	}
	if err := checkNames(topicKeys, "topic", overrides); err != nil {
		return nil, err
	}
	return c.buildTopic(overrides)
}

func (c *Config) buildTopic(overrides map[string]string) (*Topic, error) {
	t := &Topic{}
	get := func(name string) (value, error) {
		k := topicKeys.byName[name]
		text := c.topicDefault(k).Value
		if own, ok := overrides[name]; ok {
			text = &own
		}
		return parseValue(k, text)
	}
	if err := setFields(t, topicKeys, get); err != nil {
		return nil, err
	}
	policy, err := get("cleanup.policy")
	if err != nil {
		return nil, err
	}
	t.CleanupCompact = slices.Contains(policy.list, "compact")
	t.CleanupDelete = slices.Contains(policy.list, "delete")
	stamp, err := get("message.timestamp.type")
	if err != nil {
		return nil, err
	}
	t.TimestampLogAppend = stamp.text == "LogAppendTime"
	small, err := get("internal.segment.bytes")
	if err != nil {
		return nil, err
	}
	if !small.null {
		t.SegmentBytes = int32(small.num)
	}
	c.resolveSyncs(t, overrides)
	t.Tier.resolve(t)
	t.MaxCompactionLag = max(t.MaxCompactionLag, t.MinCompactionLag) // The minimum wins, because compaction cannot be undone.
	return t, nil
}

const minLagKey, maxLagKey = "min.compaction.lag.ms", "max.compaction.lag.ms"

// checkLags refuses overrides with which the minimum compaction lag would be above the maximum.
func (c *Config) checkLags(overrides map[string]string) error {
	low, high := c.topicValue(overrides, minLagKey).num, c.topicValue(overrides, maxLagKey).num
	if low > high {
		return invalidf("conflict topic config setting min.compaction.lag.ms (%d) > max.compaction.lag.ms (%d)", low, high)
	}
	return nil
}

// newConflict returns the first error of rules for the overrides next that the overrides current do not have already. A changed
// default can put stored overrides in conflict. That must not block an unrelated change, such as the throttle of a reassignment.
func newConflict(current, next map[string]string, rules ...func(map[string]string) error) error {
	for _, rule := range rules {
		err := rule(next)
		if err == nil {
			continue
		}
		old := rule(current)
		if old == nil || old.Error() != err.Error() {
			return err
		}
	}
	return nil
}

// checkNames refuses names that the resource does not have, the first in alphabetical order.
func checkNames[V any](t *table, resource string, configs map[string]V) error {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		if t.byName[name] == nil {
			return invalidf("Unknown %s config name: %s", resource, name)
		}
	}
	return nil
}

// topicDefault returns the value of k for a topic without an override, in the unit of k. It comes from the strongest
// broker synonym that has a value. For example, log.retention.ms beats log.retention.hours whatever their sources are.
func (c *Config) topicDefault(k *Key) Synonym {
	for _, name := range k.Synonyms {
		text, source := c.layers.effective(name)
		if text == nil {
			continue
		}
		converted := convertUnit(name, k.Name, strings.TrimSpace(*text))
		if k.Name == "retention.ms" && strings.HasPrefix(converted, "-") {
			converted = "-1" // brokers take any negative number for "no limit", topics only this one
		}
		return Synonym{Name: name, Value: &converted, Source: source}
	}
	return Synonym{Name: k.Name, Value: k.Default, Source: kmsg.ConfigSourceDefaultConfig}
}

// TopicDefault returns the value of a topic config for the topics that do not set it. It is empty for an unknown name.
func (c *Config) TopicDefault(name string) string {
	if k := topicKeys.byName[name]; k != nil {
		return orEmpty(c.topicDefault(k).Value)
	}
	return ""
}

// convertUnit converts a trimmed value from the unit of one key to that of another. Negative numbers are sentinels and
// stay as they are. So does text that is not a number, which the check of its own key reports.
func convertUnit(from, to, text string) string {
	f, t := unitOf(from), unitOf(to)
	n, err := strconv.ParseInt(text, 10, 64)
	if f <= t || t == 0 || err != nil || n < 0 {
		return text
	}
	return strconv.FormatInt(saturatingMul(n, int64(f/t)), 10)
}
