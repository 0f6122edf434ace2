package broker

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/compute/computetest"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

func TestOnlyRequestsWithMuchWorkForACodecWaitForATurn(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.createTopic("kept", []int32{1})
		c.createTopic("converted", []int32{1}, "compression.type", "lz4")
		for _, tc := range []struct {
			topic          string
			codec          record.Codec
			batches, bytes int
			wait           time.Duration
		}{
			{"kept", record.None, 1, CodecBytesPerTurn, 0},
			{"kept", record.LZ4, 1, CodecBytesPerTurn / 2, 0},
			{"kept", record.LZ4, 2, CodecBytesPerTurn / 2, time.Second},
			{"converted", record.None, 1, CodecBytesPerTurn, time.Second},
		} {
			value := make([]byte, tc.bytes)
			rand.NewChaCha8([32]byte{}).Read(value)
			b := record.NewBuilder(record.Options{Codec: tc.codec})
			b.Add(time.Now().UnixMilli(), nil, value)
			batch, err := b.Finish()
			require.NoError(t, err)
			req := ProduceRequest{Acks: 1, Version: 9, Turn: computetest.DelayedTurn(t.Context(), time.Second)}
			for range tc.batches {
				req.Partitions = append(req.Partitions, ProducePartition{Topic: TopicRef{Name: tc.topic}, Records: slices.Clone(batch)})
			}
			c.nodes[1].b.Produce(t.Context(), req, func(results []ProduceResult) { require.NoError(t, results[0].Err) })
			require.Equal(t, tc.wait, req.Turn.Waited(), "%+v", tc)
			require.False(t, req.Turn.Taken())
		}
	})
}

type releaseFunc func()

func (f releaseFunc) Release() { f() }

func TestTurnEndsBeforeTheBatchIsWritten(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.createTopic("t", []int32{1})
		r := c.nodes[1].replica("t")
		var ends []int64
		turn := releaseFunc(func() { ends = append(ends, r.Log().LogEndOffset()) })
		_, err := r.appendFromClient(batchOf(t, "a"), 1, partition.AppendOptions{Origin: partition.Client, CPU: turn}, nil)
		require.NoError(t, err)
		require.Equal(t, []int64{0}, ends)
	})
}
