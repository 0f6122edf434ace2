package mirror

import (
	"context"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/internal/metadata/protection"
	"github.com/kbroker/kbroker/internal/mirror/plan"
	"github.com/kbroker/kbroker/internal/mirror/syncer"
	"github.com/kbroker/kbroker/internal/security/auditlog"
)

// prune asks the source in the request that deletes, and deletes by topic id. So it cannot hit a later topic of the same name.
func (s *Service) prune(ctx context.Context, who operation.Caller, a mirrorapi.PruneArguments) (mirrorapi.Pruned, error) {
	result := mirrorapi.Pruned{Mirror: a.Mirror, Topics: []mirrorapi.PrunedTopic{}, Undecided: map[string]string{}}
	_, r, err := s.connected(a.Mirror)
	if err != nil {
		return result, err
	}
	l, topics, err := s.inspect(ctx, a.Selection)
	if err != nil {
		return result, err
	}
	topics = slices.DeleteFunc(topics, func(t *metadata.Topic) bool { return !t.Mirrored() || t.Resuming() })
	found, err := r.survey.LookUpTopics(ctx, l.Mirror.SourceClusterID, namesOf(topics))
	if err != nil {
		return result, mirrorapi.Refuse("nothing is pruned while the source cannot be asked: %v", err)
	}
	var ids []model.UUID
	for _, t := range topics {
		if p := found[t.Name]; p.Doubt != "" {
			result.Undecided[t.Name] = p.Doubt
		} else if p.Lacks(t) && protection.Covers(l.Image, t.Name) {
			result.Undecided[t.Name] = protection.Key + " is true here, and has to be set to false first"
		} else if p.Lacks(t) {
			ids = append(ids, t.ID)
			result.Topics = append(result.Topics,
				mirrorapi.PrunedTopic{Name: t.Name, Partitions: len(t.Partitions), Offsets: lengthOf(t, l.Logs), Recreated: p.Exists})
		}
	}
	if !a.Execute {
		return result, nil
	}
	deleted, err := s.deleteCopies(ctx, who, l, ids)
	result.Executed = true
	result.Topics = slices.DeleteFunc(result.Topics, func(t mirrorapi.PrunedTopic) bool { return !plan.Within(deleted)(t.Name) })
	return result, err
}

// deleteCopies returns the names of the deleted topics in the order of their ids.
func (s *Service) deleteCopies(ctx context.Context, who operation.Caller, l plan.Local, ids []model.UUID) (deleted []string, _ error) {
	for chunk := range slices.Chunk(ids, syncer.TopicsPerChange) {
		changed, err := s.commit(ctx, l.Mirror, mirrorapi.Change{Prune: chunk})
		if s.audit(who, "PruneMirror", l.Mirror.Name, auditlog.Details{"topics": changed.Topics}, err); err != nil {
			return nil, err
		}
		deleted = append(deleted, changed.Topics...)
	}
	return deleted, nil
}

func lengthOf(t *metadata.Topic, logs plan.Logs) (offsets int64) {
	for i := range t.Partitions {
		log := logs.Of(t.Name, i)
		if log == nil {
			return mirrorapi.Unknown
		}
		offsets += log.End - log.Start
	}
	return offsets
}
