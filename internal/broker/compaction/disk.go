package compaction

import (
	"context"
	"math"
	"runtime"
	"time"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/offheap"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/broker/compaction/schedule"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition"
)

const (
	// helperMinBytes is the log size from which a pass gets a helper goroutine.
	helperMinBytes = 16 << 20
	// maxSwapBytes is cleaner.Settings.SwapBytes on a disk with enough room.
	maxSwapBytes = 64 << 20
)

// disk is the target for a replica's own log. It also has the state that only replicas of compacted topics need.
type disk struct {
	r      *Replica
	driver driver

	// Replica.mu guards the following fields.
	inventory inventory
	// lastPassMs is coord.KeepFacts.LastPassMs. A restart forgets it, so that a tombstone then stays until the next pass.
	lastPassMs int64
	// confirmed says whether the leader compacts too (policy.go).
	confirmed confirmation
	// followed is the last end of the clean part after which a committed record was found (lastrecord.go).
	followed cleanEnd
	// toRebuild are the followers that the last check has found cheaper to rebuild than to wait for (overdue.go).
	toRebuild []metadata.Replica
	// joinedMs says when each member of the ISR has joined it (describe.go).
	joinedMs []int64
}

// inventory describes the tombstones and markers in the clean part of a log, so that a check can tell when one is due without reading
// the log. Every pass returns a new one. It is not stored, so after a start a survey takes the place of that pass.
type inventory struct {
	// retained counts them. It is valid if surveyed is set.
	retained cleaner.Retained
	surveyed bool
	// runs say where the tombstones are. They are valid if listed is set.
	runs   []coord.Run
	listed bool
	// logBytes is the size of the log after that pass.
	logBytes int64
}

func (d *disk) inventoryOf(res *cleaner.Result) inventory {
	has := inventory{retained: res.Retained, surveyed: true, runs: res.Runs(), listed: true}
	for _, s := range d.r.log.Partition().Segments() {
		has.logBytes += s.Size()
	}
	return has
}

// disk allocates the target on first use. Most topics are not compacted and never need it.
func (r *Replica) disk() *disk {
	if r.local.Load() == nil {
		d := &disk{r: r}
		d.driver = driver{r: r, target: d, queue: r.c.workers.disks}
		r.local.CompareAndSwap(nil, d)
	}
	return r.local.Load()
}

func (d *disk) truncateLocked(logEnd int64) {
	d.driver.interruptLocked()
	d.driver.state.history.Goals.Truncate(logEnd)
	if len(coord.Above(d.inventory.runs, logEnd)) > 0 {
		d.inventory.listed = false
	}
}

func (d *disk) ours() bool { return true }

// reserve keeps other jobs away from the log. During a move to another directory, for example, the new directory could get k=old, and
// a pass could remove its tombstone before the move has copied that (compaction.K2).
func (d *disk) reserve(ctx context.Context, fn func(context.Context) error) error {
	if err := d.r.log.AwaitRolls(ctx); err != nil {
		return err
	}
	return d.r.log.Try(ctx, logstore.Compaction, d.r.Check, fn)
}

func (d *disk) assess(f *schedule.Facts, decided *decision) (err error) {
	r, log := d.r, d.r.log.Partition()
	var has inventory
	r.locked(func() { has, f.Disk.Wanted = d.inventory, r.mu.machine.Wanted() })
	f.Disk.Retained = has.retained
	f.Disk.NotSurveyed = !has.surveyed && decided.progress.CleanUpTo > log.FirstSegmentBase()
	f.LogStart, _ = r.log.ConfirmedLogStart()
	if decided.premises.tier != nil {
		err = d.assessBelowTier(f, decided)
	} else {
		err = d.assessWithoutTier(f, decided, &has)
	}
	f.PurgedBelow = d.purgedBelow()
	return err
}

