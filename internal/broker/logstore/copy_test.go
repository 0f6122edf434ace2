package logstore

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// A log is truncated and rewritten repeatedly while it is copied. The copy must not append after truncated records, and the move must
// not fail.
func TestCopyFollowsTruncations(t *testing.T) {
	mem := memfs.New()
	open := func(dir string) *partition.Partition {
		require.NoError(t, mem.MkdirAll(dir, 0o755))
		cfg, err := config.Default().Topic(nil)
		require.NoError(t, err)
		p, err := partition.Open(t.Context(), partition.Options{FS: mem, Dir: dir, TP: model.TopicPartition{Topic: "t"}, Config: cfg,
			Files: segment.NewCache(8), CleanShutdown: true, ProducerIDExpiration: time.Hour})
		require.NoError(t, err)
		t.Cleanup(func() { _ = p.Close() })
		return p
	}
	from, to := open("from"), open("to")
	var writer sync.WaitGroup
	var done atomic.Bool
	writer.Go(func() {
		defer done.Store(true)
		r := rand.New(rand.NewPCG(1, 2))
		for epoch := range int32(1000) {
			if err := from.Truncate(r.Int64N(from.LogEndOffset() + 1)); err != nil {
				t.Error(err)
			}
			for range 1 + r.IntN(8) {
				if _, err := from.AppendAsLeader(batchOf(t, fmt.Sprint(epoch)), epoch, partition.AppendOptions{ProduceVersion: 9}); err != nil {
					t.Error(err)
				}
			}
		}
	})
	defer writer.Wait()
	m := &dirMove{}
	m.future.Store(to)
	for n := 1; n > 0 || !done.Load(); {
		var err error
		n, err = m.copyChunk(from)
		require.NoError(t, err)
	}
	writer.Wait()
	for n := 1; n > 0; {
		var err error
		n, err = m.copyChunk(from)
		require.NoError(t, err)
	}
	require.Equal(t, content(t, from), content(t, to))
}

// content returns the batches of a log.
func content(t *testing.T, p *partition.Partition) (all []string) {
	for _, s := range p.Segments() {
		_, err := s.Scan(0, nil, func(b record.Batch, _ int64) error {
			all = append(all, fmt.Sprint(b.BaseOffset(), b.LeaderEpoch(), b.CRC()))
			return nil
		})
		require.NoError(t, err)
	}
	return all
}
