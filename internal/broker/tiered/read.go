package tiered

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/reader"
	"github.com/kbroker/kbroker/partition"
)

// Source is an open tier from which records can be read. It implements reader.Source.
type Source struct {
	r *Replica
	t *tier.Partition
}

// Source returns the replica's tier. ok is false if it has none, or if the broker has no store.
func (r *Replica) Source() (_ Source, ok bool) {
	t := r.Partition()
	return Source{r, t}, t != nil && r.s.Reader != nil
}

// Missing returns the error for offsets that are in a tier which the replica is not connected to.
func (r *Replica) Missing() error {
	return fmt.Errorf("%s has its first records in tiered storage, which this broker has not opened: %w", r.core.Name, reader.ErrUnavailable)
}

func (s Source) String() string { return s.r.core.Name.String() }

// minManifestLife keeps a grace of 0 from making every manifest too old.
const minManifestLife = time.Second

// Manifest hides an old manifest of a compacted topic. The cache could still have its objects, with values whose
// tombstones are gone by now.
func (s Source) Manifest() *manifest.Manifest {
	if s.r.core.Log().Config().CleanupCompact && time.Since(s.t.Confirmed()) > max(s.r.s.config().Grace/2, minManifestLife) {
		return nil
	}
	return s.t.Current()
}

// Reload implements reader.Source.
func (s Source) Reload(ctx context.Context) error {
	var seen int64
	if m := s.t.Current(); m != nil {
		seen = m.Generation
	}
	_, err := s.t.Reload(ctx, seen)
	return err
}

// ReportDamage implements reader.Source.
func (s Source) ReportDamage(id manifest.ID, cause error) { s.t.ReportDamage(id, cause) }

// Wake implements reader.Source.
func (s Source) Wake() { s.r.core.WakeReaders() }

// isCopy reports whether another cluster may have uploaded other records than the disk has.
func (s Source) isCopy() bool {
	return s.r.s.o.Newest().TierStore().Access != metadata.TierOwned || s.t.InConflict()
}

// Read adds records of the tier to a result that has the log's offsets. after is positive if there is no batch up to that offset.
func (s Source) Read(req *partition.ReadRequest, res *partition.ReadResult) (after int64, err error) {
	below, copied := res.End(req.UpTo), s.isCopy()
	if copied {
		below = min(below, s.r.DiskFrom())
	}
	got, err := s.r.s.Reader.Read(s, reader.Request{Offset: req.Offset, Below: below, LocalFrom: s.r.DiskFrom(),
		MaxBytes: req.MaxBytes, MinOneBatch: req.MinOneBatch, WithAborted: req.WithAborted})
	foundNothing := got.Next == 0 && got.Records == nil && req.MinOneBatch && req.Offset < below
	if copied && err == nil && (got.Next > below || foundNothing) {
		got.Next = below
	}
	res.Records, res.Aborted = got.Records, got.Aborted
	res.MayBeginEmpty, res.MayHaveEmpty = got.MayBeginEmpty, got.MayHaveEmpty
	return got.Next, err
}

// ReplacesDamage reports whether the tier can serve a read of the disk that has failed. Only a leader knows that both have one history.
func (s Source) ReplacesDamage(offset int64, err error) bool {
	if !errors.As(err, new(*partition.DamageError)) || s.isCopy() {
		return false
	}
	m := s.t.Writable()
	return m != nil && m.LogStart <= offset && offset < m.End
}
