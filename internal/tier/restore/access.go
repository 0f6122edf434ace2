package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/auditlog"
	"github.com/kbroker/kbroker/internal/tier/backup"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/holder"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/stamps"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
	"github.com/kbroker/kbroker/protocol/private"
)

// This file decides when the cluster may take something from another one: in a restore, and in kbroker tier take-over.

// maxOwners bounds the clusters that one takeover watches and notifies.
const maxOwners = 100

// writes reports whether the restore changes the store.
func (j *job) writes() bool { return !j.args.DryRun && !j.args.ReadOnly }

// obtainAccess comes before the first change. A read-only restore closes the store, and any other makes sure that the original has stopped.
func (j *job) obtainAccess(ctx context.Context, topics []*topic) error {
	switch {
	case j.args.ReadOnly && j.from == j.owner:
		return refuse("--read-only needs the backup of another cluster")
	case j.args.ReadOnly:
		return j.setAccess(ctx, &metadata.TierAccessRecord{Access: metadata.TierReadOnly, Origin: j.from}, j.args.DryRun)
	case j.args.DryRun:
		return nil
	case j.o.Image().TierStore().ReadOnly():
		return refuse("%v; run that first, or add --read-only", holder.ErrReadOnly)
	}
	var taken []model.PartitionID
	for _, t := range topics {
		for i := int32(0); i < max(1, min(t.Partitions, private.MaxRestoredPartitions)) && !t.TierID.IsZero(); i++ {
			taken = append(taken, model.PartitionID{Topic: t.TierID, Partition: i})
		}
	}
	if j.takes = j.from != j.owner && len(taken) > 0; !j.takes || j.args.Force {
		return nil
	}
	return j.requireStopped(ctx, j.from, taken, "Stop it, rehearse with --read-only, or add --force")
}

// mayTake refuses a manifest that a third cluster uses. One whose restore has never ended does not. Nor does one that has stopped before
// it has uploaded or saved anything of the topic: only the original's backup has its configs and offsets.
func (j *job) mayTake(ctx context.Context, m *manifest.Manifest) error {
	switch restored := m.Restored.From == j.from; {
	case m.Deleted:
		return errErased
	case !m.Exists(), m.Owner == j.from, m.Owner == j.owner, restored && awaitsLeader(m):
		return nil
	case restored && m.End == m.Restored.End && !j.args.ReadOnly:
		if unsaved, err := j.mayTakeFromSuccessor(ctx, m); unsaved || err != nil {
			return err
		}
	}
	return fmt.Errorf("partition %d belongs to another cluster; restore the topic with --from %s", m.Partition.Partition, m.Owner)
}

// successor is a cluster that has restored the same backup before.
type successor struct {
	saved source
	// watched is set once the restore has looked for signs of life, and alive is then the refusal or nil.
	watched bool
	alive   error
}

// mayTakeFromSuccessor reports whether the owner's backup lacks the topic, and then fails unless that cluster has stopped.
func (j *job) mayTakeFromSuccessor(ctx context.Context, m *manifest.Manifest) (unsaved bool, err error) {
	if err := j.successorsTurn.Acquire(ctx, 1); err != nil {
		return false, err
	}
	defer j.successorsTurn.Release(1)
	s := j.successors[m.Owner]
	if s == nil {
		s = &successor{saved: source{owner: m.Owner}}
		if err := s.saved.read(ctx, j.store); err != nil {
			return false, err
		}
		j.successors[m.Owner] = s
	}
	if slices.ContainsFunc(s.saved.Topics, func(t backup.Topic) bool { return t.TierID == m.Partition.Topic }) {
		return false, nil
	}
	if !s.watched && !j.args.DryRun && !j.args.Force {
		s.alive = j.requireStopped(ctx, m.Owner, []model.PartitionID{m.Partition}, "Stop it, or add --force")
	}
	s.watched = true
	return true, s.alive
}

// notifyOriginal makes an original that still runs refuse writes now, and not only at its next upload.
func (j *job) notifyOriginal(ctx context.Context) {
	if !j.takes {
		return
	}
	owners := []model.UUID{j.from}
	for owner, s := range j.successors {
		if s.watched && s.alive == nil {
			owners = append(owners, owner)
		}
	}
	for _, owner := range owners {
		if err := stamps.Notify(ctx, j.store, owner); err != nil {
			j.warn("if the old cluster still runs, it takes writes until its next upload: %v", err)
		}
	}
}

func (s *Service) requireStopped(ctx context.Context, owner model.UUID, partitions []model.PartitionID, remedy string) error {
	store, _, err := s.o.Open()
	if err != nil {
		return err
	}
	var manifests []string
	for _, id := range partitions[:min(len(partitions), tierapi.MaxWatched)] {
		// Whoever takes the partition over reports a manifest that cannot be read.
		if m, err := bucket.Load(ctx, store, id, nil); err == nil && m.Owner == owner {
			manifests = append(manifests, manifest.Key(id))
		}
	}
	sign, err := holder.SignOfLife(ctx, store, &s.o.Config().Tier, owner, manifests)
	if sign == "" {
		return err
	}
	return refuse("the cluster with the backup %s is running: it has just written %s. It would refuse writes to the partitions that "+
		"are taken over, and lose access to their tiered records. %s", owner, sign, remedy)
}

