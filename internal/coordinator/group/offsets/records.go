package offsets

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
)

// Record types, the first two bytes of a key.
const (
	legacyRecordType int16 = 0
	recordType       int16 = 1
)

// Versions of the value. Kafka 4.4 writes the newest one, unless the client asks for its own retention.
const (
	expiringVersion    int16 = 1
	leaderEpochVersion int16 = 3
	newestVersion      int16 = 4
)

// NoExpiry means that the broker's retention applies.
const NoExpiry int64 = -1

// Owns reports whether records of this type are offsets.
func Owns(t int16) bool { return t == recordType || t == legacyRecordType }

// Key names a committed offset.
type Key struct {
	Group, Topic string
	Partition    int32
}

func (k Key) compare(o Key) int {
	return cmp.Or(strings.Compare(k.Group, o.Group), strings.Compare(k.Topic, o.Topic), cmp.Compare(k.Partition, o.Partition))
}

// Value is a committed offset. It is immutable once it is in a Store.
type Value struct {
	Offset      int64
	LeaderEpoch int32 // -1 if the client gave none
	Metadata    string
	CommitMs    int64      // Unix time
	ExpireMs    int64      // Unix time, or NoExpiry
	TopicID     model.UUID // zero if the record's version has none
	// position is the offset of the record in the coordinator's log.
	position int64
}

// Tombstone returns the record that deletes the offset.
func (k Key) Tombstone() coordinator.Record {
	key := kmsg.OffsetCommitKey{Version: recordType, Group: k.Group, Topic: k.Topic, Partition: k.Partition}
	return coordinator.Record{Key: key.AppendTo(nil)}
}

// Record returns the record that stores the offset.
func (v *Value) Record(k Key, versions kind.ValueVersions) coordinator.Record {
	out := kmsg.OffsetCommitValue{Version: versions.Offset, Offset: v.Offset, LeaderEpoch: v.LeaderEpoch, Metadata: v.Metadata,
		CommitTimestamp: v.CommitMs, ExpireTimestamp: v.ExpireMs, TopicID: v.TopicID}
	if v.ExpireMs != NoExpiry {
		out.Version = expiringVersion // This version has no leader epoch and no topic id.
	}
	return coordinator.Record{Key: k.Tombstone().Key, Value: out.AppendTo(nil)}
}

// Check returns an error unless Replay would read an offset's record as it is meant.
func Check(r coordinator.Record) error {
	const partitionBytes = 4
	err := coordinator.CheckKey(r.Key, 2, partitionBytes)
	if err == nil && r.Value != nil {
		_, err = DecodeValue(r.Value)
	}
	return err
}

// DecodeKey reads a record key. Errors wrap coordinator.ErrRecord.
func DecodeKey(b []byte) (Key, error) {
	var k kmsg.OffsetCommitKey
	if err := k.ReadFrom(b); err != nil {
		return Key{}, fmt.Errorf("%w: offset key of %d bytes: %w", coordinator.ErrRecord, len(b), err)
	}
	return Key{k.Group, k.Topic, k.Partition}, nil
}

// DecodeValue reads a record value of any version. Errors wrap coordinator.ErrRecord.
func DecodeValue(b []byte) (Value, error) {
	var in kmsg.OffsetCommitValue
	if err := coordinator.ReadValue(b, newestVersion, in.ReadFrom); err != nil {
		return Value{}, fmt.Errorf("offset value: %w", err)
	}
	v := Value{Offset: in.Offset, LeaderEpoch: model.NoEpoch, Metadata: in.Metadata, CommitMs: in.CommitTimestamp,
		ExpireMs: NoExpiry, TopicID: in.TopicID}
	if in.Version >= leaderEpochVersion {
		v.LeaderEpoch = in.LeaderEpoch
	}
	if in.Version == expiringVersion {
		v.ExpireMs = in.ExpireTimestamp
	}
	return v, nil
}

// tombstones deletes each key once, in order (group.G5).
func tombstones(keys []Key) []coordinator.Record {
	slices.SortFunc(keys, Key.compare)
	var out []coordinator.Record
	for _, k := range slices.Compact(keys) {
		out = append(out, k.Tombstone())
	}
	return out
}
