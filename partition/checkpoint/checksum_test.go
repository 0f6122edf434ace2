package checkpoint

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
)

func TestNoFlippedBitChangesAnOffset(t *testing.T) {
	const path = "/checkpoint"
	fsys, want := memfs.New(), Offsets{}
	want.Set(model.TopicPartition{Topic: "orders"}, 11)
	want.Set(model.TopicPartition{Topic: "orders", Partition: 4}, 1702)
	want.Set(model.TopicPartition{Topic: "payments", Partition: 1}, 7)
	require.NoError(t, WriteChecked(fsys, path, want))
	text, err := vfs.ReadFile(fsys, path)
	require.NoError(t, err)
	require.Regexp(t, `^0\n4\n#crc32c 0 \d+\norders 0 11\norders 4 1702\npayments 1 7\n$`, string(text))
	got, _, err := ReadChecked(fsys, path)
	require.NoError(t, err)
	require.Equal(t, want, got)
	for bit := range 8 * len(text) {
		flipped := bytes.Clone(text)
		flipped[bit/8] ^= 1 << (bit % 8)
		require.NoError(t, vfs.WriteFile(fsys, path, flipped))
		got, _, err := ReadChecked(fsys, path)
		if err != nil {
			require.ErrorIs(t, err, ErrDamaged)
			continue
		}
		for tp, offset := range want.All() {
			found, _ := got.Get(tp)
			require.Equal(t, offset, found, "%q", flipped)
		}
	}
}
