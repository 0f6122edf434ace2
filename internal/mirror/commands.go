package mirror

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/internal/mirror/plan"
	"github.com/kbroker/kbroker/internal/security/auditlog"
	"github.com/kbroker/kbroker/protocol"
)

// audit records what an operator has asked for, and its outcome.
func (s *Service) audit(who operation.Caller, action, mirror string, details auditlog.Details, err error) {
	s.o.Audit.RecordChange(who.Caller, action, "mirror", mirror, details, protocol.CodeOf(err), protocol.MessageOf(err))
	if err == nil {
		s.o.Logger.Info("a mirror was changed", zap.String("mirror", mirror), zap.String("action", action))
	}
}

// commit has the controller make a change, and waits until the brokers that answer act on it. So a paused topic stands still when
// the command returns.
func (s *Service) commit(ctx context.Context, m *metadata.Mirror, change mirrorapi.Change) (mirrorapi.Changed, error) {
	changed, err := s.cluster.Change(ctx, m, change)
	if err == nil {
		img := s.o.Image()
		s.cluster.Logs(ctx, img, mirrorapi.LogsArguments{Mirror: m.Name, MetadataOffset: img.Offset()})
	}
	return changed, err
}

// changeTopics makes a change that needs nothing from the source.
func (s *Service) changeTopics(
	ctx context.Context, who operation.Caller, action string, a mirrorapi.Selection, change mirrorapi.Change,
) (changed mirrorapi.Changed, err error) {
	m, err := mirrorapi.Find(s.o.Image(), a.Mirror)
	if err == nil {
		changed, err = s.commit(ctx, m, change)
	}
	s.audit(who, action, a.Mirror, auditlog.Details{"topics": append([]string{}, a.Topics...)}, err)
	return changed, err
}

func (s *Service) pause(ctx context.Context, who operation.Caller, a mirrorapi.Selection) (mirrorapi.Changed, error) {
	return s.changeTopics(ctx, who, "PauseMirror", a, mirrorapi.Change{Pause: &mirrorapi.TopicNames{Names: a.Topics}})
}

func (s *Service) failOver(ctx context.Context, who operation.Caller, a mirrorapi.Selection) (mirrorapi.Changed, error) {
	return s.changeTopics(ctx, who, "FailOverMirror", a, mirrorapi.Change{FailOver: &mirrorapi.TopicNames{Names: a.Topics}})
}

func (s *Service) delete(ctx context.Context, who operation.Caller, a mirrorapi.Selection) (existed bool, err error) {
	if s.o.Image().Mirror(a.Mirror) == nil {
		return false, nil
	}
	_, err = s.changeTopics(ctx, who, "DeleteMirror", a, mirrorapi.Change{Delete: true})
	return true, err
}

func (s *Service) alter(ctx context.Context, who operation.Caller, a mirrorapi.AlterArguments) (changed mirrorapi.Altered, err error) {
	if !a.DryRun {
		defer func() {
			s.audit(who, "AlterMirror", a.Mirror, auditlog.Details{"set": a.Set.Shown(), "delete": a.Delete}, err)
		}()
	}
	m, err := mirrorapi.Find(s.o.Image(), a.Mirror)
	if err != nil {
		return changed, err
	}
	next, err := plan.Altered(m.Properties, a)
	if err != nil {
		return changed, err
	}
	if !maps.Equal(next.Source(), m.Properties.Source()) {
		client, clusterID, err := s.connect(ctx, m.Name, next)
		if err != nil {
			return changed, err
		}
		if client.Close(); clusterID != m.SourceClusterID {
			return changed, mirrorapi.Refuse("the cluster at that address has the id %.50q, but mirror %s follows %s; "+
				"another cluster needs a new mirror", clusterID, m.Name, m.SourceClusterID)
		}
	}
	if a.MayAddTopics() {
		var unmeasured error
		if changed.Added, changed.Size, unmeasured = s.measureAddition(ctx, m, next); unmeasured != nil {
			changed.SizeError = unmeasured.Error()
		}
	}
	change := mirrorapi.Change{Properties: &mirrorapi.NewProperties{Previous: m.Properties, Next: next}, ValidateOnly: a.DryRun}
	changed.Changed, err = s.commit(ctx, m, change)
	return changed, err
}