func (d *disk) assessWithoutTier(f *schedule.Facts, decided *decision, has *inventory) (err error) {
	log := d.r.log.Partition()
	f.Kind = schedule.Disk
	f.UnsealedFrom = activeSegmentBase(log)
	f.Cleanable, err = cleaner.Assess(log, decided.progress.CleanUpTo, f.Now)
	if err != nil {
		return err
	}
	// Say that 1 GB of overdue tombstones waits for an absent replica, beside 10 MB of live data. If they counted as clean data, the
	// dirty ratio would let another 1 GB of superseded values collect before each pass.
	f.Cleanable.CleanBytes = max(f.Cleanable.CleanBytes-d.overdueBytes(&has.retained, decided), 0)
	f.Disk.NotListed = !decided.removal.Paused && d.r.needsListing(has)
	f.Disk.KeptBits = d.r.hasKeptBits(decided.progress)
	return nil
}

// overdueBytes returns the size of the tombstones and markers that would be gone if nobody needed them.
//
// Of the tombstones that stay for readers, those are the ones that Kafka would have removed in the last pass. If the others counted from
// their horizons on, they would raise the dirty ratio, and so cause the very pass that they wait for (S1).
func (d *disk) overdueBytes(retained *cleaner.Retained, decided *decision) int64 {
	nowMs := decided.removal.NowMs
	if decided.permitted.below == coord.NoHold || d.r.log.Partition().Config().MaxCompactionLag < math.MaxInt64 {
		return retained.Backlog(coord.Limits{}, nowMs).Bytes
	}
	var lastPassMs int64
	d.r.locked(func() { lastPassMs = d.lastPassMs })
	markers := retained.Backlog(coord.Limits{TombstonesBelow: coord.NoHold}, nowMs)
	tombstones := retained.Backlog(coord.Limits{MarkersBelow: coord.NoHold}, lastPassMs)
	return markers.Bytes + tombstones.Bytes
}

func activeSegmentBase(log *partition.Partition) int64 {
	segs := log.Segments()
	return segs[len(segs)-1].Base()
}

func (d *disk) roll() (int64, error) { return d.r.log.Roll() }

func (d *disk) pass(ctx context.Context, j *job) error {
	switch j.plan.Due.Action() {
	case schedule.Survey:
		return d.survey(ctx, j)
	case schedule.List:
		return d.listTombstones(ctx)
	default:
		return d.compact(ctx, j)
	}
}

func (d *disk) survey(ctx context.Context, j *job) error {
	settings := d.settings(j)
	settings.ReadOnly = true
	res, err := d.runCleaner(ctx, j, settings)
	if err != nil {
		return err
	}
	return d.driver.store(ctx, func() { d.inventory = d.inventoryOf(&res) })
}

// compact runs one pass, and tells the other replicas how far it has got.
//
// They hear of it only when the pass has returned, and so is durable. Otherwise a crash could bring k=old back here after they have
// removed its tombstone.
//
// The job may predate a truncation that has not been reported yet. That is harmless, because nothing is appended before
// Replica.Truncated has interrupted the pass.
func (d *disk) compact(ctx context.Context, j *job) error {
	r := d.r
	if err := d.prepare(j); err != nil {
		return err
	}
	settings := d.settings(j)
	if j.facts.Purges() {
		settings.DeletedBelow = j.facts.LogStart
	}
	res, err := d.runCleaner(ctx, j, settings)
	if err == nil {
		purged := purge{below: min(j.facts.LogStart, res.CleanUpTo), segment: r.log.Partition().Segments()[0]}
		err = d.driver.store(ctx, func() {
			d.inventory = d.inventoryOf(&res)
			d.lastPassMs = max(d.lastPassMs, passTime(j, &res))
			d.driver.state.purged = purged
			r.mu.machine.Compacted(res.Progress)
			r.saveProgressLocked()
		})
		r.notifyPeers()
	}
	d.driver.passEnded(j, passResult{copy: "log", read: res.BytesRead, written: res.BytesWritten, freed: res.Freed, err: err})
	return err
}

