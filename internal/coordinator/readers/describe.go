package readers

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// Describe lists the readers of this broker that have tombstones left to read or have missed some, the most urgent first.
// With an error, the lists of all brokers together are incomplete.
func (s *Service) Describe(ctx context.Context, req *private.DescribeReadersRequest) (out []private.Reader, incomplete error) {
	img := s.o.Image()
	if !img.HasRemovals() {
		return nil, nil
	}
	var topics Topics
	if len(req.TopicIDs) > 0 {
		topics = Topics{}
	}
	for _, id := range req.TopicIDs {
		topics[id] = true
	}
	groups, held := lists.Sorted(req.Groups), s.heldGroups(img, topics)
	for _, name := range coordinatorTopics {
		found, err := s.coordinators[name].list(ctx, func(t *Tracker) []private.Reader {
			return append(t.describe(topics, groups), t.describeBeginners(img, held, groups)...)
		})
		if err == nil && lacksCoordinator(img.Topic(name), groups) {
			err = kerr.CoordinatorNotAvailable
		}
		out, incomplete = append(out, slices.Concat(found...)...), cmp.Or(incomplete, err)
	}
	out = s.addNotes(out, img, topics, groups, req.Clients)
	lists.SortFunc(out, func(a, b private.Reader) int {
		return cmp.Or(cmp.Compare(urgency(&a), urgency(&b)), strings.Compare(a.Who().Name, b.Who().Name), strings.Compare(a.Topic, b.Topic),
			cmp.Compare(a.Partition, b.Partition), strings.Compare(a.Client.Host, b.Client.Host))
	})
	return out, incomplete
}

// lacksCoordinator reports whether a partition of an internal topic that may have one of the groups has no leader.
func lacksCoordinator(t *metadata.Topic, groups []string) bool {
	if t == nil || len(t.Partitions) == 0 {
		return false
	}
	if t.Name == model.GroupMetadataTopic && len(groups) > 0 {
		return slices.ContainsFunc(groups, func(g string) bool {
			return t.Partitions[coordinator.PartitionFor(g, int32(len(t.Partitions)))].Leader < 0
		})
	}
	return slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool { return p.Leader < 0 })
}

// urgency orders the lists, which are cut off where they are shown. Readers that have read on come first, and then the longest holds.
// Groups that may be abandoned follow those, because there can be any number of them (readers.D5).
func urgency(r *private.Reader) int64 {
	const afterAllTimes = math.MaxInt64 / 2
	switch {
	case r.IsExpiredGroup(): // One partition of each group is enough to count the groups.
		return afterAllTimes + 2 + int64(r.Partition)
	case r.Grade == reading.Dormant && !r.Held:
		return afterAllTimes
	case r.Grade == reading.Stale && !r.Client.IsClient() && r.Offset < 0: // Its offset has expired since.
		return -1
	case r.Grade >= reading.Skipped:
		return -int64(r.Grade)
	}
	return min(cmp.Or(r.DueMs, math.MaxInt64), afterAllTimes+1)
}

// addNotes adds what only the metadata know: the clients, and the misses of offsets that have expired.
func (s *Service) addNotes(out []private.Reader, img *metadata.Image, topics Topics, groups []string, withClients bool) []private.Reader {
	if img.ReaderNoteCount() == 0 {
		return out
	}
	type place struct {
		group, topic string
		partition    int32
	}
	listed, nowMs := map[place]int{}, time.Now().UnixMilli()
	for i, r := range out {
		listed[place{r.Group, r.Topic, r.Partition}] = i
	}
	for n := range img.ReaderNotes {
		wanted := withClients
		if !n.IsClient() {
			wanted = isSelected(groups, n.Name)
		}
		if !wanted || !topics.Has(n.Topic) || !s.reports(img, n, nowMs) {
			continue
		}
		r := readerOf(img, n, nowMs)
		if i, ok := listed[place{r.Group, r.Topic, r.Partition}]; !ok || n.IsClient() {
			out = append(out, r)
		} else if r.Grade > out[i].Grade {
			out[i].Grade, out[i].MissedMs, out[i].MissedFrom = r.Grade, max(r.MissedMs, out[i].MissedMs), r.MissedFrom
		}
	}
	return out
}

// isSelected takes sorted groups, or none for all.
func isSelected(groups []string, group string) bool {
	_, found := slices.BinarySearch(groups, group)
	return found || len(groups) == 0
}

// reports tells whether this broker shows a note. That is the job of a group's coordinator, and of the leader for a client.
func (s *Service) reports(img *metadata.Image, n reading.Note, nowMs int64) bool {
	if (n.Miss.Grade == reading.None && refusedMs(n) == 0) || n.IsObsolete(nowMs) || n.IsExpiredNotice(nowMs) {
		return false
	}
	p := partitionOf(img, n.PartitionID)
	if t := img.Topic(model.GroupMetadataTopic); !n.IsClient() && t != nil && len(t.Partitions) > 0 {
		p = t.Partitions[coordinator.PartitionFor(n.Name, int32(len(t.Partitions)))]
	}
	return reporter(img, p) == s.o.NodeID && !s.policy(img, n.Topic).ignores(n.Name)
}

// reporter returns the leader of a partition, or else the first live broker, so that a report does not vanish with the leader.
func reporter(img *metadata.Image, p *metadata.Partition) int32 {
	owner := p.Leader
	for b := range img.Brokers() {
		if owner < 0 && !b.Fenced {
			owner = b.ID
		}
	}
	return owner
}

// refusedMs returns when a client was told to start over or did so, or 0 if that is acknowledged.
func refusedMs(n reading.Note) int64 {
	switch {
	case n.Read.Stage == reading.Refused && n.Read.BeganMs > n.AcknowledgedMs:
		return n.Read.BeganMs
	case n.Read.Stage == reading.Readmitted && n.Miss.Grade == reading.Possible:
		return n.Miss.AtMs
	}
	return 0
}

func readerOf(img *metadata.Image, n reading.Note, nowMs int64) private.Reader {
	r := private.Reader{Topic: img.TopicByID(n.Topic).Name, Partition: n.Partition, Offset: model.NoOffset,
		Grade: n.Miss.Grade, MissedMs: n.Miss.AtMs, MissedFrom: n.Miss.Offset, RefusedMs: refusedMs(n)}
	if !n.IsClient() {
		r.Group = n.Name
		return r
	}
	age := time.Duration(nowMs-r.MissedMs) * time.Millisecond
	if r.Client = n.Reader; r.Grade == reading.Skipped && age.Abs() < claimTime {
		r.Grade = reading.Possible
	}
	return r
}
