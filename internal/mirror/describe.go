package mirror

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/internal/mirror/follow"
	"github.com/kbroker/kbroker/internal/mirror/plan"
	"github.com/kbroker/kbroker/internal/mirror/syncer"
)

func (s *Service) list(context.Context, operation.Caller, struct{}) ([]mirrorapi.Summary, error) {
	img, all := s.o.Image(), []mirrorapi.Summary{}
	for m := range img.Mirrors() {
		all = append(all, summarize(img, m, s.syncState(m.Name)))
	}
	return all, nil
}

func (s *Service) mirrored(_ context.Context, who operation.Caller, _ struct{}) (map[string]string, error) {
	mirrors := map[string]string{}
	for t := range s.o.Image().AllTopics() {
		if t.Mirrored() && who.MaySee(t.Name) {
			mirrors[t.Name] = t.MirroredBy()
		}
	}
	return mirrors, nil
}

func summarize(img *metadata.Image, m *metadata.Mirror, state *syncer.State) mirrorapi.Summary {
	counts := map[metadata.MirrorState]int{}
	for _, t := range img.TopicsOfMirror(m) {
		counts[t.Mirror.State]++
	}
	return mirrorapi.Summary{
		Name: m.Name, Source: m.Properties[metadata.MirrorBootstrapKey], SourceClusterID: m.SourceClusterID, Paused: m.Paused,
		SourceError: state.SourceError(),
		Following:   counts[metadata.MirrorFollowing], Stopped: counts[metadata.MirrorStopped], Promoted: counts[metadata.MirrorPromoted],
	}
}

// inspect finds the selected topics, and asks their leaders.
func (s *Service) inspect(ctx context.Context, a mirrorapi.Selection) (l plan.Local, topics []*metadata.Topic, err error) {
	l.Image = s.o.Image()
	if l.Mirror, err = mirrorapi.Find(l.Image, a.Mirror); err != nil {
		return l, nil, err
	}
	if topics, err = mirrorapi.FindTopics(l.Image, l.Mirror, a.Topics); err != nil {
		return l, nil, err
	}
	l.Logs = s.cluster.Logs(ctx, l.Image, mirrorapi.LogsArguments{Mirror: a.Mirror})
	return l, topics, nil
}

func namesOf(topics []*metadata.Topic) []string {
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.Name
	}
	return names
}

func (s *Service) describe(ctx context.Context, who operation.Caller, a mirrorapi.Selection) (mirrorapi.Description, error) {
	l, topics, err := s.inspect(ctx, a)
	if err != nil {
		return mirrorapi.Description{}, err
	}
	state, selects := s.syncState(a.Mirror), named(a)
	l.Shows = func(topic string) bool { return selects(topic) && who.MaySee(topic) }
	d := mirrorapi.Description{
		Summary: summarize(l.Image, l.Mirror, state), Properties: l.Mirror.Properties.Shown(), Sync: state.Describe(l), Topics: []mirrorapi.Topic{},
	}
	d.Sync.Broker = syncingBroker(l.Image)
	for name := range state.Skipped {
		if selects(name) && l.Topic(name) == nil && !who.MaySee(name) {
			d.HiddenTopics++
		}
	}
	for _, t := range topics {
		if who.MaySee(t.Name) {
			d.Topics = append(d.Topics, describeTopic(t, l.Logs, state.Newest))
		} else {
			d.HiddenTopics++
		}
	}
	return d, nil
}

// describeTopic completes what the leaders know with the last snapshot, which may be nil. They do not watch a stopped topic's source.
func describeTopic(t *metadata.Topic, logs plan.Logs, newest *plan.Snapshot) mirrorapi.Topic {
	d := mirrorapi.Topic{Name: t.Name, State: t.Mirror.State, Reason: t.Mirror.Reason, Detail: t.Mirror.Detail}
	for i := range int32(len(t.Partitions)) {
		tp := model.TopicPartition{Topic: t.Name, Partition: i}
		p := logs[tp]
		if p == nil {
			p = new(unknownPartition(t, i))
			p.Waiting = &mirrorapi.Waiting{Cause: string(follow.Local), Detail: "it has no leader in this cluster that answers"}
		}
		if end := newest.End(tp); t.Mirrored() && end > p.SourceEnd && p.End != mirrorapi.Unknown {
			if p.SourceEnd == mirrorapi.Unknown {
				p.SourceEnd, p.LagRecords = p.End, 0
			}
			p.LagRecords += max(0, end-max(p.SourceEnd, p.End))
			p.SourceEnd = end
		}
		d.LagRecords = ifKnown(d.LagRecords, p.LagRecords, d.LagRecords+p.LagRecords)
		d.LagSeconds = ifKnown(d.LagSeconds, p.LagSeconds, max(d.LagSeconds, p.LagSeconds))
		d.Partitions = append(d.Partitions, *p)
	}
	return d
}

