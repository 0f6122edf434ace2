package syncer

import (
	"context"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/internal/mirror/plan"
)

// removeStale deletes the copied offsets in the selected topics that the source has deleted. kept is that of findStale.
func (s *Syncer) removeStale(ctx context.Context, applied *plan.Snapshot, l plan.Local, selects func(string) bool) (kept []string, failure string) {
	removals, kept, err := s.findStale(ctx, applied, l, selects)
	if err != nil {
		return nil, textOf(err)
	}
	inUse, failure := s.send(ctx, removals)
	if len(removals) > 0 && failure == "" {
		s.logger.Info("the mirror has removed copied offsets that its source no longer has", zap.Strings("groups", lists.Without(namesOf(removals), inUse)))
	}
	return append(kept, inUse...), failure
}

// findStale returns the removals of the copied offsets that a snapshot lacks, once the source has confirmed that. kept names the
// groups that keep an offset which the snapshot lacks. It asks the coordinators, because the offsets may be older than this Syncer.
func (s *Syncer) findStale(
	ctx context.Context, snapshot *plan.Snapshot, l plan.Local, selects func(topic string) bool,
) (removals []mirrorapi.GroupOffsets, kept []string, _ error) {
	here, err := s.cluster.Groups(ctx, mirrorapi.LocalGroupsArguments{Mirror: s.name})
	if err != nil {
		return nil, nil, err
	}
	stale, kept := plan.Leftovers(snapshot, l, here, selects)
	there, err := s.source.LookUpGroups(ctx, lists.SortedKeys(stale))
	if err != nil {
		return nil, nil, err
	}
	// A group also loses its offsets when their topic is deleted or hidden. The copy stays then, and so do the offsets.
	var names []string
	for group := range there {
		names = append(names, stale[group].Topics(plan.AllTopics)...)
	}
	topics, err := s.source.LookUpTopics(ctx, l.Mirror.SourceClusterID, slices.Compact(lists.Sorted(names)))
	if err != nil {
		return nil, nil, err
	}
	for _, group := range lists.SortedKeys(stale) {
		removal := mirrorapi.GroupOffsets{Group: group, Action: mirrorapi.RemoveCopies}
		for tp, o := range stale[group] {
			t, presence := l.Topic(tp.Topic), topics[tp.Topic]
			if _, has := there[group][tp]; has {
				return nil, nil, fmt.Errorf("group %.250q has offsets in the source again, which have not been copied yet", group)
			}
			if there[group] != nil && presence.Exists && !presence.Lacks(t) {
				removal.Offsets = append(removal.Offsets, mirrorapi.Offset{TopicID: t.ID, Partition: tp.Partition, Offset: o.Offset})
			}
		}
		if len(removal.Offsets) > 0 {
			removals = append(removals, removal)
		}
		if len(removal.Offsets) < len(stale[group]) {
			kept = append(kept, group)
		}
	}
	return removals, slices.Compact(lists.Sorted(kept)), nil
}

func namesOf(groups []mirrorapi.GroupOffsets) (names []string) {
	for _, g := range groups {
		names = append(names, g.Group)
	}
	return names
}
