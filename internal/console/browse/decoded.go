package browse

import (
	"github.com/kbroker/kbroker/internal/base/recordschema"
	"github.com/kbroker/kbroker/protocol/record"
)

// Decoded is a record of one of the cluster's own topics, as JSON. Value is nil for a tombstone.
type Decoded struct {
	// Type is Kafka's name of the record's schema.
	Type  string `json:"type"`
	Key   *Data  `json:"key"`
	Value *Data  `json:"value"`
}

// decode returns nil for the record of another topic, and for one that cannot be read. Such a record is shown as its bytes.
func decode(topic string, r *record.Record) *recordschema.Record {
	if !recordschema.Knows(topic) {
		return nil
	}
	decoded, err := recordschema.Decode(topic, r.Key, r.Value)
	if err != nil {
		return nil
	}
	return &decoded
}
