package config

import (
	"strings"
)

// SchemaRegistryListener is the name under which listener.name.schemas.ssl.* configures the TLS of schema.registry.listener.
const SchemaRegistryListener = "SCHEMAS"

// SchemaRegistry configures the schema registry of a broker.
type SchemaRegistry struct {
	// Listener is host:port, empty when the registry is off.
	Listener string `key:"schema.registry.listener"`
	// TLS serves HTTPS with the TLSSettings of SchemaRegistryListener.
	TLS bool `key:"schema.registry.ssl.enable"`
	// AuthListener names the Kafka listener whose users may authenticate. If it is empty, the registry chooses.
	AuthListener string `key:"schema.registry.auth.listener.name"`
	// PreviousGroup is the group in which the instances of another registry elect their writer. It may be empty.
	PreviousGroup     string `key:"schema.registry.previous.group.id"`
	ReplicationFactor int16  `key:"schema.registry.topic.replication.factor"`
	StateBytes        int64  `key:"schema.registry.max.bytes"`       // see MaxStateBytes
	ParseBytes        int64  `key:"schema.registry.parse.max.bytes"` // see MaxParseBytes
	// Level is the compatibility level where _schemas holds none, in any case.
	Level string `key:"schema.registry.compatibility.level"`
	// WaitForTier refuses changes while tiered storage may have schemas that the disks lack.
	WaitForTier bool `key:"schema.registry.wait.for.tier"`
	// AuthorizeIDs is false if every authenticated user may read a schema by its id.
	AuthorizeIDs bool `key:"schema.registry.authorize.ids"`
}

// MaxStateBytes resolves schema.registry.max.bytes.
func (r *SchemaRegistry) MaxStateBytes() int64 { return stateLimit(r.StateBytes, 1<<30, 8, 1) }

// MaxParseBytes resolves schema.registry.parse.max.bytes.
func (r *SchemaRegistry) MaxParseBytes() int64 { return stateLimit(r.ParseBytes, 4<<30, 4, 1) }

// SetsSchemaLevel reports whether the operator has chosen schema.registry.compatibility.level.
func (c *Config) SetsSchemaLevel() bool {
	_, set := c.layers.static["schema.registry.compatibility.level"]
	return set
}

// ServesSchemaRegistry reports whether this node opens schema.registry.listener. A node that is only a controller does not.
func (c *Config) ServesSchemaRegistry() bool { return c.Node.Broker && c.SchemaRegistry.Listener != "" }

// TopicSchemas says whether the keys and values of a topic must have the ids of registered schemas.
type TopicSchemas struct {
	ValidateKeys   bool `key:"confluent.key.schema.validation"`
	ValidateValues bool `key:"confluent.value.schema.validation"`
	// The strategies can be any text, because a topic that was taken over may name a class of its owner's.
	KeyStrategy   string `key:"confluent.key.subject.name.strategy"`
	ValueStrategy string `key:"confluent.value.subject.name.strategy"`
}

// SubjectStrategy is how serializers name the subject of a schema.
type SubjectStrategy string

// The strategies give the subjects TOPIC-key or TOPIC-value, RECORD, and TOPIC-RECORD.
const (
	TopicNameStrategy       SubjectStrategy = "TopicNameStrategy"
	RecordNameStrategy      SubjectStrategy = "RecordNameStrategy"
	TopicRecordNameStrategy SubjectStrategy = "TopicRecordNameStrategy"
)

// ParseSubjectStrategy reads the name of a strategy, with or without its Java package.
func ParseSubjectStrategy(class string) (s SubjectStrategy, known bool) {
	s = SubjectStrategy(strings.TrimPrefix(strings.TrimSpace(class), "io.confluent.kafka.serializers.subject."))
	return s, s == TopicNameStrategy || s == RecordNameStrategy || s == TopicRecordNameStrategy
}
