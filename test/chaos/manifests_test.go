package chaos

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore/dirstore"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

// loseManifests takes all manifests out of the store while uploads and compaction go on, and does what kbroker health advises.
func (c *chaos) loseManifests(n *kafka.Node) {
	paths, err := filepath.Glob(filepath.Join(c.dir, "store", manifest.TopicsPrefix, "*", "*", manifest.FileName))
	c.must(err)
	for _, path := range paths {
		aside, err := os.MkdirTemp(c.dir, "lost")
		c.must(err)
		c.must(ignore(os.Rename(path, filepath.Join(aside, manifest.FileName)), os.ErrNotExist))
	}
	c.perhapsCrash(n)
	c.await("the rebuild of the manifests", func(ctx context.Context) error {
		out, err := c.command(ctx, "tier", "check", "tiered", "tiered-compacted", "synced-tiered", "_schemas", "--rewrite-manifests", "--verify")
		c.notef("  %s", out)
		return err
	})
}

func (c *chaos) store() *dirstore.Store { return dirstore.New(vfs.OS{}, filepath.Join(c.dir, "store")) }

// awaitManifest waits until the stored manifest of a topic's first partition meets a condition.
func (c *chaos) awaitManifest(what, topic string, condition func(context.Context, *manifest.Manifest) (bool, error)) {
	c.await(what+" of "+topic, func(ctx context.Context) error {
		tiers, err := vfs.ReadNames(vfs.OS{}, filepath.Join(c.dir, "store", manifest.TopicsPrefix))
		if err != nil {
			return err
		}
		for _, name := range tiers {
			id, _ := model.ParseUUID(name)
			m, err := bucket.Load(ctx, c.store(), model.PartitionID{Topic: id}, nil)
			if err != nil {
				return err
			}
			if m.Topic != topic || m.Deleted {
				continue
			}
			if met, err := condition(ctx, m.Manifest); met || err != nil {
				return err
			}
		}
		return fmt.Errorf("none of %d tiers shows it", len(tiers))
	})
}
