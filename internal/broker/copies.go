package broker

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/erasure"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/sift"
	"github.com/kbroker/kbroker/partition"
)

// erasureState is what a replica knows about the deleted values in its files.
type erasureState struct {
	// needs is erasure.Log.Needs. fetchedTo is the log end after the last fetch.
	needs, fetchedTo atomic.Int64
	// refills counts the times that older records were copied into the log.
	refills atomic.Int64
	opened  copies.Reached
	// memo is nil until the first search. Searches take turns.
	memo *struct{ disk, tier erasure.Memo }
	// records has the memos for erased records. goneBelow is the highest erasure.GoneBelow that a search has asked for.
	records   erasure.Memos
	goneBelow atomic.Int64
}

// noteFetched follows a fetch. Only records that were committed before they were fetched can come from a compacted segment.
func (s *erasureState) noteFetched(o partition.Offsets, catchUpTo int64) {
	if before := s.fetchedTo.Swap(o.LogEnd); o.HighWatermark > before {
		s.needs.Store(max(s.needs.Load(), o.HighWatermark, catchUpTo))
	}
}

// noteRefill says that the log may have records from a compacted copy, as at its opening and in a repair or a download.
func (s *erasureState) noteRefill(logEnd int64) {
	s.needs.Store(max(s.needs.Load(), logEnd))
	s.refills.Add(1)
}

// noteOpened records how far the files are erased before the replica changes them. The opening has removed their leftovers.
func (s *erasureState) noteOpened(log *partition.Partition, compacted int64) {
	first := log.FirstSegmentBase()
	s.opened = copies.Reached{Erased: max(compacted, first), Gone: first}
	s.noteRefill(log.LogEndOffset())
}

// LogsOf implements erasure.Host.
func (b *Broker) LogsOf(id model.PartitionID) ([]erasure.Log, error) {
	r, err := b.lookup(TopicRef{ID: id.Topic}, id.Partition)
	if errors.Is(err, errNotOpenYet) {
		waits := &copies.Obstacle{Kind: copies.KindReplica, What: "the replica is being created", Remedy: "if that lasts, see kbroker health"}
		return []erasure.Log{{Memo: &erasure.Memo{}, Log: copies.Log{End: model.NoOffset, Obstacle: waits}}}, nil
	}
	if err != nil {
		return nil, err
	}
	log, state, s := r.Log(), r.State(), &r.erasure
	if err := log.Err(); err != nil {
		return nil, err
	}
	if s.memo == nil {
		s.memo = &struct{ disk, tier erasure.Memo }{disk: erasure.NewMemo(s.opened)}
	}
	disk := erasure.Log{Memo: &s.memo.disk, Version: s.refills.Load() + int64(log.Generation()), Leftovers: r.Stored.Leftovers}
	progress, _ := r.compaction.Offsets()
	disk.Clean, disk.End = max(progress.CleanUpTo, log.FirstSegmentBase()), log.LogEndOffset()
	disk.Needs = min(s.needs.Load(), disk.End)
	var purgedInTier int64
	disk.Start, _ = r.Stored.ConfirmedLogStart()
	disk.Purged, purgedInTier = r.compaction.PurgedBelow()
	disk.WaitsFor, disk.WaitsAt = r.compaction.WaitsFor()
	if !slices.Contains(state.ISR, b.o.NodeID) {
		disk.Obstacle = erasure.NotInSync()
	}
	t := r.tier.Partition()
	if t == nil {
		return []erasure.Log{disk}, nil
	}
	// A follower with an older manifest takes replaced objects for live ones, and may have them in its cache.
	if m := t.Current(); m != nil && len(m.Objects) > 0 && state.Leader != b.o.NodeID && cleanInTier(m) < disk.Clean {
		if m.End < disk.Clean || cleanInTier(m) < progress.CleanUpTo {
			t.Refresh()
		}
		disk.Clean = cleanInTier(m)
	}
	if state.Leader != b.o.NodeID {
		return []erasure.Log{disk}, nil
	}
	remote := erasure.Log{Log: copies.Log{Tier: true}, Memo: &s.memo.tier, Version: int64(state.LeaderEpoch), Leftovers: t.Leftovers}
	remote.Purged, remote.WaitsFor, remote.WaitsAt = purgedInTier, disk.WaitsFor, disk.WaitsAt
	if m := t.Writable(); m == nil {
		remote.End = model.NoOffset // It may have later records than the log, so it is in the way of every offset.
		remote.Obstacle = &copies.Obstacle{Kind: copies.KindTier, What: "the leader cannot use the tier", Remedy: "see kbroker tier describe"}
	} else if remote.Clean, remote.Needs = cleanInTier(m), m.WholeFrom; len(m.Objects) == 0 {
		remote.Clean = max(remote.Clean, log.FirstSegmentBase())
	}
	return []erasure.Log{disk, remote}, nil
}

