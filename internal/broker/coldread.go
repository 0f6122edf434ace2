package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/reader"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// A cold read is one that tiered storage serves. It never waits: while the records are on their way, it fails with an error
// for which reader.NotYet holds, and their arrival wakes the replica's readers like any other change.

// newColdReader returns the reader of the tier, or nil without a store. Its cache is in the first log directory that works,
// unless another place is configured.
func (b *Broker) newColdReader() *reader.Reader {
	if b.o.TierStore == nil {
		return nil
	}
	dir := b.o.Dirs[max(0, slices.IndexFunc(b.o.Dirs, func(d *logdir.Dir) bool { return d.Err() == nil }))]
	fsys, path := dir.FS(), filepath.Join(dir.Path(), logdir.TierCacheFolder)
	if own := b.o.Config.Tier.CacheDir; own != "" { // The reader empties its directory, so it gets one of its own.
		fsys, path = b.o.CacheFS, filepath.Join(own, fmt.Sprint("kbroker-cache-", b.o.NodeID))
	}
	return reader.New(reader.Options{
		NodeID: b.o.NodeID, Store: b.o.TierStore, FS: fsys, Dir: path, KeepFree: b.keptFromCache, Live: b.objectIsLive,
		Logger: b.log.Named("tier"), Background: b.background, Scheduler: b.o.Scheduler,
		Limits: func() reader.Limits {
			t := &b.Config().Tier
			return reader.Limits{CacheBytes: t.CacheBytes, FooterBytes: t.IndexCacheBytes, Downloads: int(t.Downloads),
				BytesPerSecond: t.FetchBytesPerSecond}
		},
	})
}

// keptFromCache returns the space that the cache leaves free. It may share its volume with any log directory, and it must
// have given way before one of them is full.
func (b *Broker) keptFromCache() (kept int64) {
	for _, d := range b.o.Dirs {
		kept = max(kept, 2*d.Reserve())
	}
	return kept
}

// ColdReadProblems describes what keeps readers of tiered storage waiting, for kbroker health.
func (b *Broker) ColdReadProblems() []model.Problem {
	if b.cold == nil {
		return nil
	}
	return b.cold.Problems()
}

// coldSource implements reader.Source.
type coldSource struct {
	r *replica
	t *tier.Partition
}

func (s coldSource) String() string { return s.r.tp.String() }

// minManifestLife keeps a grace of 0 from making every manifest too old.
const minManifestLife = time.Second

// Manifest hides an old manifest of a compacted topic. The cache could still have its objects, with values whose
// tombstones are gone by now.
func (s coldSource) Manifest() *manifest.Manifest {
	if s.r.log().Config().CleanupCompact && time.Since(s.t.Confirmed()) > max(s.r.b.Config().Tier.Grace/2, minManifestLife) {
		return nil
	}
	return s.t.Current()
}

func (s coldSource) Reload(ctx context.Context) error {
	var seen int64
	if m := s.t.Current(); m != nil {
		seen = m.Generation
	}
	_, err := s.t.Reload(ctx, seen)
	return err
}

func (s coldSource) ReportDamage(id manifest.ID, cause error) { s.t.ReportDamage(id, cause) }
func (s coldSource) Wake()                                    { s.r.wakeReaders(anything) }

// coldSource returns the replica's tier. ok is false if it has none, or if the broker has no store.
func (r *replica) coldSource() (s coldSource, ok bool) {
	t := r.tier.Load()
	return coldSource{r, t}, t != nil && r.b.cold != nil
}

// readCold reads the tier. after is positive if there is no batch up to that offset.
func (r *replica) readCold(src coldSource, req *partition.ReadRequest) (res partition.ReadResult, after int64, err error) {
	res = r.emptyRead()
	below, copied := res.End(req.UpTo), r.b.newest.Load().TierStore().Access != metadata.TierOwned || src.t.InConflict()
	if copied { // the original may have uploaded other records than the disk has
		below = min(below, r.diskFrom())
	}
	got, err := r.b.cold.Read(src, reader.Request{Offset: req.Offset, Below: below, LocalFrom: r.diskFrom(),
		MaxBytes: req.MaxBytes, MinOneBatch: req.MinOneBatch, WithAborted: req.WithAborted})
	if copied && err == nil && (got.Next > below || got.Next == 0 && got.Records == nil && req.MinOneBatch && req.Offset < below) {
		got.Next = below
	}
	res.Records, res.Aborted = got.Records, got.Aborted
	res.MayBeginEmpty, res.MayHaveEmpty = got.MayBeginEmpty, got.MayHaveEmpty
	return res, got.Next, err
}

