package cleaner_test

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// The rules that a story can be replayed without.
const (
	coordination    = "coordination"
	compactedFirst  = "waiting-for-compaction"
	loweredOffsets  = "lowered-offsets"
	incarnations    = "incarnations"
	storedProgress  = "stored-progress"
	readersTime     = "readers-time"
	compactedSource = "compacted-source"
	permits         = "permits"
	laterPass       = "waiting-for-a-pass"
	room            = "room"
	allGroups       = "holds-of-all-groups"
)

var breakableRules = []string{
	coordination, compactedFirst, loweredOffsets, incarnations, storedProgress, readersTime, compactedSource, permits, laterPass, room, allGroups,
}

// cluster is one partition for the stories. Its logs, passes, machines and decisions are the product's. The cluster itself stands in
// for the controller, replication and the network, which all act at once and lose nothing.
type cluster struct {
	t *testing.T
	// without is one of breakableRules, or empty.
	without string
	now     time.Time
	brokers []*broker
	// leader is nil while there is none.
	leader    *broker
	epoch     int32
	metadata  storedInMetadata
	consumers []*consumer
	// history is what the producers have written, and sequences are their next sequence numbers.
	history   []written
	sequences map[int64]int32
	// roomBytes is the room for tombstones. It is 0 while the topic has max.compaction.lag.ms, as it does at first.
	roomBytes int64
	requests  coord.Requests
}

type storedInMetadata struct {
	// progress is how far the replicas in reportedBy have all compacted.
	progress   int64
	reportedBy []coord.Replica
	rises      coord.Rises
	permit     int64
}

type broker struct {
	id          int32
	incarnation int64
	// starts counts the processes of this broker.
	starts  int64
	running bool
	// fetchBelow is the offset at which its replication stalls.
	fetchBelow     int64
	disk, snapshot *lab
	machine        *coord.Machine
	// lastPassMs is when this process has last compacted new records.
	lastPassMs int64
}

func (b *broker) replica() coord.Replica { return coord.Replica{ID: b.id, Incarnation: b.incarnation} }

type consumer struct {
	name   string
	offset int64
	values map[string]string
	// inGroup is set if it commits its offset, and held if the topic names its group.
	inGroup, held bool
}

type written struct {
	offset, producer int64
	// record is "key=value", or "key" for a tombstone.
	record        string
	open, aborted bool
}

// newCluster has three brokers with empty logs. Broker 1 leads.
func newCluster(t *testing.T, without string) *cluster {
	c := &cluster{t: t, without: without, now: time.Now(), sequences: map[int64]int32{}}
	for range 3 {
		c.start(c.add(), math.MaxInt64)
	}
	c.elect(c.brokers[0])
	c.settle()
	return c
}

func (c *cluster) emptyDisk() *lab {
	return newLab(c.t, func(cfg *config.Topic) { cfg.SegmentBytes = 1 << 20 })
}

func (c *cluster) add() *broker {
	b := &broker{id: int32(len(c.brokers) + 1), incarnation: 1, disk: c.emptyDisk()}
	c.brokers = append(c.brokers, b)
	return b
}

func (c *cluster) running() []*broker {
	return slices.DeleteFunc(slices.Clone(c.brokers), func(b *broker) bool { return !b.running })
}

func (c *cluster) runningFollowers() []*broker {
	return slices.DeleteFunc(c.running(), func(b *broker) bool { return b == c.leader })
}

func (c *cluster) mustLeader() *broker {
	require.NotNil(c.t, c.leader, "elect a leader first")
	return c.leader
}

// start gives a broker a new process, which knows only the progress on its disk.
func (c *cluster) start(b *broker, fetchBelow int64) {
	b.running, b.fetchBelow = true, fetchBelow
	b.starts, b.lastPassMs = b.starts+1, 0
	progress := coord.Progress{CleanUpTo: b.disk.clean, TxnFreeUpTo: b.disk.clean}
	b.machine = coord.New(progress, coord.Limits{}, b.disk.log.LogEndOffset())
}

func (c *cluster) stop(b *broker) {
	b.running = false
	if c.leader == b {
		c.leader = nil
	}
}

// elect loses the records that the new leader lacks.
func (c *cluster) elect(b *broker) {
	require.True(c.t, b.running, "broker %d is stopped", b.id)
	c.leader = b
	c.epoch++
	require.NoError(c.t, b.disk.log.BecomeLeader(c.epoch))
	end := b.disk.log.LogEndOffset()
	c.history = slices.DeleteFunc(c.history, func(w written) bool { return w.offset >= end })
	c.metadata.permit = coord.GroupRules{}.Released(c.metadata.permit, end)
}

