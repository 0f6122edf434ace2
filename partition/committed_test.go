package partition

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// Producers commit and abort transactions that overlap, while the log rolls, is flushed and loses its beginning. Readers of
// committed data begin anywhere and never see a record of an aborted transaction. Run with the race detector.
func TestReadersOfCommittedDataSeeNothingElse(t *testing.T) {
	b := newBench(t, func(c *config.Topic) {
		c.SegmentBytes, c.IndexIntervalBytes, c.FileDeleteDelay = 700, 150, 0
		c.RetentionBytes, c.Retention = 8000, -1
	})
	b.part.log.folder.Cache = segment.NewCache(3)
	stop := make(chan struct{})
	var readers sync.WaitGroup
	for seed := range uint64(3) {
		readers.Go(func() {
			r := rand.New(rand.NewPCG(seed, 1))
			for {
				select {
				case <-stop:
					return
				default:
					consumeCommitted(t, b.part, r)
				}
			}
		})
	}
	r := rand.New(rand.NewPCG(9, 9))
	var seq [6]int32
	var open [6]string // the fate of a producer's open transaction
	for i := range 3000 {
		p := r.IntN(len(seq))
		if open[p] != "" && r.IntN(3) == 0 {
			b.end(int64(p+1), 0, open[p] == "committed")
			open[p] = ""
			continue
		}
		if open[p] == "" {
			open[p] = []string{"committed", "aborted"}[r.IntN(2)]
		}
		b.transactional(int64(p+1), 0, seq[p], open[p])
		seq[p]++
		switch i % 50 {
		case 10:
			require.NoError(t, b.part.Flush())
		case 30:
			_, err := b.part.Retain(time.Now())
			require.NoError(t, err)
			b.part.Upkeep(time.Now())
		}
	}
	close(stop)
	readers.Wait()
	require.NoError(t, b.part.Err())
}

// consumeCommitted reads a few times from somewhere on, as a consumer does.
func consumeCommitted(t *testing.T, p *Partition, r *rand.Rand) {
	o := p.Offsets()
	from := o.LogStart + r.Int64N(max(1, o.LastStable-o.LogStart))
	for range 4 {
		res, err := p.Read(ReadRequest{Offset: from, MaxBytes: 100 + r.IntN(900), MinOneBatch: true, UpTo: LastStable, WithAborted: true})
		if err != nil {
			if !errors.Is(err, kerr.OffsetOutOfRange) {
				t.Error(err)
			}
			return
		}
		data, err := res.Records.ReadAll()
		if err != nil {
			t.Error(err)
		}
		aborted := res.Aborted
		res.Release()
		slices.SortFunc(aborted, func(a, b AbortedTxn) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
		skip := map[int64]bool{}
		for len(data) > record.HeaderSize {
			b, err := record.ParseBatch(data)
			if err != nil {
				break // the last one is cut
			}
			for ; len(aborted) > 0 && aborted[0].FirstOffset <= b.LastOffset(); aborted = aborted[1:] {
				skip[aborted[0].ProducerID] = true
			}
			if b.IsControl() {
				if commit, _, _, err := record.ParseEndTxnMarker(b); err != nil || !commit {
					delete(skip, b.ProducerID())
				}
			} else if fate := fateOf(t, b); b.LastOffset() >= from && skip[b.ProducerID()] != (fate == "aborted") {
				t.Errorf("a record of a transaction that is %s at %d, read from %d: skipped %t", fate, b.BaseOffset(), from, skip[b.ProducerID()])
			}
			from, data = max(from, b.NextOffset()), data[len(b):]
		}
	}
}

func fateOf(t *testing.T, b record.Batch) (fate string) {
	d := record.NewDecoder(1 << 10)
	defer d.Release()
	for r, err := range b.Records(d) {
		if err != nil {
			t.Error(err)
		}
		fate = string(r.Value)
	}
	return fate
}
