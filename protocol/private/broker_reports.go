package private

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/model"
)

// These are tagged fields of BrokerHeartbeat (key 63).
const (
	topicDefaultsTag = 0x6b75
	earlyAcksTag     = 0x6b76
)

const (
	// maxTopicDefaults bounds what is read of that list. It is far more than a broker sends.
	maxTopicDefaults = 32
	// MaxEarlyAcks is the most topics that SetEarlyAcks may name.
	MaxEarlyAcks = 1000
)

// TopicDefault is the value that a broker's file gives to a topic config.
type TopicDefault struct{ Key, Value string }

func topicDefaultLayout(c *flex.Codec, d *TopicDefault) {
	c.String(&d.Key)
	c.String(&d.Value)
}

// SetTopicDefaults adds the sender's defaults to a heartbeat.
func SetTopicDefaults(r *kmsg.BrokerHeartbeatRequest, list []TopicDefault) {
	setListTag(&r.UnknownTags, topicDefaultsTag, list, topicDefaultLayout)
}

// TopicDefaults returns what SetTopicDefaults has added. A damaged list counts as empty.
func TopicDefaults(r *kmsg.BrokerHeartbeatRequest) []TopicDefault {
	return readListTag(&r.UnknownTags, topicDefaultsTag, maxTopicDefaults, topicDefaultLayout)
}

// SetEarlyAcks adds the topics to which the sender has lately taken writes with acks=1 or acks=0. The zero id stands for all topics.
func SetEarlyAcks(r *kmsg.BrokerHeartbeatRequest, topics []model.UUID) {
	setTag(&r.UnknownTags, earlyAcksTag, func(c *flex.Codec) { flex.Array(c, &topics, (*flex.Codec).UUID) })
}

// EarlyAcks returns what SetEarlyAcks has added, and whether the heartbeat has a valid list.
func EarlyAcks(r *kmsg.BrokerHeartbeatRequest) (topics []model.UUID, ok bool) {
	ok = readTag(&r.UnknownTags, earlyAcksTag, func(c *flex.Codec) { flex.Array(c, &topics, (*flex.Codec).UUID) })
	return topics, ok && len(topics) <= MaxEarlyAcks
}