func ifKnown(a, b, combined int64) int64 {
	if a == mirrorapi.Unknown || b == mirrorapi.Unknown {
		return mirrorapi.Unknown
	}
	return combined
}

func (s *Service) exposed(ctx context.Context, who operation.Caller, a mirrorapi.Selection) (mirrorapi.Exposure, error) {
	state := s.syncState(a.Mirror) // before the logs, which must not be older
	l, topics, err := s.inspect(ctx, a)
	if err != nil {
		return mirrorapi.Exposure{}, err
	}
	scope := namesOf(topics)
	l.Shows = who.MaySee
	e := state.Exposure(l, scope)
	last := state.Newest
	if state.Applied != nil && last.GroupsErr != nil { // A failing source may have listed only some groups.
		last = state.Applied
	}
	const patience = 3 * time.Second // A coordinator that does not answer must not prevent a failover.
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	e.Conflicts, e.ConflictsError = syncer.Conflicts(ctx, s.cluster, last, l, slices.DeleteFunc(scope, func(name string) bool { return !who.MaySee(name) }))
	return e, nil
}

func (s *Service) unwritable(ctx context.Context, who operation.Caller, a mirrorapi.Selection) (partitions []string, _ error) {
	l, topics, err := s.inspect(ctx, a)
	if len(a.Topics) == 0 {
		l.Shows = who.MaySee
	}
	for _, t := range topics {
		for i := range t.Partitions {
			// This broker's metadata may not show the promotion yet.
			if pending := t.Following() || (!t.Mirrored() && l.Logs.Of(t.Name, i) == nil); pending {
				partitions = append(partitions, l.About(t.Name, fmt.Sprintf("%s-%d", t.Name, i))...)
			}
		}
	}
	return partitions, err
}

func (s *Service) promotions(ctx context.Context, who operation.Caller, clusterID string) (map[string]mirrorapi.Promotion, error) {
	img, found := s.o.Image(), map[string]mirrorapi.Promotion{}
	if err := img.Policy().RequireOwnControllers("mirrors"); err != nil {
		return nil, mirrorapi.Refuse("%v", err)
	}
	logs := s.cluster.Logs(ctx, img, mirrorapi.LogsArguments{})
	for t := range img.AllTopics() {
		if t.Mirror == nil || t.Mirrored() || t.Mirror.SourceClusterID != clusterID || !who.MaySee(t.Name) {
			continue
		}
		p := mirrorapi.Promotion{ID: t.ID, SourceID: t.Mirror.SourceID, Ends: slices.Repeat([]int64{mirrorapi.Unknown}, len(t.Partitions))}
		if m := img.Mirror(t.Mirror.Name); m != nil && m.Has(t) {
			p.Mirror = m.Name
		}
		for i := range t.Partitions {
			if log := logs.Of(t.Name, i); log != nil {
				if p.Ends[i] = log.MirroredEnd; log.Incomplete {
					p.Doubt = fmt.Sprintf("the source's copy of partition %d was incomplete at its failover", i)
				}
			}
		}
		for i := range int32(len(t.Partitions)) { // An adopted log would follow this log start, and delete the only copy of older records.
			if begin := t.PartitionMirror(i).BeginOffset; begin > 0 {
				p.Doubt = fmt.Sprintf("the source's copy of partition %d has left out the offsets below %d", i, begin)
			}
		}
		if t.Mirror.Reason == metadata.StopDiverged {
			p.Doubt = "the source's copy had diverged before its failover"
		}
		found[t.Name] = p
	}
	return found, nil
}
