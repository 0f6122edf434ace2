package syncer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/internal/mirror/plan"
)

// previewWatch is the least time for which a preview watches the source for writes and commits.
const previewWatch = time.Second

const openTransactionText = "a transaction is open in %s; " + mirrorapi.OpenTransactionAdvice

// PreparePromotion takes one step of a promotion. If that has no obstacles, the ends are those of the topics to promote.
func (s *Syncer) PreparePromotion(ctx context.Context, a mirrorapi.StepArguments) (_ mirrorapi.Step, ends []mirrorapi.TopicEnds, _ error) {
	quietFor := time.Duration(a.QuietForMs) * time.Millisecond
	step, err := s.step(ctx, a, plan.AllTopics, func(ctx context.Context, r *run, l plan.Local) (mirrorapi.Step, error) {
		quiet := r.goal != nil && time.Since(r.quietSince) >= quietFor
		l, err := s.readForStep(ctx, l, a.Topics, quiet)
		if err != nil {
			return mirrorapi.Step{Obstacles: []string{textOf(err)}}, nil
		}
		newest, p := s.state.Newest, s.examine(ctx, a, l)
		if len(p.Blockers) > 0 {
			return mirrorapi.Step{}, plan.Refusal(p.Blockers)
		}
		if movement := plan.Movement(cmp.Or(r.goal, newest), newest, p.Topics); r.goal == nil || len(movement) > 0 {
			quiet, r.quietSince, r.movement = false, newest.Ended, movement
		}
		r.goal = newest
		step := mirrorapi.Step{Obstacles: slices.Concat(s.troubles(newest, l, p.Topics), s.behind(newest, l, p.Topics, true), p.Waits)}
		if len(step.Obstacles) > 0 { // The advice comes first, because only the beginning of a long list is shown.
			step.Obstacles = append(appendNote(nil, openTransactionText, plan.HeldByTransactions(l, p.Topics)), step.Obstacles...)
		}
		if !quiet {
			step.Obstacles = slices.Concat(r.movement, step.Obstacles, []string{fmt.Sprintf("the source has to be quiet for %v", quietFor)})
		}
		if len(step.Obstacles) == 0 {
			step = s.finish(ctx, newest, l, p.Topics, true)
		}
		step.Topics, step.Notes = p.Topics, append(step.Notes, p.Notes...)
		step.Notes = appendNote(step.Notes, "these groups still have members in the source: %s", newest.Reading(newest.ActiveGroups, plan.Within(p.Topics)))
		for i := 0; len(step.Obstacles) == 0 && i < len(p.Topics); i++ {
			ends = append(ends, plan.EndsOf(l.Topic(p.Topics[i]), l.Logs))
		}
		return step, nil
	})
	return step, ends, err
}

// examine finds the topics and the blockers in the newest snapshot. A promotion and its preview share it, so that they cannot disagree.
func (s *Syncer) examine(ctx context.Context, a mirrorapi.StepArguments, l plan.Local) mirrorapi.Preview {
	newest := s.state.Newest
	scope, blockers := plan.Scope(a.Topics, newest, l)
	scope, missing := plan.InSource(newest, l, scope)
	p := mirrorapi.Preview{
		Mirror: s.name, Topics: scope, Blockers: append(blockers, missing...),
		Notes: plan.SplitApplications(newest, l, scope),
	}
	if leftOut := plan.LeftOut(newest, l, scope); a.LeaveBehind {
		p.Notes = append(p.Notes, leftOut...)
	} else if len(leftOut) > 0 {
		p.Blockers = append(append(p.Blockers, "the source has records that start.from has left out. To do without them, add --leave-behind. "+
			"To copy them, remove that property with 'kbroker mirror alter', and delete the topics here"), leftOut...)
	}
	if !a.KeepLocalOffsets {
		conflicts, failure := Conflicts(ctx, s.cluster, newest, l, scope)
		if p.Blockers = append(p.Blockers, plan.DescribeConflicts(conflicts)...); failure != "" {
			p.Waits = append(p.Waits, failure)
		}
	}
	stays := func(t *metadata.Topic) bool { return t.Mirrored() && l.Selects(t.Name) && !plan.Within(scope)(t.Name) }
	if s.cluster.Config().Topics.AutoCreate && len(a.Topics) > 0 && !l.Mirror.Switched && slices.ContainsFunc(l.Image.TopicsOfMirror(l.Mirror), stays) {
		p.Notes = append(p.Notes, "until all topics are promoted, names that the mirror selects are not created automatically; "+
			"create new topics, such as those for dead letters, with 'kbroker topic create'")
	}
	return p
}

