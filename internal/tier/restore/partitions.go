package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/internal/tier/rebuild"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
	"github.com/kbroker/kbroker/protocol/private"
)

// maxLossesNamed bounds the length of a refusal. A dry run with --give-up-missing names all.
const maxLossesNamed = 5

var (
	errErased          = errors.New("its tier was deleted after the metadata were saved")
	errErasedByAnother = fmt.Errorf("%w, by a cluster that had taken it over", errErased)
)

// partition is one partition of a topic that is restored. Its manifest is absent if the topic was not tiered.
type partition struct {
	bucket.Stored
	name model.TopicPartition
	// sequence counts the names of new objects.
	sequence           uint32
	committed, aborted int
	// stored is the manifest as the store has it, and damage says why that cannot be used. rebuilt is nil if it fits the objects.
	stored  bucket.Stored
	damage  error
	rebuilt *rebuild.Result
	// outdated is set with damage, and if the objects prove that there was a later manifest than stored.
	outdated bool
	// holes are the entries without an object. incomplete stays set when those at the end are removed.
	holes      []manifest.Object
	incomplete bool
}

// loadPartitions returns the partitions of a topic as they are to be restored.
func (j *job) loadPartitions(ctx context.Context, t *topic) ([]*partition, error) {
	partitions, err := j.surveyPartitions(ctx, t)
	if err != nil || t.TierID.IsZero() {
		return partitions, err
	}
	var losses []string
	for _, p := range partitions {
		if err := j.mayTake(ctx, p.stored.Manifest); err != nil {
			return nil, err
		}
		if err := j.mayKeepManifest(t, p); err != nil {
			return nil, err
		}
		if j.args.ReadOnly { // Its leader reads the manifest that the store has.
			p.Stored, p.rebuilt = p.stored, nil
		}
		if t.existing == nil {
			losses = append(losses, j.losses(t, p)...)
		} else if p.Stored = p.stored; p.damage != nil { // Its leaders know more than the store.
			return nil, fmt.Errorf("%w; run kbroker tier check %s --rewrite-manifests", p.damage, t.existing.Name)
		}
	}
	if n := len(losses); n > 0 && !j.args.GiveUpMissing { // restore.RS6
		if n > maxLossesNamed {
			losses = append(losses[:maxLossesNamed], fmt.Sprintf("and %d more", n-maxLossesNamed))
		}
		return nil, fmt.Errorf("objects are missing: %s. Complete the copy of the bucket, or add --give-up-missing to end each "+
			"partition at its last complete object and skip earlier holes", strings.Join(losses, "; "))
	}
	for _, loss := range losses {
		j.warn("given up: %s", loss)
		j.warn("%s", tierapi.EffectOfAHole)
	}
	for i := 0; i < len(partitions) && t.existing == nil; i++ {
		j.accept(partitions[i])
	}
	return partitions, nil
}

// mayKeepManifest checks the stored manifest for the restores that do not rebuild it: a read-only one, and one of a topic that exists.
func (j *job) mayKeepManifest(t *topic, p *partition) error {
	longer := p.End > p.stored.End
	switch {
	case j.args.ReadOnly && (p.outdated || p.incomplete):
		return fmt.Errorf("%s needs a repair, which a read-only restore cannot make; run kbroker tier check on the old cluster. "+
			"If that is gone, run kbroker tier take-over, and restore without --read-only", p.name)
	case j.args.ReadOnly && longer: // The original may be about to add them.
		j.warn("the manifest of %s does not have the uploaded offsets %d to %d yet; kbroker tier take-over adds them", p.name, p.stored.End, p.End-1)
	case t.existing != nil && p.stored.Exists() && p.stored.Owner != j.owner && (p.outdated || longer):
		return fmt.Errorf("the manifest of %s lacks some of its objects; run kbroker tier take-over %s, which rebuilds it", p.name, t.existing.Name)
	}
	return nil
}

// surveyPartitions sets t.reach. It includes the partitions that were added after the backup.
func (j *job) surveyPartitions(ctx context.Context, t *topic) (partitions []*partition, err error) {
	count := t.Partitions
	if !t.TierID.IsZero() {
		stored, err := storedPartitions(ctx, j.store, t.TierID, count)
		if err != nil {
			return nil, err
		}
		count = slices.Max(append(stored, count-1)) + 1
	}
	if count > private.MaxRestoredPartitions {
		return nil, fmt.Errorf("it has %d partitions, and at most %d can be restored", count, private.MaxRestoredPartitions)
	}
	for i := range count {
		partitions = append(partitions, &partition{
			Stored: bucket.Stored{Manifest: manifest.Absent(model.PartitionID{Topic: t.TierID, Partition: i})},
			name:   model.TopicPartition{Topic: t.Name, Partition: i},
		})
	}
	if t.TierID.IsZero() {
		return partitions, nil
	}
	if err := inParallel(ctx, partitions, j.surveyPartition); err != nil {
		return nil, err
	}
	for _, p := range partitions {
		t.reach = append(t.reach, reachOf(p, j.from))
	}
	return partitions, nil
}