func (c *cluster) replaceDisk(b *broker, fetchBelow int64) {
	c.stop(b)
	b.disk = c.emptyDisk()
	if c.without != incarnations {
		b.incarnation++
	}
	c.start(b, fetchBelow)
}

// restore starts a broker from its snapshot. The controller has it begin again if its log ends below the progress that it has reported.
func (c *cluster) restore(b *broker) {
	require.NotNil(c.t, b.snapshot, "take a snapshot first")
	c.stop(b)
	b.disk, b.snapshot = b.snapshot, nil
	wentBack := b.disk.log.LogEndOffset() < c.metadata.progress && slices.Contains(c.metadata.reportedBy, b.replica())
	if wentBack && c.without != storedProgress {
		c.replaceDisk(b, math.MaxInt64)
		return
	}
	c.start(b, math.MaxInt64)
}

// repair loses the first segment of a broker, and takes its records from another one.
func (c *cluster) repair(b, source *broker) {
	disk := b.disk
	require.NoError(c.t, disk.log.Close())
	require.NoError(c.t, disk.mem.Remove(disk.log.Segments()[0].LogPath()))
	require.NoError(c.t, disk.open(true))
	require.Len(c.t, disk.log.Damage(), 1)
	if source.disk.clean < disk.clean && c.without != compactedSource {
		c.compact(source)
	}
	disk.clean = min(disk.clean, source.disk.clean)
	b.machine.Repairing(disk.clean)
	read := func(_ context.Context, from, to int64) ([]byte, int64, error) {
		return source.disk.log.ReadVerified(from, to, 1<<20)
	}
	require.NoError(c.t, disk.log.Repair(c.t.Context(), disk.log.Damage()[0], partition.RepairOptions{Source: read}))
}

// leaderDisk returns the leader's log, ready for a write. Records carry the real time, because the log refuses those from the future.
func (c *cluster) leaderDisk() *lab {
	disk := c.mustLeader().disk
	disk.now, disk.epoch, disk.seq = time.Now(), c.epoch, c.sequences
	return disk
}

// write appends each record as a batch. The producer 0 has no transactions.
func (c *cluster) write(producer int64, records []string) {
	disk := c.leaderDisk()
	for _, r := range records {
		c.history = append(c.history, written{offset: disk.log.LogEndOffset(), producer: producer, record: r, open: producer > 0})
		disk.put(producer, r)
	}
}

func (c *cluster) endTransaction(producer int64, commit bool) {
	c.leaderDisk().end(producer, commit)
	for i := range c.history {
		if w := &c.history[i]; w.open && w.producer == producer {
			w.open, w.aborted = false, !commit
		}
	}
}

// committed returns what a read_committed consumer has to get, and where it has to stop. It does not look at the records of any log.
func (c *cluster) committed() (values map[string]string, stable int64) {
	values = map[string]string{}
	log := c.leader.disk.log
	for _, w := range c.history {
		key, value, isValue := strings.Cut(w.record, "=")
		switch {
		case w.open:
			return values, w.offset
		case w.aborted || w.offset < log.LogStartOffset():
		case isValue:
			values[key] = value
		default:
			delete(values, key)
		}
	}
	return values, log.LogEndOffset()
}

func (c *cluster) consumer(name string) *consumer {
	for _, r := range c.consumers {
		if r.name == name {
			return r
		}
	}
	r := &consumer{name: name, values: map[string]string{}}
	c.consumers = append(c.consumers, r)
	return r
}

// read lets a read_uncommitted consumer go on, and commit its offset.
func (c *cluster) read(name string, from *broker, upTo int64) {
	r, source := c.consumer(name), cmp.Or(from, c.mustLeader())
	r.offset = max(r.offset, source.disk.log.LogStartOffset())
	for _, e := range source.entries() {
		switch {
		case e.offset < r.offset || e.offset >= upTo || e.marker != "":
		case e.tombstone:
			delete(r.values, e.key)
		default:
			r.values[e.key] = e.value
		}
	}
	r.offset = max(r.offset, min(upTo, source.disk.log.LogEndOffset()))
}

// compactAll runs a pass on each of the named brokers in turn, or on all that run.
func (c *cluster) compactAll(ids []string) {
	var brokers []*broker
	for _, id := range ids {
		brokers = append(brokers, c.broker(id))
	}
	if len(ids) == 0 {
		brokers = c.running()
	}
	for _, b := range brokers {
		c.compact(b)
		c.settle()
	}
}

