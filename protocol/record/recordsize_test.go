package record

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestMaxRecordBytesBoundsEachRecordOfACompressedBatch(t *testing.T) {
	batch := func(codec Codec, before, valueBytes int) Batch {
		b := NewBuilder(Options{Codec: codec})
		for range before {
			b.Add(1, nil, make([]byte, 10))
		}
		b.Add(1, nil, make([]byte, valueBytes))
		out, err := b.Finish()
		require.NoError(t, err)
		return out
	}
	validate := func(b Batch, limit int) error {
		o := options()
		o.MaxDecompressedBytes, o.MaxRecordBytes = MaxBatchContent, limit
		_, err := Validate(b, o)
		return err
	}
	for _, valueBytes := range []int{1000, windowBytes + 1000} {
		size, _ := binary.Varint(batch(None, 0, valueBytes).Payload())
		for codec := Gzip; codec <= Zstd; codec++ {
			b := batch(codec, 60, valueBytes) // an offset below 64 takes one byte, like offset 0
			require.NoError(t, validate(b, int(size)), codec)
			err := validate(b, int(size)-1)
			require.ErrorIs(t, err, kerr.InvalidRecord, codec)
			require.ErrorContains(t, err, "max.decompressed.message.bytes")
		}
	}
	require.NoError(t, validate(batch(Gzip, 1000, 10), 100), "the sum of the records is not limited")
	require.NoError(t, validate(batch(None, 0, 1000), 100), "max.message.bytes bounds an uncompressed record")
}
