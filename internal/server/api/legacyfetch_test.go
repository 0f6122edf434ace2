package api

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/server/legacy"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/script"
)

// logData serves every partition from one real log. A request that finds nothing waits for its whole time.
type logData struct {
	fakeData
	t   *testing.T
	log *partition.Partition
}

func withLogData(t *testing.T, test func(t *testing.T, d logData), settings ...string) {
	synctest.Test(t, func(t *testing.T) {
		fs := memfs.New()
		require.NoError(t, fs.MkdirAll("/a-0", 0o755))
		log, err := partition.Open(t.Context(), partition.Options{FS: fs, Dir: "/a-0", Files: segment.NewCache(8),
			Config: &config.Topic{SegmentBytes: 1 << 30, IndexIntervalBytes: 4096}})
		require.NoError(t, err)
		d := logData{fakeData{newWorld(t, settings...)}, t, log}
		d.w.Data = d
		test(t, d)
		require.NoError(t, log.Close())
		require.Empty(t, fs.OpenFiles())
		require.Zero(t, d.w.legacy.Unsent.Load())
	})
}

func (d logData) Fetch(_ context.Context, r broker.FetchRequest, done func([]broker.FetchedPartition)) {
	out, bytes := make([]broker.FetchedPartition, len(r.Partitions)), 0
	for i, p := range r.Partitions {
		out[i].Read, out[i].Err = d.log.Read(partition.ReadRequest{Offset: p.Offset, MaxBytes: int(p.MaxBytes), MinOneBatch: bytes == 0 || r.OneBatchEach, UpTo: partition.LogEnd})
		bytes += out[i].Read.Len()
	}
	if bytes == 0 {
		time.Sleep(r.MaxWait)
	}
	done(out)
}

// append writes one batch with values of these sizes.
func (d logData) append(sizes ...int) {
	b := record.NewBuilder(record.Options{})
	for _, size := range sizes {
		b.Add(1, nil, make([]byte, size))
	}
	batch, err := b.Finish()
	require.NoError(d.t, err)
	_, err = d.log.AppendAsLeader(batch, 0, partition.AppendOptions{Origin: partition.Coordinator})
	require.NoError(d.t, err)
}

// legacyRead is the result of a request that may wait for a second. offsets has those of the whole messages, by partition.
type legacyRead struct {
	offsets [][]int64
	err     error
	waited  time.Duration
}

// read sends Fetch 2 with one partition for each offset.
func (d logData) read(maxBytes int32, from ...int64) (got legacyRead) {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxWaitMillis, req.Topics = 2, 1000, []kmsg.FetchRequestTopic{{Topic: "a"}}
	for i, offset := range from {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.FetchRequestTopicPartition{Partition: int32(i), FetchOffset: offset, PartitionMaxBytes: maxBytes})
	}
	began := time.Now()
	got.offsets = make([][]int64, len(from))
	d.w.Serve(d.t.Context(), d.w.Table().Find(1), &Request{Peer: &Peer{}, Version: req.Version, Body: req}, func(r Reply) {
		defer r.Fetch.Release()
		require.GreaterOrEqual(d.t, d.w.legacy.Unsent.Load(), int64(r.Fetch.RecordBytes()))
		for i, p := range r.Fetch.Response.Topics[0].Partitions {
			got.err = kerr.ErrorForCode(p.ErrorCode)
			for _, m := range script.ReadMessages(p.RecordBatches) {
				require.False(d.t, m.Torn || m.BadSum)
				got.offsets[i] = append(got.offsets[i], m.Offset)
			}
		}
	})
	got.waited = time.Since(began)
	return got
}

func TestLegacyFetchReadsPastMarkers(t *testing.T) {
	withLogData(t, func(t *testing.T, d logData) {
		d.append(1)
		for range 5 {
			_, err := d.log.AppendMarker(model.Marker{ProducerID: 1}, 0)
			require.NoError(t, err)
			_, err = d.log.Roll()
			require.NoError(t, err)
		}
		require.Equal(t, legacyRead{offsets: [][]int64{nil}, waited: time.Second}, d.read(100, 1), "markers alone do not end a long poll")
		d.append(1, 1, 1)
		require.Equal(t, legacyRead{offsets: [][]int64{{0}, {6, 7}, {8}}}, d.read(70, 0, 1, 8), "also beside a busy partition")
	})
}

func TestLegacyFetchStarvesNoPartition(t *testing.T) {
	withLogData(t, func(t *testing.T, d logData) {
		d.append(700)
		var served [2]int
		for range 60 {
			for i, offsets := range d.read(1000, 0, 0).offsets {
				served[i] += len(offsets)
			}
		}
		require.Equal(t, 60, served[0]+served[1], "a response has room for one")
		require.NotContains(t, served, 0)
	}, "fetch.max.bytes=1024")
}

func TestLegacyFetchWithinMemoryLimits(t *testing.T) {
	withLogData(t, func(t *testing.T, d logData) {
		d.append(40_000, 40_000, 100_000, 300_000)
		require.Equal(t, legacyRead{offsets: [][]int64{{0, 1, 2}}}, d.read(1<<20, 0))
		require.Equal(t, legacyRead{offsets: [][]int64{nil}, err: kerr.MessageTooLarge}, d.read(1<<20, 3))
		d.w.legacy.Unsent.Add(2 * legacy.MaxUnsentBytes)
		defer d.w.legacy.Unsent.Add(-2 * legacy.MaxUnsentBytes)
		require.Equal(t, legacyRead{offsets: [][]int64{{0}}}, d.read(1<<20, 0))
		require.Equal(t, legacyRead{offsets: [][]int64{nil}, waited: time.Second}, d.read(1<<20, 2))
	}, "fetch.max.bytes=200000")
}
