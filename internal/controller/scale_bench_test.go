package controller

import (
	"context"
	"runtime"
	"testing"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
)

// openLarge runs a metadata quorum of one on a real disk until stop.
func openLarge(b *testing.B, dir string) (q *quorum.Quorum, stop func()) {
	b.Helper()
	q, err := quorum.Open(quorum.Options{FS: vfs.OS{}, Dir: dir, NodeID: 1, Voters: []int32{1}})
	if err != nil {
		b.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- q.Run(ctx) }()
	<-q.CaughtUp()
	return q, func() {
		cancel()
		if err := <-ended; err != nil {
			b.Fatal(err)
		}
	}
}

// write puts the image of large into a new metadata log, 1,000 records at a time.
func (w *world) write(b *testing.B, q *quorum.Quorum) {
	b.Helper()
	var batch []metadata.Record
	flush := func() {
		if _, err := q.Propose(b.Context(), batch); err != nil {
			b.Fatal(err)
		}
		batch = nil
	}
	for r := range w.v.img.Records() {
		if batch = append(batch, r); len(batch) == 1000 {
			flush()
		}
	}
	flush()
}

// BenchmarkStartOf100kPartitions is how long a controller needs for its metadata: 100,000 partitions on 30 brokers, from disk.
func BenchmarkStartOf100kPartitions(b *testing.B) {
	dir := b.TempDir() + "/meta"
	w := large(b)
	q, stop := openLarge(b, dir)
	w.write(b, q)
	stop()
	w, q = nil, nil
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	for b.Loop() {
		q, stop = openLarge(b, dir)
		b.StopTimer()
		runtime.GC()
		runtime.ReadMemStats(&after)
		if n := q.Image().PartitionCount(); n != 100_000 {
			b.Fatalf("%d partitions", n)
		}
		stop()
		b.StartTimer()
	}
	b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/(1<<20), "heap-MiB")
}

// BenchmarkLeaderChangeOf10kPartitions moves the leaders of 10,000 partitions of 100,000 in one batch: written, synced, applied and
// shown to a subscriber.
func BenchmarkLeaderChangeOf10kPartitions(b *testing.B) {
	w := large(b)
	q, stop := openLarge(b, b.TempDir()+"/meta")
	defer stop()
	w.write(b, q)
	changed := 0
	q.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		for i := range d.Topics {
			changed += len(d.Topics[i].Partitions)
		}
	})
	for b.Loop() {
		var batch []metadata.Record
		for t := range q.Image().AllTopics() {
			for i, p := range t.Partitions {
				if len(batch) < 10_000 {
					batch = append(batch, &metadata.PartitionChangeRecord{TopicID: t.ID, Index: int32(i), Leader: p.Replicas[int(p.LeaderEpoch+1)%len(p.Replicas)]})
				}
			}
		}
		offset, err := q.Propose(b.Context(), batch)
		if err != nil {
			b.Fatal(err)
		}
		if err := q.WaitPublished(b.Context(), offset); err != nil {
			b.Fatal(err)
		}
	}
	if changed < 10_000 {
		b.Fatalf("%d changes were seen", changed)
	}
}
