package chaos

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

// damageTierEnd damages the segment of a follower in which a tier ends. Only leaders roll for an upload, so the other nodes lead in
// turn. Then they have dropped the first part, and the store lacks the rest.
func (c *chaos) damageTierEnd(n *kafka.Node) {
	const (
		rolls          = "segment.ms=3600000 "
		frequent, rare = "remote.upload.interval.ms=1000", "remote.upload.interval.ms=3600000"
	)
	c.eachTiered(func(t *topic) { c.alter(t.name, rolls+frequent, rolls+frequent) })
	for _, leader := range c.except(n) {
		c.lead(leader)
		ends := map[*topic]int64{}
		c.eachTiered(func(t *topic) { ends[t] = t.end(0) })
		c.eachTiered(func(t *topic) { t.awaitLocalStartAbove(ends[t]) })
	}
	c.eachTiered(func(t *topic) { c.alter(t.name, rare, rare) })
	c.progress()
	c.whileDown(n, func() { c.eachTiered(func(t *topic) { c.damageLastUpload(n, t) }) })
	c.awaitInSync()
	c.scrub(n)
	c.eachTiered(func(t *topic) { c.alter(t.name, rolls+rare, "") })
}

// damageLastUpload zeroes the beginning of the segment in which a node has the last offset of the tier, unless it has dropped that.
func (c *chaos) damageLastUpload(n *kafka.Node, t *topic) {
	var end int64
	c.awaitManifest("the end", t.name, func(_ context.Context, m *manifest.Manifest) (bool, error) {
		end = m.End
		return true, nil
	})
	for _, disk := range disks(n) {
		dir := filepath.Join(disk, t.name+"-0")
		files := slices.Sorted(slices.Values(c.segments(dir)))
		next, _ := slices.BinarySearch(files, filepath.Join(dir, fmt.Sprintf("%020d", end)))
		if next == 0 {
			continue
		}
		content, err := os.ReadFile(files[next-1])
		c.must(err)
		zeroed := c.rng.IntN(len(content) + 1)
		c.notef("  in %s, zero %d of %d bytes; the tier ends at %d", c.relative(files[next-1]), zeroed, len(content), end)
		clear(content[:zeroed])
		c.must(os.WriteFile(files[next-1], content, 0))
	}
}
