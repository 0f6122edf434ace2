package record

import (
	"bytes"
	"encoding/binary"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pierrec/lz4/v4"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

// lz4Frame compresses random bytes. With an alphabet of 256, the blocks are stored as they are.
func lz4Frame(t *testing.T, random *rand.Rand, size, alphabet int) (plain, frame []byte) {
	plain = make([]byte, size)
	for i := range plain {
		plain[i] = byte(random.IntN(alphabet))
	}
	frame, err := Compress(nil, LZ4, DefaultLevel, plain)
	require.NoError(t, err)
	return plain, frame
}

func TestCommonLZ4FramesAreDecodedAtOnceWithinTheLimit(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{1, 1000, commonLZ4Block, commonLZ4Block + 1, 5 * commonLZ4Block} {
		for _, alphabet := range []int{1, 4, 256} {
			plain, frame := lz4Frame(t, random, size, alphabet)
			require.True(t, readFraming(LZ4, frame).atOnce(windowBytes))
			got, err := Decompress([]byte("before"), LZ4, frame, size)
			require.NoError(t, err)
			require.Equal(t, append([]byte("before"), plain...), got)
			for _, limit := range []int{-1, 0, size / 5, size - 1} {
				_, err = Decompress(nil, LZ4, frame, limit)
				require.ErrorIs(t, err, ErrTooLarge)
			}
		}
	}
}

func TestUnusualLZ4FramesAreJudgedAsByTheStreamReader(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	end, emptyBlock, oversized := []byte{0, 0, 0, 0}, []byte{0, 0, 0, 0x80}, []byte{1, 0, 1, 0x80}
	frames := [][]byte{
		slices.Concat(commonLZ4Header, end),
		slices.Concat(commonLZ4Header, oversized, make([]byte, commonLZ4Block+1), end),
	}
	for _, size := range []int{20, 500, commonLZ4Block + 100} {
		for _, alphabet := range []int{1, 2, 256} {
			_, frame := lz4Frame(t, random, size, alphabet)
			frames = append(frames, slices.Concat(frame, frame), slices.Concat(frame, end), frame[:len(frame)-len(end)],
				slices.Concat(commonLZ4Header, emptyBlock, frame[len(commonLZ4Header):]))
			for range 100 {
				flipped := slices.Clone(frame)
				flipped[random.IntN(len(frame))] ^= 1 << random.IntN(8)
				frames = append(frames, flipped, frame[:random.IntN(len(frame))])
			}
		}
	}
	for i, frame := range frames {
		want, refusal := io.ReadAll(lz4.NewReader(bytes.NewReader(frame)))
		got, err := Decompress(nil, LZ4, frame, math.MaxInt)
		if refusal != nil {
			require.ErrorIs(t, err, ErrCorrupt, "frame %d", i)
			continue
		}
		require.NoError(t, err, "frame %d", i)
		require.Equal(t, string(want), string(got), "frame %d", i)
	}
}

func TestCommonLZ4FramesAreThoseOfTheStreamWriter(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	for _, size := range []int{0, 1, 12, 1000, commonLZ4Block - 1, commonLZ4Block, commonLZ4Block + 1, 5 * commonLZ4Block} {
		for _, alphabet := range []int{1, 4, 10, 64, 256} {
			plain, frame := lz4Frame(t, random, size, alphabet)
			streamed, err := appendEncoded(nil, LZ4, DefaultLevel, plain)
			require.NoError(t, err)
			require.True(t, bytes.Equal(streamed, frame), "%d bytes of %d letters", size, alphabet)
		}
	}
}

// The library accepts a block that ends after any run of literals, so only the check of the records notices some cuts.
func TestABatchWithACutLZ4BlockIsRefused(t *testing.T) {
	builder := NewBuilder(Options{Codec: LZ4})
	for size := range 100 {
		builder.Add(1000, []byte("key"), randomText(digits, size))
	}
	whole, err := builder.Finish()
	require.NoError(t, err)
	header, err := ParseHeader(whole)
	require.NoError(t, err)
	atSize := HeaderSize + len(commonLZ4Header)
	block, end := whole[atSize+4:len(whole)-4], whole[len(whole)-4:]
	for size := range len(block) + 1 {
		length := binary.LittleEndian.AppendUint32(nil, uint32(size))
		_, err := Validate(seal(slices.Concat(whole[:atSize], length, block[:size], end), header), options())
		if size == len(block) {
			require.NoError(t, err)
		} else {
			require.ErrorIs(t, err, kerr.InvalidRecord, "%d of %d bytes", size, len(block))
		}
	}
}
