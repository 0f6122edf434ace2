package partition

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/partition/segment"
)

const manifestVersion = 1

// manifest states what Kafka's files cannot show about themselves: which offsets and segments must exist, where gaps are legitimate,
// and a checksummed copy of the leader epochs (partition.P8). Every statement may be weaker than the truth, so an old manifest stays right
// while the log only grows. Without one or its summary, the log is taken as it is found.
type manifest struct {
	Version int `json:"version"`
	// The log holds the offsets from Start to End, and they are synced.
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// DeletedBelow is Partition.DeletedBelow. Releases before 0.5.0 ignore it.
	DeletedBelow int64 `json:"deleted_below,omitempty"`
	// GapsBelow is Partition.GapsBelow.
	GapsBelow int64 `json:"gaps_below"`
	// Epochs are the leader epochs that begin below End. Below EpochsFrom they have not been compared with the batches yet.
	Epochs     []epoch.Entry `json:"epochs,omitempty"`
	EpochsFrom int64         `json:"epochs_from"`
	// Segments lists those whose loss the offsets would not reveal in time: those that may have gaps or have aborted transactions.
	Segments []listedSegment `json:"segments,omitempty"`
	// Empty lists the segments of which compaction has left nothing. Their loss would be no damage.
	Empty []listedSegment `json:"empty,omitempty"`
	// Damage holds the first offset and the end of each hole.
	Damage [][2]int64 `json:"damage,omitempty"`
	// Damaged lists the compacted segments among them as they were before, or as a partial repair has left them.
	Damaged []listedSegment `json:"damaged,omitempty"`
	// Swap has the segments that are being replaced, which the other lists leave out.
	Swap listedSwap `json:"swap,omitzero"`
	// Tier repeats the name of the mark of a tiered log, in case that file is lost. Start is the local start then.
	Tier string `json:"tier,omitempty"`
	// Erased says which erased records have left the segments (partition.P16). Releases before 0.6.0 ignore it.
	Erased listedErasure `json:"erased,omitzero"`
}

type listedSegment struct {
	Base       int64    `json:"base"`
	End        int64    `json:"end"`
	Size       int64    `json:"size"`
	AbortedSum uint32   `json:"txnindex,omitempty"`
	Samples    []sample `json:"samples,omitempty"`
	GapsBelow  int64    `json:"gaps_below,omitempty"` // only in Damaged
}

func (l listedSegment) overlaps(other listedSegment) bool {
	return l.Base < other.End && other.Base < l.End
}

