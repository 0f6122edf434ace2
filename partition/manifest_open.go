package partition

import (
	"errors"
	"io/fs"
	"math"
	"slices"

	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// read returns the manifest, or nil if there is none that can be used.
func (k *manifestKeeper) read() (m *manifest, err error) {
	m, k.mayExist, err = readManifest(k.log.fs(), k.log.dir())
	if m != nil {
		k.note(m)
	}
	return m, err
}

// compareWithFiles tells the holeTracker what the log must hold from start on, and which of that is missing. The log is synced below the
// offset synced. m is the manifest, or the result of fromSummary, or nil. Without either, the log is taken as it is found.
func (k *manifestKeeper) compareWithFiles(m *manifest, start, synced int64, afterKafka bool) error {
	first := k.log.firstBase()
	if m != nil {
		k.setDeletedBelow(min(m.DeletedBelow, m.Start))
		k.holes.setGapsBelow(m.GapsBelow)
		k.due.Store(m.Swap.To > 0)
		k.holes.expectLost(m.lostSegments(k.log)...) // mutant: ignore-short-segment
		k.holes.expectLost(m.stillLost(k.log)...)
	}
	unlisted := !k.exists()
	if unlisted && !afterKafka {
		k.holes.expectLost(k.lostTails(min(synced, k.holes.gapsBelow()))...)
	}
	if first <= start {
		return nil
	}
	// Say that the log starts at 0, and that the first segment begins at 100. An empty segment 0 takes the place of the lost one, as a hole.
	k.holes.expectLost(segment.Hole{From: start, To: first})
	if m == nil {
		m = k.manifestOf(seglog.Summary{Start: start, End: start, GapsBelow: math.MaxInt64})
	}
	// Without a list of the segments, after a crash that empty segment would look like the work of compaction. So the hole is stored first.
	if unlisted && first <= m.GapsBelow {
		m.Damage = append(m.Damage, [2]int64{start, first})
		if err := k.storeDurably(m); err != nil {
			return err
		}
		k.end = 0 // Its epochs are still those of the epoch file, and have to be checked.
	}
	return k.log.Prepend(start)
}

// lostSegments compares the list of segments with the files. Say that the compacted segment 0 ends at offset 100, and had 5000 bytes. If it
// is missing or shorter now, the result has offset 99, which makes a hole of the whole gap before 100.
//
// It also tells the segments the checksums of their transaction indexes. A lost entry there would expose aborted records.
func (m *manifest) lostSegments(log *localLog) (lost []segment.Hole) {
	if _, ok := m.Swap.outcome(log); !ok { // Any of the gaps there may be the loss.
		lost = append(lost, segment.Hole{From: m.Swap.From, To: m.Swap.To})
	}
	for i, listed := range slices.Concat(m.Segments, m.Damaged) {
		s := log.From(listed.Base)[0]
		if listed.Size > 0 && (s.Base() != listed.Base || s.Size() < listed.Size) {
			lost = append(lost, segment.Hole{From: listed.End - 1, To: listed.End})
		} else if listed.AbortedSum != 0 && i < len(m.Segments) { // That of a damaged one may have been rebuilt.
			s.ExpectAbortedSum(listed.AbortedSum)
		}
	}
	return lost
}

// outcome returns the list that the log's files agree with. ok is false if there is none.
func (w *listedSwap) outcome(log *localLog) (list []listedSegment, ok bool) {
	var found []*segment.Segment
	for segs := log.From(w.From); len(segs) > 0 && segs[0].Base() < w.To; segs = segs[1:] {
		if s := segs[0]; s.Base() >= w.From && s.Size() > 0 {
			found = append(found, s)
		}
	}
	for _, list := range [][]listedSegment{w.New, w.Old} {
		if slices.EqualFunc(list, found, listedSegment.identifies) {
			return list, true
		}
	}
	return nil, false
}

// stillLost returns the damage that the last run knew. If an operator has put the right file back, the gaps that it has always had no
// longer count. Empty ranges remain in their place, so that Open still examines those segments for bad bytes.
func (m *manifest) stillLost(log *localLog) (lost []segment.Hole) {
	for _, d := range m.Damage {
		lost = append(lost, segment.Hole{From: d[0], To: d[1]})
	}
	for _, listed := range m.Damaged {
		if !listed.describes(log.From(listed.Base)[0]) {
			continue
		}
		for i, h := range lost {
			if from, to := max(h.From, listed.Base), min(h.To, listed.End, listed.GapsBelow); from < to {
				lost[i].To = from
				lost = append(lost, segment.Hole{From: to, To: h.To})
			}
		}
	}
	return lost
}

// fromSummary returns what is still known of a lost or torn manifest. The epochs must have been read from their file.
//
// The summary is an empty file whose name repeats the manifest's offsets, and changes with it. Without it, the loss of the manifest and
// segment 0 would look like retention, and the other replicas would delete their copies. The checkpoint of the log start cannot serve,
// because it is written only after a deletion.
func (k *manifestKeeper) fromSummary(summary seglog.Summary) *manifest {
	m := k.manifestOf(summary)
	// The checksums of the transaction indexes are lost too, so those are rebuilt.
	const wrongSum = 1 // 0 would fit a lost file.
	for segs := k.log.Segments(); len(segs) > 0 && segs[0].Base() < summary.ListedEnd; segs = segs[1:] {
		segs[0].ExpectAbortedSum(wrongSum)
		_, _ = segs[0].HasAborted() // This makes the index suspect. After another error, the next reader does.
	}
	return m
}

func (k *manifestKeeper) manifestOf(s seglog.Summary) *manifest {
	return &manifest{
		Version: manifestVersion, Start: s.Start, End: s.End, GapsBelow: s.GapsBelow,
		Epochs: k.epochs.below(s.End), EpochsFrom: math.MaxInt64, Damage: k.suspectGaps(s),
	}
}

// suspectGaps returns nothing if the log has as many segments as its summary counts. Otherwise one is lost, and among compacted
// segments nothing shows where. So it returns the last offset before each segment, which makes a hole of every gap there.
func (k *manifestKeeper) suspectGaps(summary seglog.Summary) (suspects [][2]int64) {
	var found int64
	for _, s := range k.log.From(summary.Start) {
		if s.Base() < summary.ListedEnd && s.Size() > 0 {
			found++
		}
		if s.Base() > summary.Start && s.Base() <= summary.GapsBelow {
			suspects = append(suspects, [2]int64{s.Base() - 1, s.Base()})
		}
	}
	if found >= summary.Listed { // mutant: uncounted-segments
		return nil
	}
	return suspects
}

// lostTails stands in for the sizes in a lost manifest. Among the segments that end at or below an offset, it finds those whose indexes
// name an offset that they no longer reach. If the indexes of a log with a summary are gone too, any gap at their end counts.
func (k *manifestKeeper) lostTails(below int64) (lost []segment.Hole) {
	for segs := k.log.Segments(); len(segs) > 1 && segs[1].Base() <= below && !segs[1].Provisional(); segs = segs[1:] {
		offset, ok := segs[0].LostTail()
		if offset < 0 && k.summary != "" {
			_, err := k.log.fs().Stat(segs[0].Path(segment.TimeSuffix))
			offset, ok = segs[1].Base()-1, errors.Is(err, fs.ErrNotExist)
		}
		if ok && offset < segs[1].Base() {
			lost = append(lost, segment.Hole{From: offset, To: offset + 1})
		}
	}
	return lost
}