func cleanInTier(m *manifest.Manifest) int64 {
	if len(m.Objects) == 0 {
		return m.End
	}
	return max(m.Compaction.CleanUpTo, m.Objects[0].Base)
}

// LooseCopies implements erasure.Host.
func (b *Broker) LooseCopies() []copies.Loose {
	tieredBefore := map[string]bool{}
	for d := range b.Image().TierDeletions() {
		tieredBefore[d.Topic] = true
	}
	uploads := b.tiered.Tiers.AbandonedUploads(func(id model.UUID) bool {
		t := b.Image().TopicByID(id)
		return t != nil && (t.EverTiered || tieredBefore[t.Name])
	})
	if b.tiered.Reader == nil {
		return append(b.store.LooseCopies(""), uploads...)
	}
	left, err := b.tiered.Reader.DropReplaced()
	cached := copies.Loose{Obstacle: copies.Obstacle{Kind: copies.KindCache, What: b.tiered.Reader.Dir() + " has records of replaced objects",
		Remedy: "they go when their download ends; if that lasts, check the disk"}}
	if err != nil {
		cached.What, cached.Remedy = fmt.Sprintf("%s was not emptied at the start: %v", b.tiered.Reader.Dir(), err), "check the disk, and restart the broker"
	}
	img, former := b.Image(), false
	for id := range left {
		former = former || img.TopicByID(id) == nil
	}
	cached.Of = func(_ string, id model.UUID) bool {
		t := img.TopicByID(id)
		return t != nil && t.EverTiered && (err != nil || former || left[id])
	}
	return append(b.store.LooseCopies(b.tiered.Reader.Dir()), append(uploads, cached)...)
}

// objectIsLive implements reader.Options.Live.
func (b *Broker) objectIsLive(p model.PartitionID, id manifest.ID) (live bool) {
	img := b.Image()
	topic := img.TopicByID(p.Topic)
	if topic == nil { // it is not the topic's first tier
		for t := range img.AllTopics() {
			if t.TierID == p.Topic {
				topic = t
			}
		}
	}
	if topic == nil {
		return false
	}
	purged := id.Base
	if t, err := b.Tier(model.PartitionID{Topic: topic.ID, Partition: p.Partition}); err == nil && t.ID() == p {
		if m := t.Current(); m != nil {
			if _, live = m.Find(id); live && id == m.Objects[0].ID {
				purged = sift.PurgedBelow(m)
			}
		}
	}
	// A follower is not told when the leader replaces an object only for the values below the log start.
	if r, err := b.lookup(TopicRef{ID: topic.ID}, p.Partition); err == nil && !r.Is(replica.Leading) {
		start := r.Log().LogStartOffset()
		// An object that begins at offset 105 may have the whole batch from 100 on.
		if asked := min(start, r.erasure.goneBelow.Load()); asked > 0 && purged <= asked {
			return false
		}
		return live && (purged >= start || !r.Log().Config().CleanupCompact)
	}
	return live
}
