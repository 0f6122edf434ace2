package erase

import (
	"context"
	"errors"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/backup"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/holder"
)

var errCanceled = errors.New("the topic was restored after this deletion")

func cancellationPrefix(owner, tier model.UUID) string {
	return holder.ClustersPrefix + owner.String() + "/undeleted/" + tier.String() + "/"
}

// cancellationKey fits only one deletion of a tier, because a restored topic gets a new id.
func cancellationKey(owner model.UUID, d *metadata.TierDeletion) string {
	return cancellationPrefix(owner, d.ID) + d.TopicID.String()
}

// Cancel notes in the store that a deletion no longer holds, because a backup of the disks can bring it back into the metadata.
func Cancel(ctx context.Context, store objectstore.Store, owner model.UUID, d *metadata.TierDeletion) error {
	_, err := store.Put(ctx, cancellationKey(owner, d), objectstore.Bytes([]byte(d.Topic)), objectstore.Condition{})
	return err
}

// confirm returns errCanceled if a deletion no longer holds (erase.E5). Otherwise it removes the notes on the tier's earlier ones.
func confirm(ctx context.Context, store objectstore.Store, owner model.UUID, d *metadata.TierDeletion) error {
	if err := confirmWithoutNotes(ctx, store, owner, d); err != nil {
		return err
	}
	var keys []string
	err := objectstore.Walk(ctx, store, objectstore.Query{Prefix: cancellationPrefix(owner, d.ID)}, func(page objectstore.Page) error {
		for _, o := range page.Objects {
			keys = append(keys, o.Key)
		}
		return nil
	})
	switch {
	case err != nil || len(keys) == 0:
		return err
	case slices.Contains(keys, cancellationKey(owner, d)):
		return errCanceled
	}
	return store.Delete(ctx, keys)
}

// confirmWithoutNotes looks for the traces of a restore at kbroker.version 3, which has written no note.
func confirmWithoutNotes(ctx context.Context, store objectstore.Store, owner model.UUID, d *metadata.TierDeletion) error {
	partitions := make([]int32, d.Partitions)
	for i := range partitions {
		partitions[i] = int32(i)
	}
	m, err := bucket.LoadFirst(ctx, store, d.ID, partitions)
	if err != nil || m == nil || m.Owner != owner || m.Restored.From != owner {
		return err
	}
	// A topic that has its tier's id has never been restored here. The claim of a leader shows that the restore was completed.
	if d.TopicID == d.ID && m.Claim.Broker != model.NoLeader {
		return errCanceled
	}
	series, err := backup.Open(ctx, store, backup.MetadataPrefix(owner))
	if err != nil {
		return err
	}
	saved, err := backup.ParseMetadata(series.Newest.Content)
	if err == nil && slices.ContainsFunc(saved.Topics, func(t backup.Topic) bool { return t.Undoes(owner, d) }) {
		return errCanceled
	}
	return err
}
