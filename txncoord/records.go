package txncoord

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/protocol"
)

// Versions of keys and values. Value version 1 has the tagged fields that transaction version 2 needs. It is written once
// transaction.version is above 0. Until then version 0 is written, which older brokers can read.
const (
	keyVersion         int16 = 0
	plainValueVersion  int16 = 0
	taggedValueVersion int16 = 1
)

// lastEpochTag is Kafka's field LastProducerEpoch (KAFKA-20357), which kmsg does not have. Kafka 4.4 skips it.
const lastEpochTag = 4

// errRecord marks a record that cannot be read.
var errRecord = errors.New("unreadable transaction record")

func encodeKey(id string) []byte {
	k := kmsg.TxnMetadataKey{Version: keyVersion, TransactionalID: id}
	return k.AppendTo(nil)
}

// hasOverlongID reports whether a key holds an id that is too long for its length field. Releases up to kbroker.version 1 wrote
// such keys, with the low 16 bits of the length. A damaged key does not match them.
func hasOverlongID(key []byte) bool {
	const header = 4 // version and length
	idBytes := len(key) - header
	return idBytes > protocol.MaxStringBytes && int16(binary.BigEndian.Uint16(key)) == keyVersion &&
		binary.BigEndian.Uint16(key[2:]) == uint16(idBytes)
}

// decodeKey returns the transactional id of a key. ok is false for an unknown kind of key, which the caller skips.
func decodeKey(b []byte) (id string, ok bool, err error) {
	if len(b) < 2 || int16(binary.BigEndian.Uint16(b)) != keyVersion {
		return "", false, nil
	}
	var k kmsg.TxnMetadataKey
	if err := k.ReadFrom(b); err != nil {
		return "", false, fmt.Errorf("%w: key of %d bytes: %w", errRecord, len(b), err)
	}
	return k.TransactionalID, true, nil
}

func (t *txn) encode(tagged bool) []byte {
	v := kmsg.NewTxnMetadataValue()
	v.Version = plainValueVersion
	if tagged {
		v.Version = taggedValueVersion
		v.PreviousProducerID, v.NextProducerID, v.ClientTransactionVersion = t.previousID, t.nextID, t.version
	}
	if tagged && t.lastEpoch != model.NoProducerEpoch {
		v.UnknownTags.Set(lastEpochTag, binary.BigEndian.AppendUint16(nil, uint16(t.lastEpoch)))
	}
	v.ProducerID, v.ProducerEpoch, v.TimeoutMillis = t.producer.ID, t.producer.Epoch, t.timeoutMs
	v.State = kmsg.TransactionState(t.state)
	v.LastUpdateTimestamp, v.StartTimestamp = t.updatedMs, t.startedMs
	if t.state != Empty {
		v.Topics = []kmsg.TxnMetadataValueTopic{} // null is for ids without a transaction
	}
	for _, tp := range t.partitions {
		if n := len(v.Topics); n == 0 || v.Topics[n-1].Topic != tp.Topic {
			nt := kmsg.NewTxnMetadataValueTopic()
			nt.Topic = tp.Topic
			v.Topics = append(v.Topics, nt)
		}
		last := &v.Topics[len(v.Topics)-1]
		last.Partitions = append(last.Partitions, tp.Partition)
	}
	return v.AppendTo(nil)
}

func decodeValue(b []byte) (*txn, error) {
	if len(b) < 2 {
		return nil, fmt.Errorf("%w: value of %d bytes", errRecord, len(b))
	}
	if v := int16(binary.BigEndian.Uint16(b)); v < plainValueVersion || v > taggedValueVersion {
		return nil, fmt.Errorf("%w: value of version %d, the newest known is %d", errRecord, v, taggedValueVersion)
	}
	v := kmsg.NewTxnMetadataValue()
	if err := v.ReadFrom(b); err != nil {
		return nil, fmt.Errorf("%w: value of %d bytes: %w", errRecord, len(b), err)
	}
	if v.State < 0 || State(v.State) >= Dead || v.ProducerID < 0 || v.ProducerEpoch < 0 {
		return nil, fmt.Errorf("%w: state %d of producer %d with epoch %d", errRecord, v.State, v.ProducerID, v.ProducerEpoch)
	}
	t := &txn{
		producer: coordinator.Producer{ID: v.ProducerID, Epoch: v.ProducerEpoch}, previousID: v.PreviousProducerID, nextID: v.NextProducerID,
		state: State(v.State), timeoutMs: v.TimeoutMillis, startedMs: v.StartTimestamp, updatedMs: v.LastUpdateTimestamp,
		version: v.ClientTransactionVersion, lastEpoch: model.NoProducerEpoch,
	}
	for _, topic := range v.Topics {
		for _, p := range topic.Partitions {
			t.partitions = append(t.partitions, model.TopicPartition{Topic: topic.Topic, Partition: p})
		}
	}
	slices.SortFunc(t.partitions, comparePartitions)
	t.partitions = slices.Compact(t.partitions)
	v.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == lastEpochTag && len(value) == 2 {
			t.lastEpoch = int16(binary.BigEndian.Uint16(value))
		}
	})
	return t, nil
}
