package share

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
)

// The record types of __share_group_state.
const (
	snapshotRecord = 0
	updateRecord   = 1
)

// value is the value of a snapshot or an update. An update has no state epoch and no times.
type value struct {
	recordType int16
	sharestate.State
	snapshotEpoch int32
	// complete is stored for Kafka's sake. This coordinator derives it from the batches.
	complete             int32
	createdMs, writtenMs int64
}

func (v *value) layout(c *flex.Codec) {
	c.Int32(&v.snapshotEpoch)
	if v.recordType == snapshotRecord {
		c.Int32(&v.StateEpoch)
	}
	c.Int32(&v.LeaderEpoch)
	c.Int64(&v.StartOffset)
	if v.recordType == snapshotRecord {
		c.Int64(&v.createdMs)
		c.Int64(&v.writtenMs)
	}
	flex.Array(c, &v.StateBatches, func(c *flex.Codec, b *sharestate.Batch) {
		c.Int64(&b.FirstOffset)
		c.Int64(&b.LastOffset)
		c.Int8((*int8)(&b.DeliveryState))
		c.Int16(&b.DeliveryCount)
		c.End()
	})
	c.End(flex.Tag{Present: v.complete != -1, Layout: func(c *flex.Codec) { c.Int32(&v.complete) }})
}

func (v value) record(key sharestate.Key) coordinator.Record {
	return coordinator.Record{Key: encodeKey(v.recordType, key), Value: coordinator.EncodeValue(v.layout)}
}

func tombstone(key sharestate.Key) coordinator.Record {
	return coordinator.Record{Key: encodeKey(snapshotRecord, key)}
}

func encodeKey(recordType int16, key sharestate.Key) []byte {
	b := kbin.AppendString(kbin.AppendInt16(make([]byte, 0, 24+len(key.Group)), recordType), key.Group)
	return kbin.AppendInt32(kbin.AppendUuid(b, key.Topic), key.Partition)
}

// decode reads a record. Of an unknown type it reads only the number.
func decode(r coordinator.Record) (key sharestate.Key, v value, err error) {
	in := kbin.Reader{Src: r.Key}
	if v = (value{recordType: in.Int16(), complete: -1}); v.recordType != snapshotRecord && v.recordType != updateRecord {
		return key, v, nil
	}
	if key.Group, key.Topic, key.Partition = in.String(), in.Uuid(), in.Int32(); !in.Ok() {
		return key, v, fmt.Errorf("unreadable share state key of %d bytes", len(r.Key))
	}
	if err = cmp.Or(coordinator.DecodeValue(r.Value, v.layout), v.Validate()); err != nil {
		err = fmt.Errorf("share state %s: %w", key, err)
	}
	return key, v, err
}
