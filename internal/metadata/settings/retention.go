package settings

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// retentionKeys are the topic configs that decide what is deleted. Each has the dynamic config of brokers that overrides their files,
// and a function that combines two values into one that deletes only what both would.
var retentionKeys = []struct {
	topic, broker string
	combine       func(a, b string) string
}{
	{"cleanup.policy", "log.cleanup.policy", commonPolicy},
	{"delete.retention.ms", "log.cleaner.delete.retention.ms", higherLimit},
	{"min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms", higherLimit},
	{"retention.bytes", "log.retention.bytes", higherLimit},
	{"retention.ms", "log.retention.ms", higherLimit},
}

// These properties of a broker delay a deletion, and have no topic config.
const offsetsRetentionKey, tierDeleteDelayKey = "offsets.retention.minutes", "remote.log.delete.delay.ms"

func commonPolicy(a, b string) string {
	onlyInOne := func(policy string) bool { return !strings.Contains(a, policy) || !strings.Contains(b, policy) }
	return strings.Join(slices.DeleteFunc([]string{"compact", "delete"}, onlyInOne), ",")
}

// higherLimit takes a negative number for no limit. It ignores a b that is no number, as the broker does that has it.
func higherLimit(a, b string) string {
	x, _ := strconv.ParseInt(strings.TrimSpace(a), 10, 64) // The configuration was checked.
	y, err := strconv.ParseInt(strings.TrimSpace(b), 10, 64)
	switch {
	case err != nil:
		return a
	case x < 0 || y < 0:
		return "-1"
	}
	return strconv.FormatInt(max(x, y), 10)
}

// RetentionDefaults returns the defaults of a configuration that decide what is deleted, always in the same order.
func RetentionDefaults(c *config.Config) []metadata.TopicDefault {
	defaults := make([]metadata.TopicDefault, len(retentionKeys))
	for i, k := range retentionKeys {
		defaults[i] = metadata.TopicDefault{Key: k.topic, Value: c.TopicDefault(k.topic)}
	}
	for _, key := range []string{offsetsRetentionKey, tierDeleteDelayKey} {
		defaults = append(defaults, metadata.TopicDefault{Key: key, Value: *c.Value(key)}) // Both have a default.
	}
	return defaults
}

// OffsetsRetention returns how long the offsets of an idle group stay: as long as one of the brokers that store offsets would keep them.
func OffsetsRetention(own *config.Config, img *metadata.Image) time.Duration {
	return longestDelay(own.Offsets.Retention, img, img.Topic(model.GroupMetadataTopic), offsetsRetentionKey, time.Minute)
}

// TierDeleteDelay returns how long the bucket keeps a deleted tier: as long as this controller or one of the topic's brokers asks.
func TierDeleteDelay(own *config.Config, img *metadata.Image, t *metadata.Topic) time.Duration {
	return longestDelay(own.Tier.DeleteDelay, img, t, tierDeleteDelayKey, time.Millisecond)
}

// longestDelay raises a delay to the highest value of a property among the brokers of a topic, which may be nil.
func longestDelay(delay time.Duration, img *metadata.Image, t *metadata.Topic, key string, unit time.Duration) time.Duration {
	for b := range img.Brokers() {
		text, _ := defaultOf(img, b, key, key)
		n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
		if other := min(time.Duration(n), math.MaxInt64/unit) * unit; err == nil && other > delay && t != nil && hasReplica(t, b.ID) {
			delay = other
		}
	}
	return delay
}

// WithSharedRetention returns the overrides of a topic, with more of them where the defaults of its brokers differ from those in own. The
// topic then deletes only what all its brokers would, so a line that is missing in one file costs no records. Do not change the result.
func WithSharedRetention(own *config.Config, img *metadata.Image, topic string) map[string]string {
	stored, t := img.Config(metadata.ResourceTopic, topic), img.Topic(topic)
	shared := map[string]string{}
	for _, k := range retentionKeys {
		if _, set := stored[k.topic]; set || t == nil {
			continue
		}
		value := own.TopicDefault(k.topic)
		for b := range img.Brokers() {
			other, known := defaultOf(img, b, k.topic, k.broker)
			if known && other != value && b.ID != own.Node.ID && hasReplica(t, b.ID) {
				value = k.combine(value, other)
				shared[k.topic] = value
			}
		}
	}
	if len(shared) == 0 {
		return stored
	}
	maps.Copy(shared, stored)
	return shared
}

func hasReplica(t *metadata.Topic, broker int32) bool {
	return slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool { return p.HasReplica(broker) })
}

// defaultOf applies the dynamic configs to what a broker has reported, so that they also count for a broker that is down.
func defaultOf(img *metadata.Image, b *metadata.Broker, reportedKey, brokerKey string) (value string, known bool) {
	i := slices.IndexFunc(b.Defaults, func(d metadata.TopicDefault) bool { return d.Key == reportedKey })
	if i < 0 {
		return "", false
	}
	for _, name := range []string{strconv.Itoa(int(b.ID)), ""} {
		if dynamic, set := img.Config(metadata.ResourceBroker, name)[brokerKey]; set {
			return dynamic, true
		}
	}
	return b.Defaults[i].Value, true
}

// RetentionDefaultsChanged reports whether a change of brokers may alter the result of WithSharedRetention for any topic.
func RetentionDefaultsChanged(d *metadata.Delta) bool {
	reported := func(img *metadata.Image, id int32) []metadata.TopicDefault {
		if b := img.Broker(id); b != nil {
			return b.Defaults
		}
		return nil
	}
	return slices.ContainsFunc(d.Brokers, func(id int32) bool { return !slices.Equal(reported(d.Old, id), reported(d.New, id)) }) ||
		slices.ContainsFunc(d.Configs, func(res metadata.ConfigResource) bool {
			for _, k := range retentionKeys {
				if res.Type == metadata.ResourceBroker && d.Old.Config(res.Type, res.Name)[k.broker] != d.New.Config(res.Type, res.Name)[k.broker] {
					return true
				}
			}
			return false
		})
}

// ReplicasChanged reports whether a topic may have other brokers than before.
func ReplicasChanged(t *metadata.TopicDelta) bool {
	return t.Old != nil && slices.ContainsFunc(t.Partitions, func(i int32) bool {
		old := t.Old.Partition(i)
		return old == nil || !slices.Equal(old.Replicas, t.New.Partitions[i].Replicas)
	})
}