// PreviewPromotion tells what a promotion would meet now. It changes no more than a regular round.
func (s *Syncer) PreviewPromotion(ctx context.Context, a mirrorapi.StepArguments) (p mirrorapi.Preview, _ error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(a.TimeoutMs)*time.Millisecond)
	defer cancel()
	l, err := s.local()
	if err != nil {
		return p, err
	}
	var read *plan.Snapshot
	err = errors.New(cmp.Or(s.State().SourceError(), "the source has not answered in time"))
	s.inTurn(ctx, func(ctx context.Context) {
		p, err = s.preview(ctx, a, l)
		read = s.state.Newest
	})
	if err != nil {
		return p, mirrorapi.Refuse("nothing can be promoted while the source cannot be read: %s", textOf(err))
	}
	selected := &plan.Snapshot{Topics: map[string]*plan.Topic{}}
	for _, name := range p.Topics {
		selected.Topics[name] = read.Topics[name]
	}
	p.Waits = appendNote(p.Waits, openTransactionText, s.source.OpenTransactions(ctx, selected))
	settings, err := s.source.BrokerSettings(ctx)
	var unknown []string
	if p.Settings, unknown = plan.CompareSettings(settings, s.cluster.Config()); len(unknown) > 0 {
		p.SettingsError = cmp.Or(textOf(err), "the source does not show them") + ": " + strings.Join(unknown, ", ")
	}
	p.Transactions = s.source.TransactionalProducers(ctx, selected).Summary()
	return p, nil
}

func (s *Syncer) preview(ctx context.Context, a mirrorapi.StepArguments, l plan.Local) (p mirrorapi.Preview, err error) {
	if l, err = s.round(ctx, s.query(l)); err != nil {
		return p, err
	}
	before := s.state.Newest
	loop.Sleep(ctx, previewWatch, nil)
	if l, err = s.readForStep(ctx, l, a.Topics, true); err != nil {
		return p, err
	}
	newest := s.state.Newest
	p = s.examine(ctx, a, l)
	p.Blockers = append(p.Blockers, s.troubles(newest, l, p.Topics)...)
	movement := plan.Movement(before, newest, p.Topics)
	// The logs are read after the source, so the copy of a busy topic may be ahead of the snapshot.
	p.Waits = slices.Concat(movement, p.Waits, s.behind(newest, l, p.Topics, len(movement) == 0))
	p.Groups = plan.MovingGroups(newest, p.Topics)
	for _, g := range p.Groups {
		if failure := s.offsets.failed[g.Name]; failure != "" {
			p.Blockers = append(p.Blockers, failure)
		}
	}
	removals, kept, err := s.findStale(ctx, newest, l, plan.Within(p.Topics))
	if err != nil {
		p.Waits = append(p.Waits, textOf(err))
	}
	p.Notes = appendNote(p.Notes, inUseText, newest.Reading(s.state.InUse, plan.Within(p.Topics)))
	p.Notes = appendNote(p.Notes, "these groups will lose copied offsets, because the source has deleted them: %s", namesOf(removals))
	p.Notes = appendNote(p.Notes, keptText, kept)
	return p, nil
}
