package bucket

import (
	"context"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// HasSetAside reports whether the store has records of a partition under manifest.SetAsidePrefix.
func HasSetAside(ctx context.Context, store objectstore.Store, id model.PartitionID) (bool, error) {
	return hasAny(ctx, store, manifest.SetAsidePrefix(id))
}

// IsSetAside is HasSetAside for the records of one object.
func IsSetAside(ctx context.Context, store objectstore.Store, id model.PartitionID, o manifest.ID) (bool, error) {
	return hasAny(ctx, store, o.SetAsidePrefix(id))
}

func hasAny(ctx context.Context, store objectstore.Store, prefix string) (found bool, err error) {
	err = objectstore.Walk(ctx, store, objectstore.Query{Prefix: prefix}, func(page objectstore.Page) error {
		found = found || len(page.Objects) > 0
		return nil
	})
	return found, err
}
