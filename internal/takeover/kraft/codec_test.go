package kraft

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/protocol/record"
)

// rareRecords are those that the golden logs lack. Their bytes follow Kafka's schemas.
var rareRecords = []struct {
	record Record
	value  string
}{
	{&UnregisterBroker{3, 9}, "01 01 00 00000003 0000000000000009 00"},
	{&FenceBroker{3, 9}, "01 07 00 00000003 0000000000000009 00"},
	{&UnfenceBroker{3, 9}, "01 08 00 00000003 0000000000000009 00"},
	{&AbortTransaction{new("no")}, "01 19 00 01 00 03 03 6e6f"},
	{&UnregisterController{3}, "01 1d 00 00000003 00"},
}

func unhex(text string) []byte {
	b, _ := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	return b
}

func rawBatch(offset int64, epoch int32, key, value []byte) record.Batch {
	b := record.NewBuilder(record.Options{BaseOffset: offset, LeaderEpoch: epoch, Control: len(key) > 0})
	b.Add(0, key, value)
	batch, _ := b.Finish()
	return batch
}

func TestRareRecords(t *testing.T) {
	for _, c := range rareRecords {
		_, value := encodeRecord(c.record, MaxMetadataVersion)
		require.Equal(t, unhex(c.value), value)
		require.Equal(t, []Record{c.record}, decodeAll(t, rawBatch(0, 1, nil, value)))
	}
}

func TestDecodeNamesRecordAndOffset(t *testing.T) { // kraft.K2
	for _, c := range []struct {
		key, value, text string
		kind             error
	}{
		{"", "01 1e 00 00", "record type 30 is", ErrUnknown},
		{"", "02 14 00 00", "frame version 2 is", ErrUnknown},
		{"", "01 14 01 00", "NoOp version 1 is", ErrUnknown},
		{"", "01 14 00 01 07 00", "NoOp version 0: tag 7", ErrUnknown},
		{"", "01 11 00 00000003 0000000000000009 01 01 01 01", "BrokerRegistrationChange version 0: tag 1", ErrUnknown},
		{"0000 0007", "0000 00", "control record type 7", ErrUnknown},
		{"0000 0004", "0001 00", "SnapshotFooter version 1 is", ErrUnknown},
		{"", "01 1d 00 0000", "UnregisterController version 0: ControllerID is cut short", ErrMalformed},
		{"", "01 14 00 00 00", "NoOp version 0: 1 bytes follow", ErrMalformed},
		{"", "01 14 00 ffffffff0f", "NoOp version 0: NoOp is cut short", ErrMalformed},
		{"", "01 0e 00 ffffff7f", "ClientQuota version 0: Entity has 268435454 elements", ErrMalformed},
	} {
		_, err := DecodeBatch(rawBatch(41, 1, unhex(c.key), unhex(c.value)))
		require.ErrorIs(t, err, c.kind)
		require.ErrorContains(t, err, "offset 41: "+c.text)
	}
}

// FuzzApply decodes one record and applies it to a real cluster. The input is the record, because a checksum protects a batch.
func FuzzApply(f *testing.F) {
	g := goldens(f)[1]
	for _, r := range decodeAll(f, g.log) {
		if _, idle := r.(*NoOp); !idle {
			key, value := encodeRecord(r, g.level)
			f.Add(key, value)
		}
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		b := rawBatch(g.at.EndOffset, g.at.Epoch, key, value)
		records, err := DecodeBatch(b)
		if err != nil {
			return
		}
		again := EncodeBatch(0, 0, g.level, records...)
		require.Equal(t, again, EncodeBatch(0, 0, g.level, decodeAll(t, again)...))
		s := g.state(t)
		if _, err := s.Apply(b); err == nil {
			_, err = ReadSnapshot("cluster", g.at, Snapshot(s.Image(), SnapshotOptions{}))
			require.NoError(t, err)
		}
	})
}