func (l listedSegment) describes(s *segment.Segment) bool {
	return s.Base() == l.Base && s.Size() == l.Size
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksumLine(sum uint32) []byte { return fmt.Appendf(nil, "\n%08x\n", sum) }

// encodeChecked returns a line of JSON and a line with its checksum.
func encodeChecked(v any) []byte {
	body, _ := json.Marshal(v) // numbers and bytes cannot fail
	return append(body, checksumLine(crc32.Checksum(body, castagnoli))...)
}

func decodeChecked(text []byte, v any) (intact bool) {
	body, _, _ := bytes.Cut(text, []byte("\n"))
	return bytes.Equal(text[len(body):], checksumLine(crc32.Checksum(body, castagnoli))) && json.Unmarshal(body, v) == nil
}

// describeLocked returns the manifest of the log as it is, with no statement about offsets from end on. end must be synced.
func (p *Partition) describeLocked(end int64) *manifest {
	return p.describeFromLocked(p.LocalStart(), end)
}

func (p *Partition) describeFromLocked(start, end int64) *manifest {
	m := &manifest{Version: manifestVersion, Start: start, End: end, GapsBelow: p.GapsBelow(), EpochsFrom: p.epochs.doubtedBelow()}
	m.Epochs, m.DeletedBelow, m.Erased = p.epochs.below(end), p.DeletedBelow(), p.erasure.listed(end)
	if mark, ok := p.TierMark(); ok {
		m.Tier = mark.FileName()
	}
	var damaged []listedSegment
	segs := p.log.From(m.Start)
	for i, s := range segs {
		listed := listedSegment{Base: s.Base(), End: p.LogEndOffset(), Size: s.Size(), Samples: p.mu.samples[s]}
		if i+1 < len(segs) {
			listed.End = segs[i+1].Base()
		}
		sum, hasAborted := s.AbortedSum()
		if hasAborted {
			listed.AbortedSum = sum
		}
		// In a compacted log, GapsBelow may pass any segment before a read has noticed its loss.
		mayHaveGaps := s.Base() < m.GapsBelow || p.Config().CleanupCompact
		switch {
		case len(s.Holes()) > 0: // Its size says nothing about what it should hold.
			damaged = append(damaged, listed)
		case listed.End > end:
		case s.Size() > 0 && (hasAborted || mayHaveGaps):
			m.Segments = append(m.Segments, listed)
		case s.Size() == 0 && listed.Base < min(listed.End, m.GapsBelow):
			m.Empty = append(m.Empty, listed)
		}
	}
	m.listDamaged(damaged, p.manifest.compacted)
	for _, d := range p.Damage() {
		m.Damage = append(m.Damage, [2]int64{d.From, d.To})
	}
	return m
}

// updateManifest brings the manifest up to date if it lacks a segment, an epoch or a hole. The caller holds changing. A failure is
// harmless, because the old manifest stays right.
func (p *Partition) updateManifest() { p.publishManifest(p.stageManifest()) }

// draftManifest lets the manifest that follows a roll share a commit of the file system with the segments, which are about to be synced
// up to end. That only saves work, so it waits for no other change.
func (p *Partition) draftManifest(end int64) {
	if !p.log.Active().Provisional() || !p.changing.TryLock() {
		return
	}
	defer p.changing.Unlock()
	if p.Err() != nil || p.log.Active().Base() <= p.manifest.end {
		return
	}
	p.mu.Lock()
	m := p.describeLocked(end)
	p.mu.Unlock()
	p.manifest.draft(m)
}

// stageManifest is the half of updateManifest that waits for the disk. It returns nil if there is nothing to publish.
func (p *Partition) stageManifest() *manifest {
	p.mu.Lock()
	latest, _ := p.epochs.latest()
	end, known := p.RecoveryPoint(), p.manifest.end
	due := p.checks.manifestDue.Swap(false) || p.log.Active().Base() > known || (latest.Start >= known && latest.Start < end)
	if !due || p.Err() != nil {
		p.mu.Unlock()
		return nil
	}
	m := p.describeLocked(end)
	p.mu.Unlock()
	if p.manifest.stage(m) != nil {
		return nil
	}
	return m
}

func (p *Partition) publishManifest(staged *manifest) {
	if staged != nil && p.manifest.publish(staged) == nil && len(staged.Damage) == 0 {
		p.removeKeptBytes()
	}
}

// ensureManifestLocked gives a log its first manifest, without a sync. The caller holds changing.
func (p *Partition) ensureManifestLocked() {
	if !p.manifest.tried.Load() {
		p.manifest.overwrite(p.describeLocked(p.RecoveryPoint()))
	}
}

// allowGapsLocked must precede every gap that ends at or below an offset. The caller holds changing.
func (p *Partition) allowGapsLocked(below int64) error {
	before := p.GapsBelow()
	if below <= before {
		return nil
	}
	p.holes.setGapsBelow(below)
	err := p.manifest.weaken(p.describeLocked(p.RecoveryPoint()))
	if err != nil {
		p.holes.setGapsBelow(before)
	}
	return err
}

// lostSegments compares the list of segments with the files. For each that is missing or short it returns a range of offsets that
// lies in the resulting gap. It also tells the segments the checksums of their transaction indexes.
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

func (p *Partition) ensureManifest() {
	if !p.manifest.tried.Load() {
		p.mu.Lock()
		m := p.describeLocked(p.RecoveryPoint())
		p.mu.Unlock()
		p.manifest.overwrite(m)
	}
}
