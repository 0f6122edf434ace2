package broker

import (
	"math"
	"sort"
	"weak"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/broker/readfilter"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/continuity"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
)

// consumerView is a replica's log without its erased records, and without the empty batches at which a client would stop. Every read
// for a user goes through it. It implements readfilter.Log.
type consumerView struct{ r *hosted }

// origin says where the records of a read have come from.
type origin struct {
	// cold is set if the tier has answered.
	cold bool
	// filtered is set if they are not all that the log has returned.
	filtered bool
}

// logHistory differs after a truncation, and after the log was opened again.
type logHistory struct {
	log        weak.Pointer[partition.Partition]
	generation uint64
}

// read is readForConsumer with the filter. It looks the list up afterwards, so that it knows of every erasure that the read has met.
func (v consumerView) read(next partition.Position, req partition.ReadRequest, mode readfilter.Mode) (res partition.ReadResult, from origin, err error) {
	before := v.layout()
	if res, from.cold, err = v.r.readForConsumer(next, &req); err != nil || res.Len() == 0 {
		return res, from, err
	}
	topic := v.topic()
	if topic == nil { // The topic is being deleted, and its list is gone already.
		res.Release()
		return res, from, kerr.NotLeaderForPartition
	}
	list := topic.Erased(v.r.Name.Partition)
	if res.MayHaveEmpty && !from.cold && mode == readfilter.WaitAtEnd {
		res.MayHaveEmpty = v.mayHaveRemovedRecords(topic, req.Offset)
	}
	if list != nil || mode.MayStopAt(&res) {
		cold := from.cold
		from.filtered, err = v.r.filter.Apply(v, v.r.b.filterMemory, readfilter.Request{
			ReadRequest: req, Mode: mode, List: list, History: logHistory{weak.Make(before.log), before.generation},
			EndsBefore: func(first, endPos, offset int64) bool { return v.endsBefore(before, cold, first, endPos, offset) },
		}, &res)
	}
	return res, from, err
}

// layout is the files and objects of a log at one moment.
type layout struct {
	log        *partition.Partition
	generation uint64
	segments   []*segment.Segment
	manifest   *manifest.Manifest
}

func (v consumerView) layout() layout {
	l := layout{log: v.r.Log()}
	l.generation, l.segments = l.log.Generation(), l.log.Segments()
	if t := v.r.tier.Partition(); t != nil {
		l.manifest = t.Current()
	}
	return l
}

// segmentAt returns the segment that has an offset, or nil, and where the next one begins.
func (l layout) segmentAt(offset int64) (_ *segment.Segment, end int64) {
	switch next := sort.Search(len(l.segments), func(i int) bool { return l.segments[i].Base() > offset }); next {
	case 0:
		return nil, 0
	case len(l.segments):
		return l.segments[next-1], math.MaxInt64
	default:
		return l.segments[next-1], l.segments[next].Base()
	}
}

// endsBefore implements readfilter.Request.EndsBefore. A read stays in one segment or object, which is known if it was the same
// before and after.
func (v consumerView) endsBefore(before layout, cold bool, first, endPos, offset int64) bool {
	if cold {
		if before.manifest == nil || v.layout().manifest != before.manifest {
			return false
		}
		objects := before.manifest.From(first)
		return len(objects) > 0 && objects[0].End <= offset
	}
	s, end := before.segmentAt(first)
	if s == nil {
		return false
	}
	if offset < end {
		if found, ok, err := s.Find(offset); err != nil || !ok || found.Pos < endPos {
			return false
		}
	}
	now := v.layout()
	present, _ := now.segmentAt(first)
	return present == s && now.generation == before.generation
}

func (v consumerView) topic() *metadata.Topic {
	return v.r.b.newest.Load().TopicByID(v.r.Stored.TopicID())
}

func (v consumerView) list() *erased.List {
	if t := v.topic(); t != nil {
		return t.Erased(v.r.Name.Partition)
	}
	return nil
}

// mayHaveRemovedRecords reports whether batches on the disk, from an offset on, may lack records that the topic's list does not name.
// A segment knows nothing of the batches that it had at the start, and this spares an ordinary log the search for empty ones.
func (v consumerView) mayHaveRemovedRecords(topic *metadata.Topic, offset int64) bool {
	log := v.r.Log()
	if log.Config().CleanupCompact || offset < log.GapsBelow() {
		return true
	}
	// A restore or a recovery may have lost the list. Only the jump of the leader epoch shows that there was one.
	p := topic.Partition(v.r.Name.Partition)
	return p != nil && p.LeaderEpoch >= continuity.EpochGap && continuity.GapBetween(log.EpochAt(offset), p.LeaderEpoch) == continuity.Copy
}

func (v consumerView) ReadStored(req partition.ReadRequest) (partition.ReadResult, error) {
	res, _, err := v.r.readForConsumer(unseen.next, &req)
	return res, err
}

func (v consumerView) EpochAt(offset int64) int32 { return v.r.Log().EpochAt(offset) }
func (v consumerView) Verify(offset int64) error  { return lookupLog{LeaderLog{r: v.r}}.Verify(offset) }
func (v consumerView) Wake()                      { v.r.WakeReaders() }
