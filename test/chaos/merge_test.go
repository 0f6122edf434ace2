package chaos

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore/dirstore"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/rebuild"
)

// awaitMerge waits until the tier of an uncompacted topic has an object that has replaced others. The verification
// that follows reads it.
func (c *chaos) awaitMerge(topic string) {
	store := dirstore.New(vfs.OS{}, filepath.Join(c.dir, "store"))
	c.await("a merge of the objects of "+topic, func(ctx context.Context) error {
		tiers, err := vfs.ReadNames(vfs.OS{}, filepath.Join(c.dir, "store", manifest.TopicsPrefix))
		if err != nil {
			return err
		}
		for _, name := range tiers {
			id, _ := model.ParseUUID(name)
			m, err := bucket.Load(ctx, store, model.PartitionID{Topic: id}, nil)
			if err != nil {
				return err
			}
			for i := 0; m.Topic == topic && i < len(m.Objects); i++ {
				o := &m.Objects[i]
				found, err := rebuild.Identify(ctx, store, m.Partition, o.ID, o.Size())
				if err != nil || found.Lineage.End > o.Base { // An upload begins at the end of the tier.
					return err
				}
			}
		}
		return fmt.Errorf("none of %d tiers has a merged object", len(tiers))
	})
}