func (s *Service) wait(ctx context.Context, who operation.Caller, a mirrorapi.StepArguments) (mirrorapi.Step, error) {
	_, own, err := s.syncerOf(a.Mirror)
	if err != nil {
		return mirrorapi.Step{}, err
	}
	return own.Wait(ctx, a, who.MaySee)
}

func (s *Service) promote(ctx context.Context, who operation.Caller, a mirrorapi.StepArguments) (mirrorapi.Step, error) {
	m, own, err := s.syncerOf(a.Mirror)
	if err != nil {
		return mirrorapi.Step{}, err
	}
	if step, done := promotedAlready(s.o.Image(), m, a.Topics); done { // A repetition needs no source.
		return step, nil
	}
	step, ends, err := own.PreparePromotion(ctx, a)
	if err != nil || len(ends) == 0 {
		return step, err
	}
	_, err = s.cluster.Change(ctx, m, mirrorapi.Change{Promote: ends})
	if errors.Is(err, kerr.NotLeaderForPartition) || errors.Is(err, kerr.UnknownTopicID) {
		return mirrorapi.Step{Obstacles: []string{*protocol.MessageOf(err)}}, nil
	}
	s.audit(who, "PromoteMirror", a.Mirror, auditlog.Details{"topics": step.Topics}, err)
	after, _ := promotedAlready(s.o.Image(), m, a.Topics)
	step.Notes = append(step.Notes, after.Notes...)
	return step, err
}

func (s *Service) previewPromotion(ctx context.Context, _ operation.Caller, a mirrorapi.StepArguments) (mirrorapi.Preview, error) {
	m, own, err := s.syncerOf(a.Mirror)
	if err != nil {
		return mirrorapi.Preview{}, err
	}
	p, err := own.PreviewPromotion(ctx, a)
	before, _ := promotedAlready(s.o.Image(), m, a.Topics)
	p.Notes = append(p.Notes, before.Notes...)
	return p, err
}

// acknowledge does not read the source again, so that it accepts no record that has not been reported.
func (s *Service) acknowledge(ctx context.Context, who operation.Caller, a mirrorapi.Selection) (late []mirrorapi.LateWrite, err error) {
	m, own, err := s.syncerOf(a.Mirror)
	if err != nil {
		return nil, err
	}
	state, l := own.State(), plan.Local{Image: s.o.Image(), Mirror: m, Shows: named(a)}
	isLate := func(name string) bool { return state.Skipped[name].Reason == plan.Late }
	if _, err = mirrorapi.FindTopics(l.Image, m, slices.DeleteFunc(slices.Clone(a.Topics), isLate)); err != nil {
		return nil, err
	}
	if state.Newest == nil {
		return nil, mirrorapi.Refuse("the late writes are not known: %s", cmp.Or(state.SourceError(), "the source has not been read yet"))
	}
	if late = plan.Unacknowledged(state.LateWrites, state.Newest, l); len(late) > 0 {
		_, err = s.cluster.Change(ctx, m, mirrorapi.Change{Acknowledge: plan.Acknowledgements(late, state.Newest, l)})
		s.audit(who, "AcknowledgeLateWrites", a.Mirror, auditlog.Details{"writes": late}, err)
	}
	return late, err
}

// named selects the topics of a command.
func named(a mirrorapi.Selection) func(topic string) bool {
	if len(a.Topics) == 0 {
		return plan.AllTopics
	}
	return plan.Within(lists.Sorted(a.Topics))
}

// promotedAlready reports whether a promotion has nothing left to do. That of a whole mirror leaves the excluded topics out.
func promotedAlready(img *metadata.Image, m *metadata.Mirror, names []string) (step mirrorapi.Step, done bool) {
	topics, _ := mirrorapi.FindTopics(img, m, names) // An unknown name is the syncer's to judge.
	var excluded []string
	for _, t := range topics {
		if !t.Mirrored() {
			step.Topics = append(step.Topics, t.Name)
		} else if len(names) == 0 && !img.MirrorSelects(m, t.Name) {
			excluded = append(excluded, t.Name)
		}
	}
	if step.Notes = []string{mirrorapi.NotCopied}; len(excluded) > 0 {
		step.Notes = slices.Insert(step.Notes, 0, "these topics are excluded from the mirror, and stay read-only: "+mirrorapi.Some(excluded))
	}
	return step, len(step.Topics) > 0 && len(step.Topics)+len(excluded) == len(topics)
}