// surveyPartition gives p the manifest that its objects imply, with the version of the one in the store.
func (j *job) surveyPartition(ctx context.Context, p *partition) error {
	remains, err := rebuild.Survey(ctx, j.store, p.Partition)
	if err != nil {
		return err
	}
	if p.Stored, p.stored, p.damage = remains.Stored, remains.Stored, remains.Damage; p.Deleted && p.Owner != j.from {
		return errErasedByAnother
	} else if p.Deleted {
		return errErased
	}
	err = remains.Check(ctx)
	if p.outdated = errors.Is(err, manifest.ErrInvalid); err != nil && !p.outdated {
		return err
	}
	for _, o := range slices.Backward(p.Objects) { // The last footer decides the open transactions, so without it the object is lost.
		if remains.Listing.Has(&o) && !bucket.Damaged(rebuild.Confirm(func() error {
			_, _, err := bucket.ReadTail(ctx, j.store, p.Partition, &o)
			return err
		})) {
			break
		}
		delete(remains.Listing, o.ID)
	}
	r, err := remains.Rebuild(ctx, rebuild.Input{Base: p.Manifest}, nil)
	if err != nil {
		return err
	}
	if p.damage == nil && len(r.Adopted)+len(r.Holes)+len(r.Unexplained) == 0 && r.LogStart == p.LogStart {
		return nil
	}
	if !p.Exists() {
		r.Owner = j.from
	}
	if !p.Exists() || r.Claim.LeaderEpoch > p.Claim.LeaderEpoch { // A leader has had it since any restore.
		r.Claim.Broker = max(0, r.Claim.Broker)
	}
	p.Manifest, p.rebuilt, p.holes, p.incomplete = r.Manifest, &r, r.Holes, len(r.Holes) > 0
	return nil
}

// losses describes what the store should have of a partition and does not.
func (j *job) losses(t *topic, p *partition) (losses []string) {
	switch index := int(p.name.Partition); {
	case p.Exists():
	case index < len(t.Uploaded) && t.Uploaded[index]:
		return []string{fmt.Sprintf("%s was uploaded, but the bucket has nothing below %s", p.name, manifest.Prefix(p.Partition))}
	case len(t.Uploaded) == 0 && !t.unsaved && j.from != j.owner:
		return []string{fmt.Sprintf("the bucket has nothing of %s, and the backup is too old to say whether it was ever uploaded", p.name)}
	}
	for holes := p.holes; len(holes) > 0; {
		n := 1
		for n < len(holes) && holes[n].Base == holes[n-1].End {
			n++
		}
		losses = append(losses, fmt.Sprintf("%s lacks the offsets %d to %d", p.name, max(holes[0].Base, p.LogStart), holes[n-1].End-1))
		holes = holes[n:]
	}
	return losses
}

// accept ends a partition at its last object, and says how it differs from its manifest.
func (j *job) accept(p *partition) {
	if p.WholeFrom > p.End {
		j.warn("%s was compacted before it was uploaded, so keys that were written again between the offsets %d and %d may be missing",
			p.name, p.End, p.WholeFrom)
	}
	r := p.rebuilt
	if r == nil {
		return
	}
	r.EndAtLastObject()
	if p.holes = r.Holes; p.damage != nil {
		j.warn("the manifest of %s is rebuilt from its objects: %v", p.name, p.damage)
	} else if len(r.Adopted) > 0 {
		j.warn("the manifest of %s lacks %d of its objects, which are restored too", p.name, len(r.Adopted))
	}
	if r.GuessedStart {
		j.warn("%s begins at offset %d, and its objects are too old to say whether the earlier records had expired", p.name, r.LogStart)
	}
	if n := len(r.Unexplained); n > 0 {
		j.warn("%d of the objects of %s are damaged or do not fit the others, and stay in the bucket, such as %s", n, p.name, r.Unexplained[0].Key(p.Partition))
	}
}

// closeHoles replaces the entries without an object, once the partition is this cluster's.
func (j *job) closeHoles(ctx context.Context, p *partition) error {
	if len(p.holes) == 0 || !j.writes() {
		return nil
	}
	next := p.Clone()
	for _, hole := range p.holes {
		name := func(base int64) (manifest.ID, *object.Lineage, error) {
			return p.newID(base, p.Claim.Number), object.LineageOf(p.Manifest, base), nil
		}
		rest, err := rebuild.Salvage(ctx, j.store, next, &hole, hole.End, rebuild.Copies{}, name)
		if err != nil {
			return err
		}
		if err := next.Replace([]manifest.ID{hole.ID}, rest.Objects, time.Now().UnixMilli()); err != nil {
			return err
		}
	}
	return j.swap(ctx, p, next)
}

func (p *partition) describe() tierapi.RestoredPartition {
	end := p.End
	if p.Restored.Time != 0 {
		end = min(end, p.Restored.End)
	}
	d := tierapi.RestoredPartition{
		Partition: p.name.Partition, StartOffset: min(p.LogStart, end), EndOffset: end, Committed: p.committed, Aborted: p.aborted,
	}
	if end > p.LogStart {
		d.UpTo = time.UnixMilli(p.From(end - 1)[0].Written).UTC()
	}
	return d
}
