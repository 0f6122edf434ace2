package chaos

import (
	"context"
	"os"
	"path/filepath"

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
