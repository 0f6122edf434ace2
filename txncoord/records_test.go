package txncoord

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
)

func sample() *txn {
	return &txn{
		producer: coordinator.Producer{ID: 7, Epoch: 3}, previousID: 7, nextID: 8, state: PrepareCommit, timeoutMs: 60_000,
		partitions: []model.TopicPartition{{Topic: "a", Partition: 0}, {Topic: "a", Partition: 2}, {Topic: "b", Partition: 1}},
		startedMs:  1000, updatedMs: 2000, version: 2, lastEpoch: model.NoProducerEpoch,
	}
}

// The bytes are Kafka's: message TransactionLogValue, versions 0 and 1.
func TestRecordsAreKafkas(t *testing.T) {
	require.Equal(t, "0000"+"0002"+"6964", hex.EncodeToString(encodeKey("id")))
	require.Equal(t, "0000"+"0000000000000007"+"0003"+"0000ea60"+"02"+"00000002"+
		"0001"+"61"+"00000002"+"00000000"+"00000002"+"0001"+"62"+"00000001"+"00000001"+"00000000000007d0"+"00000000000003e8",
		hex.EncodeToString(sample().encode(false)))
	require.Equal(t, "0001"+"0000000000000007"+"0003"+"0000ea60"+"02"+"03"+
		"02"+"61"+"03"+"00000000"+"00000002"+"00"+"02"+"62"+"02"+"00000001"+"00"+"00000000000007d0"+"00000000000003e8"+
		"03"+"00"+"08"+"0000000000000007"+"01"+"08"+"0000000000000008"+"02"+"02"+"0002",
		hex.EncodeToString(sample().encode(true)))
	idle := &txn{producer: coordinator.Producer{ID: 1}, previousID: -1, nextID: -1, startedMs: -1, lastEpoch: -1}
	require.Equal(t, "0000"+"0000000000000001"+"0000"+"00000000"+"00"+"ffffffff"+"0000000000000000"+"ffffffffffffffff",
		hex.EncodeToString(idle.encode(false)), "without a transaction the list is null")
}

func TestStoredLossEpochsAreSkipped(t *testing.T) {
	v := kmsg.NewTxnMetadataValue()
	require.NoError(t, v.ReadFrom(sample().encode(true)))
	v.UnknownTags.Set(0x6b62, make([]byte, 4*len(sample().partitions)))
	got, err := decodeValue(v.AppendTo(nil))
	require.NoError(t, err)
	require.Equal(t, sample(), got)
}

// Kafka needs tagged fields in ascending order.
func TestLastEpochIsATaggedField(t *testing.T) {
	tx := sample()
	tx.lastEpoch = 2
	for range 20 {
		require.Contains(t, hex.EncodeToString(tx.encode(true)), "02"+"02"+"0002"+"04"+"02"+"0002")
	}
	got, err := decodeValue(tx.encode(true))
	require.NoError(t, err)
	require.Equal(t, tx, got)
	require.Equal(t, sample().encode(false), tx.encode(false))
}

func TestRecordsRoundTrip(t *testing.T) {
	got, err := decodeValue(sample().encode(true))
	require.NoError(t, err)
	require.Equal(t, sample(), got)
	id, ours, err := decodeKey(encodeKey("id"))
	require.NoError(t, err)
	require.True(t, ours)
	require.Equal(t, "id", id)
}

func TestUnreadableRecordsAreErrors(t *testing.T) {
	for name, b := range map[string][]byte{
		"empty": {}, "newer version": {0, 2, 0, 0}, "cut": sample().encode(true)[:20], "never written state": func() []byte {
			s := sample()
			s.state = PrepareEpochFence
			return s.encode(false)
		}(),
	} {
		_, err := decodeValue(b)
		require.ErrorIs(t, err, errRecord, name)
	}
	_, ours, err := decodeKey([]byte{0, 9, 1})
	require.NoError(t, err)
	require.False(t, ours, "keys of other kinds are left alone")
	_, _, err = decodeKey([]byte{0, 0, 0, 9, 'x'})
	require.ErrorIs(t, err, errRecord)
}

func FuzzRecords(f *testing.F) {
	f.Add(encodeKey("id"), sample().encode(true))
	f.Add(encodeKey(""), sample().encode(false))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		_, _, _ = decodeKey(key)
		got, err := decodeValue(value)
		if err != nil {
			return
		}
		again, err := decodeValue(got.encode(true))
		require.NoError(t, err)
		require.Equal(t, got, again)
	})
}
