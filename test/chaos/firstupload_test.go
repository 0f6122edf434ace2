package chaos

import (
	"context"

	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

// interruptFirstUpload tiers a topic that is compacted already. In the middle of the upload, a node takes the lead that has missed
// some of that compaction. In the end the topic leaves the tier, so the disks get back what the objects have.
func (c *chaos) interruptFirstUpload(n *kafka.Node) {
	const (
		// Values and their successors get into different objects, and the lag keeps the later ones back.
		smallSegments = "internal.segment.bytes=1500"
		lagging       = "remote.storage.enable=true remote.copy.lag.ms=10000"
		held          = "remote.copy.lag.ms=3600000"
	)
	t := c.topic("synced-compacted")
	c.alter(t.name, smallSegments, smallSegments)
	t.awaitCompaction(t.end(0))
	c.stopOrKill(n)
	c.progress()
	c.linger()
	compactedBelow := t.end(0)
	c.alter(t.name, lagging, lagging)
	c.awaitManifest("the first upload", t.name, func(_ context.Context, m *manifest.Manifest) (bool, error) {
		return m.WholeFrom >= compactedBelow, nil
	})
	c.alter(t.name, held, held)
	c.start(n)
	c.lead(n)
	c.awaitManifest("the new leader's tier", t.name, func(_ context.Context, m *manifest.Manifest) (bool, error) {
		c.notef("  the tier ends at %d, and is whole from %d", m.End, m.WholeFrom)
		return true, nil
	})
	c.alter(t.name, tiered+held, tiered)
	c.perhapsCrash(n)
	t.awaitLocalStartAbove(compactedBelow)
	t.awaitCompaction(compactedBelow)
	c.verify()
	t.leaveTier()
	c.alter(t.name, "local.retention.ms "+smallSegments, "")
}
