package partition

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// BenchmarkReadCommitted reads the start of a log with a thousand segments and no aborted transaction, like a consumer that is far
// behind. Any later segment could list a transaction to skip.
func BenchmarkReadCommitted(b *testing.B) {
	cfg, err := config.Default().Topic(nil)
	require.NoError(b, err)
	bl := record.NewBuilder(record.Options{})
	bl.Add(1_700_000_000_000, nil, []byte("value"))
	batch, err := bl.Finish()
	require.NoError(b, err)
	cfg.SegmentBytes = int32(len(batch))
	p, err := Open(context.Background(), Options{FS: vfs.OS{}, Dir: b.TempDir(), TP: model.TopicPartition{Topic: "t"}, Config: cfg,
		Files: segment.NewCache(100), CleanShutdown: true})
	require.NoError(b, err)
	defer p.Close()
	for range 1000 {
		batch.SetBaseOffset(0)
		_, err := p.AppendAsLeader(batch, 0, AppendOptions{ProduceVersion: 9, OnlyReplica: true})
		require.NoError(b, err)
	}
	for b.Loop() {
		res, err := p.Read(ReadRequest{MaxBytes: 1 << 20, UpTo: LastStable, WithAborted: true})
		if err != nil || res.Len() == 0 {
			b.Fatal(res, err)
		}
		res.Release()
	}
}
