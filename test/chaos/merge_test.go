package chaos

import (
	"context"

	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/rebuild"
)

// awaitMerge waits until the tier of an uncompacted topic has an object that has replaced others. The verification
// that follows reads it.
func (c *chaos) awaitMerge(topic string) {
	c.awaitManifest("a merge of the objects", topic, func(ctx context.Context, m *manifest.Manifest) (bool, error) {
		for i := range m.Objects {
			o := &m.Objects[i]
			found, err := rebuild.Identify(ctx, c.store(), m.Partition, o.ID, o.Size())
			if err != nil || found.Lineage.End > o.Base { // An upload begins at the end of the tier.
				return err == nil, err
			}
		}
		return false, nil
	})
}
