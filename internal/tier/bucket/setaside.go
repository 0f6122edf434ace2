package bucket

import (
	"context"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// HasSetAside reports whether the store has records of a partition under manifest.SetAsidePrefix.
func HasSetAside(ctx context.Context, store objectstore.Store, id model.PartitionID) (found bool, err error) {
	err = objectstore.Walk(ctx, store, objectstore.Query{Prefix: manifest.SetAsidePrefix(id)}, func(page objectstore.Page) error {
		found = found || len(page.Objects) > 0
		return nil
	})
	return found, err
}
