package backup

import (
	"bytes"
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
)

const (
	// unknownEnd stands for a partition whose leader has not answered. No restore reaches it.
	unknownEnd = math.MaxInt64
	// endsTimeout keeps one leader from holding up the backup.
	endsTimeout = 2 * time.Second
)

// Ends are the log ends of all tiered partitions, taken after the offsets of a copy were read. A job commits an offset after it has
// written its output, so that output lies below them (backup.BK6).
type Ends struct {
	// Time is when the leaders were asked, in Unix milliseconds.
	Time int64
	// ByTier has the ends of each tier in the order of its partitions.
	ByTier map[model.UUID][]int64
	// Others are the ids of the topics that ByTier does not name, in order. They tell a topic that is tiered later from a new one.
	Others []model.UUID
}

// Predates reports whether a topic existed then without the tier that it has now. So the ends do not say what was written to it.
func (e *Ends) Predates(topic, tier model.UUID) bool {
	_, known := e.ByTier[tier]
	_, hadFirstTier := e.ByTier[topic]
	_, other := slices.BinarySearchFunc(e.Others, topic, compareIDs)
	return !known && (hadFirstTier || other)
}

func compareIDs(a, b model.UUID) int { return bytes.Compare(a[:], b[:]) }

func (v *Copy) othersLayout(c *flex.Codec) {
	if v.Ends != nil {
		flex.Array(c, &v.Ends.Others, (*flex.Codec).UUID)
	}
}

func (v *Copy) endsLayout(c *flex.Codec) {
	if c.Reading() {
		v.Ends = &Ends{ByTier: map[model.UUID][]int64{}}
	}
	c.Int64(&v.Ends.Time)
	tiers := lists.SortedFunc(maps.Keys(v.Ends.ByTier), compareIDs)
	flex.Array(c, &tiers, func(c *flex.Codec, tier *model.UUID) {
		c.UUID(tier)
		ends := v.Ends.ByTier[*tier]
		if flex.Array(c, &ends, (*flex.Codec).Int64); c.Reading() {
			v.Ends.ByTier[*tier] = ends
		}
	})
}

// complete reports whether all leaders had answered, and no topic has been tiered since. e may be nil.
func (e *Ends) complete(img *metadata.Image) bool {
	if e == nil {
		return false
	}
	for t := range img.AllTopics() {
		if t.Tiered() && e.Predates(t.ID, t.TierID) {
			return false
		}
	}
	for _, ends := range e.ByTier {
		if slices.Contains(ends, unknownEnd) {
			return false
		}
	}
	return true
}

// answers is what the leaders have said, by tier and partition.
type answers map[model.PartitionID]tierapi.PartitionEnds

// askLeaders sends one request to each broker that leads a tiered partition.
func (w *Writer) askLeaders(ctx context.Context, img *metadata.Image) answers {
	leaders := map[int32]bool{}
	for t := range img.AllTopics() {
		for i := 0; t.Tiered() && i < len(t.Partitions); i++ {
			leaders[t.Partitions[i].Leader] = true
		}
	}
	delete(leaders, model.NoLeader)
	ctx, cancel := context.WithTimeout(ctx, endsTimeout)
	defer cancel()
	var requests sync.WaitGroup
	var mu sync.Mutex
	all := answers{}
	for leader := range leaders {
		requests.Go(func() {
			topics, _ := w.o.LogEnds(ctx, leader) // After an error its partitions are unknown, and the next round asks again.
			mu.Lock()
			defer mu.Unlock()
			for _, t := range topics {
				for index, p := range t.Partitions {
					id := model.PartitionID{Topic: t.Tier, Partition: index}
					all[id] = tierapi.PartitionEnds{Log: max(all[id].Log, p.Log), Uploaded: all[id].Uploaded || p.Uploaded}
				}
			}
		})
	}
	requests.Wait()
	return all
}

func (w *Writer) takeEnds(ctx context.Context) *Ends {
	e := &Ends{Time: time.Now().UnixMilli(), ByTier: map[model.UUID][]int64{}}
	all := w.askLeaders(ctx, w.o.Image())
	for t := range w.o.Image().AllTopics() {
		if t.Tiered() {
			e.ByTier[t.TierID] = slices.Repeat([]int64{unknownEnd}, len(t.Partitions))
		}
		if !t.Tiered() || t.TierID != t.ID {
			e.Others = append(e.Others, t.ID)
		}
	}
	lists.SortFunc(e.Others, compareIDs)
	for id, p := range all {
		for len(e.ByTier[id.Topic]) <= int(id.Partition) { // The leader has newer metadata.
			e.ByTier[id.Topic] = append(e.ByTier[id.Topic], unknownEnd)
		}
		e.ByTier[id.Topic][id.Partition] = p.Log
	}
	return e
}

// uploaded counts the partitions that have had an object.
func (a answers) uploaded() (n int) {
	for _, p := range a {
		if p.Uploaded {
			n++
		}
	}
	return n
}

// noteUploads sets Topic.Uploaded. What an earlier copy has said stays, because a leader may not have answered.
func (m *Metadata) noteUploads(a answers, earlier []Topic) {
	before := map[model.UUID][]bool{}
	for _, t := range earlier {
		before[t.TierID] = t.Uploaded
	}
	for i := range m.Topics {
		if t := &m.Topics[i]; !t.TierID.IsZero() {
			t.Uploaded = make([]bool, t.Partitions)
			copy(t.Uploaded, before[t.TierID])
			for p := range t.Partitions {
				t.Uploaded[p] = t.Uploaded[p] || a[model.PartitionID{Topic: t.TierID, Partition: p}].Uploaded
			}
		}
	}
}
