package bucket

import (
	"context"
	"errors"
	"fmt"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

const startMagic = "KBTS"

func startLayout(start *int64) func(*flex.Codec) {
	return func(c *flex.Codec) {
		c.Int64(start)
		c.End()
	}
}

// PutStart stores a log start that a manifest has. It needs no condition, because an outdated one is still a lower bound.
func PutStart(ctx context.Context, s objectstore.Store, p model.PartitionID, start int64) error {
	content, _ := manifest.Seal(startMagic, startLayout(&start))
	if _, err := s.Put(ctx, manifest.StartKey(p), objectstore.Bytes(content), objectstore.Condition{}); err != nil {
		return fmt.Errorf("write %s: %w", manifest.StartKey(p), err)
	}
	return nil
}

// LoadStart returns what PutStart has stored, or 0 if that is missing or damaged.
func LoadStart(ctx context.Context, s objectstore.Store, p model.PartitionID) (start int64, err error) {
	content, _, err := objectstore.ReadAll(ctx, s, manifest.StartKey(p), manifest.MaxBytes)
	if err == nil {
		_, err = manifest.Unseal(startMagic, content, startLayout(&start), manifest.ErrInvalid)
	}
	if err != nil && !errors.Is(err, objectstore.ErrNotFound) && !errors.Is(err, manifest.ErrInvalid) {
		return 0, fmt.Errorf("read %s: %w", manifest.StartKey(p), err)
	}
	return start, nil
}
