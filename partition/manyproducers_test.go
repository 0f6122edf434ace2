package partition

import (
	"bytes"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/protocol/record"
)

// leakProducers appends one batch for each of n new producers. The batches are large enough to make a point due.
func (b *bench) leakProducers(n int) {
	value := make([]byte, producerBytes)
	for range n {
		builder := record.NewBuilder(record.Options{Idempotent: true, ProducerID: b.part.LogEndOffset()})
		builder.Add(firstTime, nil, value)
		batch, _ := builder.Finish()
		_, err := b.part.AppendAsLeader(batch, 0, AppendOptions{ProduceVersion: 9})
		require.NoError(b, err)
	}
	b.commitAll()
}

func TestSavingAPointDoesNotCopyTheProducers(t *testing.T) {
	const producers = 20_000
	b := prepareBench(t)
	o := b.options(true)
	o.FS, o.Dir = vfs.OS{}, t.TempDir() // A file in memory would count as a copy.
	var err error
	b.part, err = Open(t.Context(), o)
	require.NoError(t, err)
	defer func() { require.NoError(t, b.part.Close()) }()
	b.leakProducers(producers)

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	require.NoError(t, b.advance())
	runtime.ReadMemStats(&after)
	require.Less(t, (after.TotalAlloc-before.TotalAlloc)/producers, uint64(40), "bytes for each producer")

	var saved producer.State
	require.NoError(t, saved.LoadWindows(readPoint(o.FS, o.Dir).Producers))
	require.Equal(t, producers, saved.Len())
}

func TestAPointWrittenInPiecesIsOneCheckedLineOfJSON(t *testing.T) {
	for _, producers := range []int64{0, 1, 2, 3, 5000} {
		var state producer.State
		for id := range producers {
			state.Append(&producer.Batch{ProducerID: id, BaseOffset: id, LastOffset: id})
		}
		pt := point{Version: pointVersion, frozen: state.Freeze()}
		var file, windows bytes.Buffer
		require.NoError(t, pt.writeTo(&file))
		_, err := pt.frozen.WriteTo(&windows)
		require.NoError(t, err)
		require.Len(t, state.AppendWindows(nil), windows.Len())
		pt.Producers = windows.Bytes()
		require.Equal(t, string(encodeChecked(&pt)), file.String())
	}
}

func TestEveryKindOfAppendReportsItsNewProducers(t *testing.T) {
	counting := func(count *int) *bench {
		b := prepareBench(t)
		o := b.options(true)
		o.ProducersAdded = func(n int) { *count += n }
		var err error
		b.part, err = Open(t.Context(), o)
		require.NoError(t, err)
		t.Cleanup(func() { _ = b.part.Close() })
		return b
	}
	var led, copied int
	leader, follower := counting(&led), counting(&copied)
	leader.leakProducers(3)
	leader.transactional(100, 0, 0, "a")
	leader.end(100, 0, true)
	leader.end(101, 0, false) // This producer has written nothing.
	require.Equal(t, 5, led)
	_, err := follower.part.AppendAsFollower(leader.whole(), 0)
	require.NoError(t, err)
	require.Equal(t, 5, copied)
}