// passTime returns the time at which a pass counts as one of Kafka's, or 0 if it has compacted no new record. A pass for the other replicas
// only catches up with one that they ran at least delete.retention.ms earlier. On a quiet topic, Kafka would not run it.
func passTime(j *job, res *cleaner.Result) int64 {
	switch {
	case res.CleanUpTo <= j.facts.Cleanable.From || j.decided.removal.Paused:
		return 0
	case j.plan.Due == schedule.OffsetAccepted:
		return j.facts.Now.UnixMilli() - j.facts.Config.DeleteRetention.Milliseconds()
	}
	return j.facts.Now.UnixMilli()
}

// prepare does what has to be certain or durable before a pass removes any record.
func (d *disk) prepare(j *job) error {
	if err := d.requireLeadersPolicy(); err != nil {
		return err
	}
	if j.facts.Kind == schedule.TieredDisk {
		if err := d.raiseFetchFloor(j); err != nil {
			return err
		}
	}
	if j.facts.Purges() { // Otherwise a power loss could leave a lower log start, and a gap above it.
		return d.r.log.SyncLogStart()
	}
	return nil
}

// runCleaner is where the decision takes effect. At or above its limits, the cleaner keeps every marker, and every tombstone that is
// the newest record of its key.
func (d *disk) runCleaner(ctx context.Context, j *job, settings cleaner.Settings) (cleaner.Result, error) {
	log := d.r.log.Partition().By(removal.Compaction())
	res, err := cleaner.Run(ctx, log, j.cleanable(), j.decided.removal.Limits, j.facts.Now, settings)
	d.r.c.counters.Disks.Add(res.BytesRead, res.BytesWritten)
	return res, err
}

func (d *disk) settings(j *job) cleaner.Settings {
	c, log := d.r.c, d.r.log
	cfg := &c.o.Config().Cleaner
	wait := d.r.throttleFor(j.decided.progress)
	// The pass fails before its copies take the space that producers need. Its next write will be about as large as its last.
	// What it reads takes no space, and may be far more than it keeps.
	requireRoom := func(n int) error { return log.Admit(logdir.Compact, n) }
	waitIfThereIsRoom := func(ctx context.Context, n int) error {
		if err := requireRoom(0); err != nil {
			return err
		}
		return wait(ctx, n)
	}
	s := cleaner.Settings{
		MapBytes:          diskMapBytes(cfg, offheap.Spare()),
		LoadFactor:        cfg.LoadFactor,
		SwapBytes:         swapBytes(log),
		KeepTransactional: !c.o.Image().Policy().ClearTransactional,
		NoHorizons:        j.decided.removal.Paused,
		GivingWay:         func() bool { return c.o.Background.Holding(time.Now()) },
		Throttle:          d.driver.guard(j.decided, waitIfThereIsRoom),
		Wrote:             requireRoom,
	}
	if j.facts.Cleanable.CleanBytes+j.facts.Cleanable.DirtyBytes >= helperMinBytes {
		s.Helpers = c.o.Loops.Parallelism(min(2, runtime.GOMAXPROCS(0))) - 1
	}
	return s
}

// swapBytes returns how much a pass may write before it swaps that in. It needs room for two such swaps. Large ones only save syncs,
// which is not worth any of the reserve of a disk that is nearly full.
func swapBytes(log Log) int64 {
	bytes := int64(maxSwapBytes)
	for bytes > 0 && log.Admit(logdir.Move, int(2*bytes)) != nil {
		bytes /= 4
	}
	return bytes
}

// diskMapBytes bounds the map for a pass over a disk, given the memory that all maps may grow to.
//
// A pass ends when its map is full, and each pass may rewrite the whole clean part. With a fixed map, four times the keys therefore
// take up to sixteen times the work. So unless the operator has set the size, a map may grow into the spare memory. That of a log
// with many records but few keys stays small.
func diskMapBytes(cfg *config.Cleaner, spare int64) int64 {
	threads := int64(max(cfg.Threads, 1))
	if !cfg.DedupeBufferGrows {
		return cfg.DedupeBuffer / threads
	}
	return max(cfg.DedupeBuffer, spare) / threads
}
