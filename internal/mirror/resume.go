package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/internal/mirror/plan"
	"github.com/kbroker/kbroker/internal/mirror/survey"
	"github.com/kbroker/kbroker/internal/security/auditlog"
	"github.com/kbroker/kbroker/protocol"
)

// undoTimeout bounds each part of undoing a promotion: the first check, the one that producers are locked out for, and the way back.
const undoTimeout = 10 * time.Second

// resume leaves promoted topics alone unless it is asked for them. Otherwise the end of a pause would lock out the applications that
// have moved here and have not written yet.
func (s *Service) resume(ctx context.Context, who operation.Caller, a mirrorapi.ResumeArguments) (changed mirrorapi.Changed, err error) {
	img, selects := s.o.Image(), named(a.Selection)
	u := &undoing{cluster: s.cluster, keepLocalOffsets: a.KeepLocalOffsets}
	defer func() {
		s.audit(who, "ResumeMirror", a.Mirror, auditlog.Details{"topics": append([]string{}, a.Topics...), "promoted": namesOf(u.topics)}, err)
	}()
	if u.mirror, err = mirrorapi.Find(img, a.Mirror); err != nil {
		return changed, err
	}
	var staying []string
	for _, t := range img.TopicsOfMirror(u.mirror) {
		switch {
		case !selects(t.Name), t.Mirrored() && !t.Resuming():
		case t.Resuming(), a.Promoted, len(a.Topics) > 0:
			u.topics = append(u.topics, t)
		default:
			staying = append(staying, t.Name)
		}
	}
	if len(u.topics) > 0 {
		if err := s.undoPromotions(ctx, u, slices.DeleteFunc(slices.Clone(a.Topics), plan.Within(namesOf(u.topics)))); err != nil {
			return changed, err
		}
	}
	changed, err = s.commit(ctx, u.mirror, mirrorapi.Change{Resume: &mirrorapi.TopicNames{Names: a.Topics}})
	changed.Topics, changed.Notes = append(changed.Topics, namesOf(u.topics)...), u.verdict.Notes
	if len(staying) > 0 {
		changed.Notes = append(changed.Notes, "these topics stay promoted unless you name them or add --promoted: "+mirrorapi.Some(staying))
	}
	return changed, err
}

// undoPromotions changes nothing unless the other topics of the command can be resumed too.
func (s *Service) undoPromotions(ctx context.Context, u *undoing, others []string) error {
	_, r, err := s.connected(u.mirror.Name)
	if err == nil && len(others) > 0 {
		_, err = s.cluster.Change(ctx, u.mirror, mirrorapi.Change{Resume: &mirrorapi.TopicNames{Names: others}, ValidateOnly: true})
	}
	if err != nil {
		return err
	}
	u.source, err = r.survey.Read(ctx, survey.Query{
		ClusterID: u.mirror.SourceClusterID, Topic: plan.Within(namesOf(u.topics)), Group: u.mirror.Settings.SelectsGroup,
		Configs: func(string, int) bool { return false }, Starts: true,
	})
	if err == nil {
		err = u.source.GroupsErr
	}
	if err == nil {
		err = u.advance(ctx, u.begin)
	}
	ctx = context.WithoutCancel(ctx) // A command that is killed must not leave the topics without any writer.
	if err == nil {
		err = u.advance(ctx, u.finish)
	}
	if err != nil {
		return u.cancel(ctx, err)
	}
	u.verdict.Notes = append(u.verdict.Notes, "the promotion is undone; restart the clients with the address of the source")
	return nil
}

// undoing is one request to undo the promotion of some topics (mirror.R5).
type undoing struct {
	cluster *cluster
	mirror  *metadata.Mirror
	// topics are sorted by name.
	topics           []*metadata.Topic
	keepLocalOffsets bool
	source           *plan.Snapshot
	// verdict and ends are the results of the last check.
	verdict plan.Undo
	ends    []mirrorapi.TopicEnds
}

// advance makes a change once a check has passed. It tries both again while leaders or coordinators change.
func (u *undoing) advance(ctx context.Context, change func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, undoTimeout)
	defer cancel()
	for pause := time.Duration(0); ; {
		err := u.check(ctx)
		if err == nil {
			err = change(ctx)
		}
		pause = loop.Backoff(pause, 20*time.Millisecond, time.Second)
		if err == nil || errors.Is(err, kerr.InvalidRequest) || !loop.Sleep(ctx, pause, nil) {
			return err
		}
	}
}

func (u *undoing) check(ctx context.Context) error {
	l := plan.Local{Image: u.cluster.Image(), Mirror: u.mirror}
	var scope []string
	for _, before := range u.topics {
		if t := l.Image.TopicByID(before.ID); !u.mirror.Has(t) {
			return mirrorapi.Refuse("topic %s has been deleted meanwhile", before.Name)
		} else if !t.Mirrored() || t.Resuming() { // Otherwise an attempt whose response was lost has succeeded.
			scope = append(scope, t.Name)
		}
	}
	l.Logs = u.cluster.Logs(ctx, l.Image, mirrorapi.LogsArguments{Mirror: u.mirror.Name, MetadataOffset: l.Image.Offset()})
	groups, err := u.cluster.Groups(ctx, mirrorapi.LocalGroupsArguments{Mirror: u.mirror.Name, Promoted: true})
	u.verdict, u.ends = plan.JudgeUndo(u.source, l, scope, groups, u.keepLocalOffsets), nil
	if err = cmp.Or(plan.Refusal(u.verdict.Blockers), err); err != nil {
		return err
	}
	if len(u.verdict.Waits) > 0 {
		return errors.New(mirrorapi.Some(u.verdict.Waits))
	}
	for _, name := range scope {
		u.ends = append(u.ends, plan.EndsOf(l.Topic(name), l.Logs))
	}
	return nil
}

func (u *undoing) begin(ctx context.Context) error {
	_, err := u.cluster.Change(ctx, u.mirror, mirrorapi.Change{BeginUndo: u.ends})
	return err
}

// finish tags only offsets that are still as the check has seen them. A later commit stays the group's own, so no copy replaces it,
// and the next promotion names it.
func (u *undoing) finish(ctx context.Context) error {
	failed := u.cluster.CopyOffsets(ctx, u.verdict.Tags).Failed
	if groups := lists.SortedKeys(failed); len(groups) > 0 {
		return fmt.Errorf("the offsets of group %.250q cannot be changed: %s", groups[0], failed[groups[0]])
	}
	_, err := u.cluster.Change(ctx, u.mirror, mirrorapi.Change{FinishUndo: u.ends})
	return err
}

// cancel lets the producers back in, and returns the error for the operator.
func (u *undoing) cancel(ctx context.Context, cause error) error {
	ctx, cancel := context.WithTimeout(ctx, undoTimeout)
	defer cancel()
	var ids []model.UUID
	for _, t := range u.topics {
		ids = append(ids, t.ID)
	}
	_, err := u.cluster.Change(ctx, u.mirror, mirrorapi.Change{CancelUndo: ids})
	img := u.cluster.Image()
	if err != nil || slices.ContainsFunc(ids, func(id model.UUID) bool { return img.TopicByID(id).Mirrored() }) {
		return fmt.Errorf("undoing the promotion was interrupted (%s): %w", *protocol.MessageOf(cause), kerr.RequestTimedOut)
	}
	u.cluster.Logs(ctx, img, mirrorapi.LogsArguments{Mirror: u.mirror.Name, MetadataOffset: img.Offset()}) // The leaders take writes after this.
	return mirrorapi.Refuse("the topics stay promoted: %s", *protocol.MessageOf(cause))
}
