package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/auditlog"
	"github.com/kbroker/kbroker/internal/tier/backup"
	"github.com/kbroker/kbroker/internal/tier/erase"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// newID returns the id that a topic gets. One without records is another topic to clients, and a broker that has deleted
// a topic may still be removing what has its id. Their new ids are derived, so that a repeated restore recognizes them.
func (j *job) newID(t *topic) model.UUID {
	if !t.TierID.IsZero() && j.from != j.owner {
		return t.ID
	}
	return backup.RestoredID(j.owner, t.ID)
}

// restoreTopic sets t.ends if it succeeds. defaults are the configs that the topic cannot inherit in this cluster.
func (j *job) restoreTopic(ctx context.Context, src *source, t *topic, defaults map[string]string) error {
	result := tierapi.RestoredTopic{Name: cmp.Or(j.args.As, t.Name), Tiered: !t.TierID.IsZero(), Existed: t.existing != nil}
	partitions, err := j.loadPartitions(ctx, t)
	switch {
	case errors.Is(err, errErased) && j.args.All:
		j.warn("topic %s is left out: %v", t.Name, err)
		return nil
	case err != nil:
	case t.existing != nil && result.Tiered && t.existing.TierID != t.TierID:
		err = detachedTierError(t.existing)
	case t.existing != nil:
		result.Name, t.newID = t.existing.Name, t.existing.ID
		err = j.resumeTopic(ctx, t, partitions)
	default:
		err = j.createTopic(ctx, src, t, partitions, j.topicConfigs(t, partitions, defaults))
	}
	if err != nil {
		return err
	}
	t.ends = map[int32]int64{}
	for _, p := range partitions {
		described := p.describe()
		result.Partitions = append(result.Partitions, described)
		if !result.Tiered || p.Restored.From == j.from {
			t.ends[described.Partition] = described.EndOffset
		}
	}
	j.note(func(r *tierapi.RestoreReport) { r.Topics = append(r.Topics, result) })
	j.audit("topic", result.Name, auditlog.Details{"partitions": len(partitions), "tiered": result.Tiered, "existed": result.Existed}, nil)
	return nil
}

func (j *job) topicConfigs(t *topic, partitions []*partition, defaults map[string]string) map[string]string {
	configs := map[string]string{}
	maps.Copy(configs, t.Configs)
	if t.unsaved {
		configs["retention.ms"], configs["retention.bytes"], configs["cleanup.policy"] = "-1", "-1", "delete"
		if t.Name == model.SchemasTopic || slices.ContainsFunc(partitions, func(p *partition) bool { return p.Compaction.CleanUpTo > 0 }) {
			configs["cleanup.policy"] = "compact"
		}
		j.warn("topic %s is not in the saved metadata, so it gets unlimited retention; "+
			"check its configs, ACLs, partitions, replicas and the offsets of its groups", t.Name)
	}
	for key, value := range defaults {
		if _, set := configs[key]; !set {
			configs[key] = value
			j.warn("this cluster has another default of %s, so the topics that had inherited %q get that as their own config", key, value)
		}
	}
	if delete(configs, config.TopicTierKey); !t.TierID.IsZero() {
		configs[config.TopicTierKey] = "true"
	}
	return configs
}

func (j *job) createTopic(ctx context.Context, src *source, t *topic, partitions []*partition, configs map[string]string) error {
	name := cmp.Or(j.args.As, t.Name)
	if j.from != j.owner && j.o.Image().TierDeletion(t.TierID) != nil {
		return j.deletedHereError(partitions)
	}
	var records []metadata.Record
	for key, value := range configs {
		records = append(records, &metadata.ConfigRecord{Key: key, Value: &value})
	}
	req := &private.RestoreMetadataRequest{ValidateOnly: true, Records: metadata.AppendBatch(nil, records), Topic: private.RestoredTopic{
		Name: name, ID: t.newID, TierID: t.TierID, LeaderEpochs: make([]int32, len(partitions)),
		ReplicationFactor: cmp.Or(j.args.ReplicationFactor, t.ReplicationFactor, -1),
	}}
	if _, err := j.askController(ctx, req); err != nil { // restore.RS2
		return withRemedy(err)
	}
	if !j.args.All && (j.from != j.owner || name != t.Name) { // A deletion leaves the ACLs of the name.
		if _, err := j.addRecords(ctx, topicACLs(src, t.Name, name)); err != nil {
			return err
		}
	}
	if !t.TierID.IsZero() {
		err := inParallel(ctx, partitions, func(ctx context.Context, p *partition) error { return j.takeOver(ctx, p, t.Name) })
		if err != nil {
			return err
		}
	}
	if j.args.DryRun {
		return nil
	}
	for i, p := range partitions {
		req.Topic.LeaderEpochs[i] = p.Claim.LeaderEpoch + 1
	}
	return j.commitTopic(ctx, req)
}