// compact closes the active segment and runs one pass.
func (c *cluster) compact(b *broker) {
	require.True(c.t, b.running, "broker %d is stopped", b.id)
	disk := b.disk
	disk.roll()
	assessment, err := cleaner.Assess(disk.log, disk.clean, c.now)
	require.NoError(c.t, err)
	settings := disk.settings()
	settings.DeletedBelow = disk.log.LogStartOffset()
	result, err := cleaner.Run(c.t.Context(), disk.log, assessment, c.decide(b).Limits, c.now, settings)
	require.NoError(c.t, err)
	if result.CleanUpTo > disk.clean {
		b.lastPassMs = c.now.UnixMilli()
	}
	disk.clean, disk.held = result.CleanUpTo, result.Retained
	b.machine.Compacted(result.Progress)
}

func (c *cluster) facts(b *broker) coord.Facts {
	f := coord.Facts{
		Replicas: b.machine.Limits(), Readers: c.readerFacts(b), Released: c.metadata.permit, ErasedBelow: c.requests.ErasedBelow,
		End: b.disk.log.LastStableOffset(), NowMs: c.now.UnixMilli(), ClockTrusted: true,
	}
	for _, e := range b.entries() {
		if e.marker == "" && e.offset < f.End {
			f.DataEnd = e.offset + 1
		}
	}
	switch c.without {
	case coordination:
		f.Replicas, f.Readers, f.Released = everybody, nil, coord.NoHold
	case readersTime:
		f.Readers = nil
	case permits:
		f.Released = coord.NoHold
	}
	return f
}

func (c *cluster) readerFacts(b *broker) *coord.ReaderFacts {
	return &coord.ReaderFacts{Seen: b.machine.Rises(), Stored: c.metadata.rises, RetentionMs: b.disk.cfg.DeleteRetention.Milliseconds()}
}

func (c *cluster) decide(b *broker) coord.Decision { return coord.Decide(c.facts(b)) }

// settle does all that a cluster does by itself, except for passes.
func (c *cluster) settle() {
	if c.leader == nil {
		return
	}
	c.lead()
	for _, b := range c.runningFollowers() {
		b.machine.BecomeFollower(c.epoch, b.incarnation, b.disk.log.LogEndOffset())
		c.truncate(b)
		b.machine.Synced(c.epoch)
		c.fetch(b)
	}
	for _, b := range c.running() {
		b.machine.SetOverdue(min(b.disk.held.Backlog(coord.Limits{}, c.now.UnixMilli()).End, b.disk.clean))
		if c.without == compactedFirst {
			fetched := b.disk.log.HighWatermark()
			b.machine.Compacted(coord.Progress{CleanUpTo: fetched, TxnFreeUpTo: fetched})
		}
	}
	c.exchange() // The leader collects the progress.
	c.storeProgress()
	c.exchange() // The followers learn the limits.
	for _, b := range c.running() {
		b.machine.NoteTime(c.now.UnixMilli(), b.disk.cfg.DeleteRetention.Milliseconds())
	}
	c.metadata.rises, _ = c.readerFacts(c.leader).ToStore()
	c.issuePermit()
}

// lead tells the leader what the metadata say.
func (c *cluster) lead() {
	var others []coord.Replica
	for _, b := range c.brokers {
		if b != c.leader {
			others = append(others, b.replica())
		}
	}
	c.leader.machine.SetRecorded(c.metadata.progress)
	c.leader.machine.BecomeLeader(c.epoch, c.leader.incarnation, c.leader.disk.log.LogEndOffset(), others)
}

// truncate removes the records that the leader lacks. A log that was compacted beyond that point begins again.
func (c *cluster) truncate(b *broker) {
	log, leaders := b.disk.log, c.leader.disk.log
	_, agreed := leaders.EpochEnd(log.LatestEpoch())
	if agreed < 0 || agreed >= log.LogEndOffset() {
		return
	}
	err := log.By(removal.Operator("an unclean election")).TruncateUnlessCompacted(agreed, b.disk.clean)
	if errors.Is(err, removal.ErrCompactedBeyond) {
		err = log.TruncateFullyAndStartAt(leaders.LogStartOffset())
	}
	require.NoError(c.t, err)
	if c.without != loweredOffsets {
		b.machine.Truncated(log.LogEndOffset())
		b.disk.clean = b.machine.Progress().CleanUpTo
	}
}