func (s *Service) requireCopyStopped(ctx context.Context, img *metadata.Image, claimed []tierapi.Partition) error {
	store, _, err := s.o.Open()
	if err != nil {
		return err
	}
	var manifests []string
	for _, p := range claimed[:min(len(claimed), tierapi.MaxWatched)] {
		if t := img.Topic(p.Topic); t != nil {
			manifests = append(manifests, manifest.Key(model.PartitionID{Topic: t.TierID, Partition: p.Partition}))
		}
	}
	sign, err := holder.SignOfLifeIn(ctx, store, &s.o.Config().Tier, manifests)
	if sign == "" {
		return err
	}
	return refuse("a recovered copy of this cluster is running: it has just written %s, and would claim the tier again. Stop it, or add --force", sign)
}

func (s *Service) setAccess(ctx context.Context, r *metadata.TierAccessRecord, dryRun bool) error {
	return Propose(ctx, s.o.Controller, r, dryRun)
}

// Propose asks the controller for one of the records that a RestoreMetadataRequest may have.
func Propose(ctx context.Context, controller func(context.Context, kmsg.Request) (kmsg.Response, error), r metadata.Record, dryRun bool) error {
	answer, err := controller(ctx, &private.RestoreMetadataRequest{ValidateOnly: dryRun, Records: metadata.AppendBatch(nil, []metadata.Record{r})})
	if err != nil {
		return err
	}
	resp := answer.(*private.RestoreMetadataResponse)
	if len(resp.Skipped) > 0 && resp.Skipped[0].Reason != "" {
		return refuse("%s", resp.Skipped[0].Reason)
	}
	return errorOf(resp.ErrorCode, resp.ErrorMessage)
}

// formerOwners adds the original of a copy to those that the client has named.
func formerOwners(cluster metadata.TierStore, a tierapi.Takeover) (owners []model.UUID, err error) {
	for _, text := range a.Owners {
		id, err := model.ParseUUID(text)
		if err != nil || len(owners) == maxOwners {
			return nil, refuse("%.50q is no backup id, or there are more than %d", text, maxOwners)
		}
		owners = append(owners, id)
	}
	if cluster.Access != metadata.TierOwned && !cluster.Origin.IsZero() && !slices.Contains(owners, cluster.Origin) {
		owners = append(owners, cluster.Origin)
	}
	return owners, nil
}

func tieredPartitions(img *metadata.Image) (all []model.PartitionID) {
	for t := range img.AllTopics() {
		for i := 0; i < len(t.Partitions) && t.Tiered(); i++ {
			all = append(all, model.PartitionID{Topic: t.TierID, Partition: int32(i)})
		}
	}
	return all
}

// beginTakeover serves tierapi.BeginTakeover.
func (s *Service) beginTakeover(ctx context.Context, who operation.Caller, a tierapi.Takeover) (none struct{}, err error) {
	img := s.o.Image()
	owners, err := formerOwners(img.TierStore(), a)
	if err == nil && !a.Force {
		err = inParallel(ctx, owners, func(ctx context.Context, owner model.UUID) error {
			return s.requireStopped(ctx, owner, tieredPartitions(img), "Stop it, or add --force")
		})
	}
	if err == nil && !a.Force && len(a.Claimed) > 0 {
		err = s.requireCopyStopped(ctx, img, a.Claimed)
	}
	if err != nil || a.DryRun {
		return none, err
	}
	if img.TierStore().ReadOnly() {
		if err := s.setAccess(ctx, &metadata.TierAccessRecord{Access: metadata.TierTakingOver}, false); err != nil {
			return none, err
		}
	}
	s.o.Audit.Record(auditlog.Event{
		Kind: auditlog.Change, Action: "TakeOverTier", Caller: who.Caller, ResourceType: "store", Resource: img.TierStore().Location,
		Details: auditlog.Details{"from": fmt.Sprint(owners), "force": a.Force}, Outcome: auditlog.Success,
	})
	return none, nil
}

var errLeft = errors.New("a partition is still another cluster's")

// endTakeover serves tierapi.EndTakeover.
func (s *Service) endTakeover(ctx context.Context, who operation.Caller, a tierapi.Takeover) (end tierapi.TakeoverEnd, err error) {
	if err := s.completeTakeover(ctx, a); errors.Is(err, manifest.ErrInvalid) || bucket.Damaged(err) {
		end.Left = fmt.Sprintf("a partition is left: %v; kbroker tier take-over without a topic rebuilds its manifest", err)
	} else if err != nil {
		return end, err
	}
	for t := range s.o.Image().AllTopics() {
		if s.o.Rollback.Refusal(s.o.Image(), t.Name) != nil && who.MaySee(t.Name) {
			return tierapi.TakeoverEnd{Left: fmt.Sprintf("topic %s is left: %v", t.Name, detachedTierError(t))}, nil
		}
	}
	return end, nil
}

func (s *Service) completeTakeover(ctx context.Context, a tierapi.Takeover) error {
	if err := s.o.AwaitWritable(ctx); err != nil {
		return err
	}
	img := s.o.Image()
	store, own, err := s.o.Open()
	owners, invalid := formerOwners(img.TierStore(), a)
	if err := cmp.Or(err, invalid); err != nil {
		return err
	}
	err = inParallel(ctx, owners, func(ctx context.Context, owner model.UUID) error { return stamps.Notify(ctx, store, owner) })
	if err != nil || img.TierStore().Access == metadata.TierOwned {
		return err
	}
	// The client may have named only some topics, or not see all.
	err = inParallel(ctx, tieredPartitions(img), func(ctx context.Context, id model.PartitionID) error {
		m, err := bucket.Load(ctx, store, id, nil)
		if err == nil && m.Exists() && m.Owner != own {
			return errLeft
		}
		return err
	})
	switch {
	case errors.Is(err, errLeft):
		return nil
	case err != nil:
		return err
	}
	return s.setAccess(ctx, &metadata.TierAccessRecord{Access: metadata.TierOwned}, false)
}
