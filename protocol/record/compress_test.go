package record

import (
	"bytes"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func randomText(alphabet string, size int) []byte {
	r, text := rand.NewPCG(1, 2), make([]byte, size)
	for i := range text {
		text[i] = alphabet[r.Uint64()%uint64(len(alphabet))]
	}
	return text
}

const (
	digits  = "0123456789"
	letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZ" // as from kafka-producer-perf-test
	base64  = letters + "abcdefghijklmnopqrstuvwxyz" + digits + "+/"
)

func TestGzipShrinksAnAttachmentAmongOtherRecords(t *testing.T) {
	const size, entropy = 200_000, 200_000 * 6 / 8
	attachment, others := randomText(base64, size), bytes.Repeat([]byte(`{"state":"paid"}`), 20_000)
	for i, plain := range [][]byte{slices.Concat(attachment, others), slices.Concat(others, attachment), slices.Concat(others, attachment, others)} {
		out, err := Compress([]byte("head"), Gzip, DefaultLevel, plain)
		require.NoError(t, err)
		assert.LessOrEqual(t, len(out), entropy*105/100, "payload %d", i)
		back, err := Decompress(nil, Gzip, out[len("head"):], len(plain))
		require.NoError(t, err)
		require.Equal(t, plain, back)
	}
}

func TestSmallAlphabetsShrinkAsInKafka(t *testing.T) {
	for _, c := range []struct {
		alphabet string
		size     int
		// kafka has the sizes with gzip, snappy, lz4 and zstd, from the class Compression of Apache Kafka 4.4.0 at its default levels.
		kafka [4]int
	}{
		{base64, 1000, [4]int{799, 1025, 1015, 800}},
		{base64, 16000, [4]int{12118, 16025, 16015, 12047}},
		{base64, 300000, [4]int{227234, 300115, 300031, 225086}},
		{base64, 2200000, [4]int{1666450, 2200695, 2200147, 1650355}},
		{digits, 1000, [4]int{515, 1026, 996, 459}},
		{digits, 16000, [4]int{8072, 14011, 13339, 7060}},
		{digits, 300000, [4]int{142044, 262608, 235187, 142100}},
		{letters, 1000, [4]int{641, 1025, 1015, 630}},
		{letters, 16000, [4]int{10053, 16025, 16015, 9560}},
		{letters, 300000, [4]int{190601, 300115, 300022, 178793}},
	} {
		plain := randomText(c.alphabet, c.size)
		for codec := Gzip; codec <= Zstd; codec++ {
			var w compressor
			w.reset([]byte("head"), codec, DefaultLevel, unknownSize)
			_, err := w.Write(plain)
			require.NoError(t, err)
			out, err := w.finish()
			require.NoError(t, err)
			require.Equal(t, "head", string(out[:4]))
			assert.LessOrEqual(t, len(out)-4, c.kafka[codec-Gzip]*105/100, "%s, %d of %s", codec, c.size, c.alphabet)
			back, err := Decompress(nil, codec, out[4:], c.size)
			require.NoError(t, err)
			require.Equal(t, plain, back)
		}
	}
}

func TestEncodersFitIntoTheMemoryThatIsReservedForThem(t *testing.T) {
	plain := bytes.Repeat(randomText(digits, 1<<10), 256)
	for codec, highest := range map[Codec]int{Gzip: 9, LZ4: 17, Zstd: 22} {
		for level := 1; level <= highest; level++ {
			allocated := allocatedBy(func() {
				e, err := newEncoder(codec, level)
				require.NoError(t, err)
				e.Reset(io.Discard)
				_, err = e.Write(plain)
				require.NoError(t, err)
				require.NoError(t, e.Close())
			})
			assert.LessOrEqual(t, allocated+windowBytes, encoderBytes(codec, level), "%s at level %d", codec, level)
		}
	}
}

func TestALargeBatchDoesNotEnlargeTheEncoderOfOrdinaryOnes(t *testing.T) {
	var large compressor
	large.reset(nil, Zstd, DefaultLevel, unknownSize)
	_, err := large.Write(make([]byte, windowBytes))
	require.NoError(t, err)
	_, ordinary, err := getEncoder(encoderKind{codec: Zstd, level: DefaultLevel})
	require.NoError(t, err)
	require.NotNil(t, large.pool)
	assert.NotSame(t, ordinary, large.pool)
}
