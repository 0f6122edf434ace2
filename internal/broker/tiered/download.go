package tiered

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/throttle"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/internal/metadata"
)

// While a topic is leaving the tier, each replica downloads what its disk lacks and then tells the controller, which turns the tier
// off. docs/internals/tier-leaving.md has the rules. The schema registry's topic uses the same download, and stays in the tier.

const (
	downloadWorkers = 4
	// The pause between two checks of a replica, or two attempts to download, doubles within these bounds.
	minLeavePause = 250 * time.Millisecond
	maxLeavePause = 30 * time.Second
)

var errStaysInTier = errors.New("the topic is no longer leaving the tier")

// downloadQueues hold the replicas of such topics. The checks have their own worker, because a transfer can take hours.
type downloadQueues struct {
	checks, transfers *loop.WorkQueue[*Replica]
	stream            throttle.Stream
}

func (s *downloadQueues) init(loops *loop.Group) {
	s.checks = loop.NewWorkQueue(loops, loop.WorkOptions[*Replica]{
		Name: "topics that leave the tier", Run: s.check, FirstRetry: minLeavePause, LongestRetry: maxLeavePause,
	})
	s.transfers = loop.NewWorkQueue(loops, loop.WorkOptions[*Replica]{
		Name: "tier downloads", Run: s.transfer, Workers: func() int { return downloadWorkers },
	})
}

// download brings the tier of one replica back to its disk, and knows what the controller has been told of that. It implements
// tier.Downloader.
type download struct {
	r *Replica
	// wholeIn is one more than the partition epoch in which the disk was last found to need no tier, so that 0 means never.
	wholeIn atomic.Int32
}

func (d *download) leavesTier() bool {
	return d.r.Partition() != nil && !d.r.core.Is(replica.Retired) && d.r.core.Log().Config().Tier.Leaving()
}

// keepsWholeLog reports whether the tier is only the backup of this log. Brokers read all of _schemas when they start, and must be able
// to do so while the bucket is down.
func (d *download) keepsWholeLog() bool {
	if d.r.core.Name.Topic != model.SchemasTopic || d.r.Partition() == nil || d.r.core.Is(replica.Retired) {
		return false
	}
	cfg := &d.r.core.Log().Config().Tier
	return cfg.LocalRetention < 0 && cfg.LocalRetentionBytes < 0 && !d.r.s.o.Applied().TierStore().ReadOnly()
}

func (d *download) wanted() bool {
	return d.leavesTier() || (d.keepsWholeLog() && d.r.core.Log().LocalStart() > d.r.core.Log().LogStartOffset())
}

// CheckDownload must follow a change of the replica's settings or of its partition's state.
func (r *Replica) CheckDownload() {
	if r.download.wanted() {
		r.s.downloads.checks.Add(r)
	}
}

// check starts a download, or reports that the disk durably has the whole log.
func (s *downloadQueues) check(_ context.Context, r *Replica) {
	state, t := r.core.State(), r.Partition() // the state comes first, because an image changes it after the settings
	if t == nil || !r.download.wanted() {
		return
	}
	defer s.checks.Retry(r)
	whole := false
	err := r.core.Stored.Do(r.s.ctx, logstore.Tier, func(context.Context) error {
		from, to, err := r.core.Log().MissingFromDisk()
		if err != nil || from < to {
			s.transfers.Add(r)
			return err
		}
		status, leaving := t.DownloadStatus()
		_, inDoubt := r.core.Stored.ConfirmedLogStart()
		current := r.core.SyncedEpoch() == state.LeaderEpoch && status.Leader == (state.Leader == r.s.o.NodeID)
		if whole = leaving && status.Obstacle == nil && !inDoubt && current; !whole {
			return nil
		}
		return r.core.Log().Flush()
	})
	r.core.Stored.HandleError(err)
	if whole && err == nil {
		r.download.wholeIn.Store(state.PartitionEpoch + 1)
	}
	if r.ReportedWhole(state) {
		r.host.Report()
	}
}

// ReportedWhole reports whether the controller may count on this disk to have the whole log.
func (r *Replica) ReportedWhole(p *metadata.Partition) bool {
	return r.download.leavesTier() &&
		(r.download.wholeIn.Load() == p.PartitionEpoch+1 || slices.Contains(p.Integrity.Value().Downloaded, p.Replica(r.s.o.NodeID)))
}

// AddToReport completes a report for the controller. It takes no lock of the log.
func (r *Replica) AddToReport(report *metadata.LogReport, p *metadata.Partition) {
	if !r.ReportedWhole(p) {
		return
	}
	report.PartitionEpoch, report.Download = p.PartitionEpoch, metadata.DownloadWithdrawn
	if log := r.core.Log(); len(log.Damage()) == 0 && log.LocalStart() <= log.LogStartOffset() {
		report.Download = metadata.DownloadComplete
	}
}

func (s *downloadQueues) transfer(ctx context.Context, r *Replica) {
	t := r.Partition()
	if t == nil || !r.download.wanted() {
		return
	}
	err := r.core.Stored.Try(ctx, logstore.Download, func() { s.transfers.Add(r) }, func(ctx context.Context) error {
		return t.Download(ctx, &r.download)
	})
	r.core.Stored.HandleError(r.core.Log().Err())
	r.core.Announce(replica.Segments)
	switch {
	case err == nil:
		s.checks.Add(r)
	case ctx.Err() == nil && r.download.wanted() && !errors.Is(err, logstore.ErrBusy) && !errors.Is(err, logstore.ErrCanceled):
		r.s.o.RareLogger.Warn("the tier of a partition cannot be downloaded yet; trying again", zap.Stringer("partition", r.core.Name), zap.Error(err))
	}
}

func (d *download) Pace(ctx context.Context, n int) error {
	s := d.r.s
	if pause := s.o.Background.Pause(&s.downloads.stream, n, time.Now()); pause > 0 {
		s.o.Loops.Sleep(ctx, pause, nil)
	}
	for d.wanted() {
		if pause := s.Reader.Admit(n, time.Now()); pause <= 0 || !s.o.Loops.Sleep(ctx, min(pause, time.Second), nil) {
			return ctx.Err()
		}
	}
	return errStaysInTier
}

// Room leaves as much free as a move does, so that a download never makes a directory full.
func (d *download) Room(n int) error {
	err := d.r.core.Stored.Admit(logdir.Move, n)
	if errors.Is(err, logdir.ErrFull) {
		return fmt.Errorf("%s has no room for the download; free space there, move replicas away, or cancel it", d.r.core.Stored.Dir().Path())
	}
	return err
}

// BeforeCommit has the new segments compacted like a repair's. Their tombstones have no delete horizon yet.
func (d *download) BeforeCommit(from int64) error {
	d.r.host.Compaction().Repairing(from)
	d.r.host.Refilling()
	return d.r.core.Stored.SyncCompactedOffset()
}
