package chaos

import (
	"context"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/rebuild"
	"github.com/kbroker/kbroker/test/compat/kafka"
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

// loseMergedObject deletes an object that no disk has, while the store still has those that it has replaced.
func (c *chaos) loseMergedObject(*kafka.Node) {
	const grace, frequent = "remote.log.delete.grace.ms=60000", "remote.upload.interval.ms=1000"
	t := c.topic("tiered")
	c.alter("", grace, grace)
	c.alter(t.name, frequent, frequent)
	c.awaitMetadata()
	since := time.Now().UnixMilli()
	var lost string
	c.awaitManifest("a new merge", t.name, func(_ context.Context, m *manifest.Manifest) (bool, error) {
		if i := slices.IndexFunc(m.Doomed, func(d manifest.Doomed) bool { return d.Since > since && !d.Page }); i >= 0 {
			lost = m.From(m.Doomed[i].Base)[0].Key(m.Partition)
		}
		return lost != "", nil
	})
	c.notef("  delete %s", lost)
	c.must(c.store().Delete(context.Background(), []string{lost}))
	c.awaitCommand("tier", "check", t.name, "--verify")
	c.alter(t.name, frequent, t.configs)
	c.alter("", grace, "")
}