// deletedHereError has the remedy that fits the tier's owner. A restore without --from refuses the partitions of another cluster.
func (j *job) deletedHereError(partitions []*partition) error {
	const cause = "this cluster has deleted the topic, and would delete what it takes over; "
	for _, p := range partitions {
		if p.stored.Exists() && p.stored.Owner != j.owner {
			return errors.New(cause + "restore it into a new cluster")
		}
	}
	return errors.New(cause + "restore it without --from while kbroker tier backups lists it as deleted")
}

// commitTopic creates the topic. If that cancels a deletion, the store learns it first (erase.E5).
func (j *job) commitTopic(ctx context.Context, req *private.RestoreMetadataRequest) error {
	if d := j.o.Image().TierDeletion(req.Topic.TierID); d != nil && d.Phase == metadata.TierKept {
		if err := erase.Cancel(ctx, j.store, j.owner, d); err != nil {
			return err
		}
	}
	req.ValidateOnly = false
	_, err := j.askController(ctx, req)
	return withRemedy(err)
}

func withRemedy(err error) error {
	switch {
	case errors.Is(err, kerr.TopicAlreadyExists):
		return refuse("%s Delete that topic, or choose another name with --as.", *protocol.MessageOf(err))
	case errors.Is(err, kerr.InvalidReplicationFactor):
		return refuse("%s Start more brokers, or use --replication-factor.", *protocol.MessageOf(err))
	}
	return err
}

// detachedTierError explains a tier that has the id of a topic which does not use it. No other topic may get that tier, because a backup
// would file the offsets of both under that id.
func detachedTierError(t *metadata.Topic) error {
	if t.EverTiered {
		return errors.New("it has left that tier; to get the tier's records, restore it into another cluster")
	}
	return fmt.Errorf("this cluster has it as it was before it was tiered; to continue its tier, run kbroker config alter topic %s "+
		"--set %s=true, and then kbroker tier take-over %[1]s. Check its retention first, which then applies to the tier",
		t.Name, config.TopicTierKey)
}

// resumeTopic deals with a topic that this cluster has. Either an earlier restore has created it, or kbroker recover has
// found its logs and lost the owner id. In that case the logs continue the tier, and only the owner changes.
func (j *job) resumeTopic(ctx context.Context, t *topic, partitions []*partition) error {
	if j.from == j.owner && !slices.ContainsFunc(partitions, func(p *partition) bool { return p.Restored.From == j.owner }) {
		return errors.New("it exists, and no deleted topic of that name is kept")
	}
	var foreign []*partition
	for i, p := range partitions {
		if !p.Exists() || p.Owner == j.owner {
			continue
		}
		if j.args.ReadOnly { // an earlier attempt has left no trace in the store
			p.Manifest = j.fenced(p.Manifest, t.Name)
			continue
		}
		if state := t.existing.Partition(int32(i)); state == nil || state.LeaderEpoch < p.Claim.LeaderEpoch {
			return fmt.Errorf("this cluster has an older state of it than the cluster %s; take it back with kbroker tier take-over", p.Owner)
		}
		foreign = append(foreign, p)
	}
	return inParallel(ctx, foreign, func(ctx context.Context, p *partition) error {
		next := p.Clone()
		next.Owner = j.owner
		next.Claim.Number++
		return j.swap(ctx, p, next)
	})
}