// emptyRead returns a result with the log's offsets and no records.
func (r *replica) emptyRead() partition.ReadResult {
	o := r.log().Offsets()
	return partition.ReadResult{LogStartOffset: o.LogStart, LastStableOffset: o.LastStable, HighWatermark: o.HighWatermark, LogEndOffset: o.LogEnd}
}

// tierMissing is the error for offsets that are in a tier which the replica is not connected to.
func (r *replica) tierMissing() error {
	return fmt.Errorf("%s has its first records in tiered storage, which this broker has not opened: %w", r.tp, reader.ErrUnavailable)
}

// awaitTier handles a partition of a fetch whose records the tier has not delivered. As in Kafka, the request then waits for
// remote.fetch.max.wait.ms even if it has asked for less, or a client that never waits would spin.
func (op *fetchOp) awaitTier(res *FetchedPartition) {
	if errors.Is(res.Err, reader.ErrUnavailable) {
		res.tierErr, op.tierFailed = res.Err, true
	}
	res.Err = nil
	if op.req.NoTierWait {
		return
	}
	op.req.MinBytes = max(op.req.MinBytes, 1)
	if wait := op.b.Config().Tier.FetchMaxWait; op.req.MaxWait < wait {
		op.req.MaxWait, op.req.MinBytes = wait, 1
	}
}

// reportTierErrors puts the failures of the tier into an answer that has no records. Beside records they stay hidden, because
// clients pause and refresh their metadata after such an error, which would slow down the partitions that work.
func (op *fetchOp) reportTierErrors() {
	for i := range op.results {
		if res := &op.results[i]; op.bytes == 0 && res.tierErr != nil {
			res.Err = res.tierErr
		}
	}
}

// awaitRead is readForConsumer, but waits for the store.
func (r *replica) awaitRead(ctx context.Context, req partition.ReadRequest) (partition.ReadResult, error) {
	return repeatPending(ctx, r, func() (partition.ReadResult, error) { return consumerView{r}.ReadStored(req) })
}

// repeatPending repeats a read whenever the replica has news, until it is no longer pending.
func repeatPending(ctx context.Context, r *replica, read func() (partition.ReadResult, error)) (partition.ReadResult, error) {
	arrived := loop.NewHint()
	defer r.observe(arrived.Wake)()
	res, err := read()
	for errors.Is(err, reader.ErrPending) && r.b.loops.Sleep(ctx, loop.Forever, arrived) {
		res, err = read()
	}
	return res, err
}

// readColdBatches is CoordinatorLog.Read for an offset that is only in the tier. It waits for the store.
func (r *replica) readColdBatches(ctx context.Context, from int64, maxBytes int) (batches []byte, next int64, err error) {
	res, err := r.awaitRead(ctx, partition.ReadRequest{Offset: from, MaxBytes: maxBytes, MinOneBatch: true, UpTo: partition.LogEnd})
	if err != nil {
		return nil, from, fmt.Errorf("load %s: %w", r.tp, cmp.Or(ctx.Err(), err))
	}
	defer res.Release()
	content, err := res.Records.ReadAll()
	whole, next := 0, from
	for batch, cut := range record.Split(content) {
		if cut != nil || err != nil { // The last batch may be partial.
			break
		}
		whole, next, err = whole+len(batch), batch.NextOffset(), batch.VerifyCRC()
	}
	if err == nil && whole == 0 && len(content) > 0 {
		err = record.ErrCorrupt
	}
	if err != nil {
		return nil, from, fmt.Errorf("load %s at %d: %w", r.tp, from, err)
	}
	return content[:whole], next, nil
}

// replacesDamage reports whether the tier can serve a read of the disk that has failed. Only a leader knows that both have one history.
func (s coldSource) replacesDamage(offset int64, err error) bool {
	if !errors.As(err, new(*partition.DamageError)) || s.t.InConflict() || s.r.b.newest.Load().TierStore().Access != metadata.TierOwned {
		return false
	}
	m := s.t.Writable()
	return m != nil && m.LogStart <= offset && offset < m.End
}
