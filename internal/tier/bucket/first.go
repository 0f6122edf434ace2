package bucket

import (
	"context"
	"errors"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// LoadFirst returns the manifest of the first of some partitions that has a readable one, or nil.
func LoadFirst(ctx context.Context, s objectstore.Store, tier model.UUID, partitions []int32) (*manifest.Manifest, error) {
	for _, index := range partitions {
		m, err := Load(ctx, s, model.PartitionID{Topic: tier, Partition: index}, nil)
		switch {
		case errors.Is(err, manifest.ErrInvalid), errors.Is(err, manifest.ErrFormat), errors.Is(err, objectstore.ErrNotFound):
		case err != nil:
			return nil, err
		case m.Exists():
			return m.Manifest, nil
		}
	}
	return nil, nil
}