func (c *cluster) fetch(b *broker) {
	log, leaders := b.disk.log, c.leader.disk.log
	if log.LogEndOffset() < leaders.LogStartOffset() {
		require.NoError(c.t, log.TruncateFullyAndStartAt(leaders.LogStartOffset()))
	}
	for _, batch := range c.leader.batches() {
		if batch.BaseOffset() >= log.LogEndOffset() && batch.BaseOffset() < b.fetchBelow {
			_, err := log.AppendAsFollower(batch, c.epoch)
			require.NoError(c.t, err)
		}
	}
	log.SetHighWatermark(log.LogEndOffset())
	require.NoError(c.t, log.SetLogStartOffset(leaders.LogStartOffset()))
}

// exchange carries the messages that are due between the leader and each running follower.
func (c *cluster) exchange() {
	leader := c.leader.machine
	for _, b := range c.runningFollowers() {
		report, due := b.machine.PendingReport()
		if request, asks := leader.PendingRequest(b.id); asks {
			var err error
			report, _, err = b.machine.HandleRequest(request)
			require.NoError(c.t, err)
			due = true
		}
		if due {
			report.BrokerEpoch = b.starts
			leader.HandleReport(b.id, report)
			b.machine.Delivered(report)
		}
	}
}

func (c *cluster) storeProgress() {
	offset, followers, due := c.leader.machine.PendingRecord()
	if due {
		c.metadata.progress, c.metadata.reportedBy = offset, append(followers, c.leader.replica())
		c.lead()
	}
}

// keeping asks which of the leader's tombstones stay for readers.
func (c *cluster) keeping() coord.Keeping {
	disk := c.leader.disk
	f := coord.KeepFacts{
		Runs: disk.held.Runs(), Spans: disk.held.Spans(), From: c.metadata.permit, RoomBytes: c.roomBytes, LastPassMs: c.leader.lastPassMs,
		Requests: c.requests, RetentionMs: disk.cfg.DeleteRetention.Milliseconds(), HasMaxLag: c.roomBytes == 0, TimeoutMs: -1,
	}
	switch c.without {
	case laterPass:
		f.LastPassMs = c.now.UnixMilli()
	case room:
		f.RoomBytes = 0
	case allGroups:
		f.TimeoutMs = 0
	}
	return coord.Keep(&f, c.now.UnixMilli())
}

// issuePermit asks the groups about the tombstones that nothing else keeps.
func (c *cluster) issuePermit() {
	facts, keeping := c.facts(c.leader), c.keeping()
	facts.Released = keeping.Below
	decision := coord.Decide(facts)
	lowest := coord.NoHold
	for _, r := range c.consumers {
		if r.held {
			lowest = min(lowest, r.offset)
		} else if r.inGroup {
			lowest = min(lowest, max(r.offset, keeping.AllGroupsFrom))
		}
	}
	var hold coord.Hold
	inquiry := hold.Ask(decision.TombstonesBelow, decision.Copies.TombstonesBelow, 1)
	inquiry.Answer(lowest)
	below, _ := hold.Conclude(inquiry)
	c.metadata.permit = max(c.metadata.permit, below)
}

// batches returns all that a broker has on its disk, even below the log start.
func (b *broker) batches() (all []record.Batch) {
	for _, s := range b.disk.log.Segments() {
		_, err := s.Scan(0, nil, func(batch record.Batch, _ int64) error {
			all = append(all, slices.Clone(batch))
			return nil
		})
		require.NoError(b.disk, err)
	}
	return all
}

// entry is a record on a disk.
type entry struct {
	offset, horizonMs int64
	key, value        string
	// marker is "COMMIT", "ABORT" or empty.
	marker                   string
	tombstone, transactional bool
}

func (b *broker) entries() (all []entry) {
	decoder := record.NewDecoder(1 << 20)
	defer decoder.Release()
	for _, batch := range b.batches() {
		horizonMs, stamped := batch.DeleteHorizon()
		if !stamped {
			horizonMs = coord.NoHorizon
		}
		for r, err := range batch.Records(decoder) {
			require.NoError(b.disk, err)
			e := entry{offset: r.Offset, horizonMs: horizonMs}
			if batch.IsControl() {
				e.marker = b.outcome(batch)
			} else {
				e.key, e.value, e.tombstone, e.transactional = string(r.Key), string(r.Value), r.Value == nil, batch.IsTransactional()
			}
			all = append(all, e)
		}
	}
	return all
}

func (b *broker) outcome(marker record.Batch) string {
	commit, _, _, err := record.ParseEndTxnMarker(marker)
	require.NoError(b.disk, err)
	if commit {
		return "COMMIT"
	}
	return "ABORT"
}
