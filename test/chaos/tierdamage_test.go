package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/protocol/record"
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

// damageTierAndDisks deletes an object, and damages the first batch of the object before it on every disk. The disks need the tier for
// their repair, and the tier needs them.
func (c *chaos) damageTierAndDisks(*kafka.Node) {
	const keeps = "local.retention.ms=3600000 remote.upload.interval.ms=1000"
	t := c.topic("tiered")
	c.alter(t.name, keeps, keeps)
	c.progress()
	from := t.end(0)
	var damaged int64
	var lost string
	c.awaitManifest("two new objects", t.name, func(_ context.Context, m *manifest.Manifest) (bool, error) {
		later := m.From(from)
		if len(later) > 2 {
			damaged, lost = later[1].Base, later[2].Key(m.Partition)
		}
		return lost != "", nil
	})
	c.progress() // The consumers get past the damage.
	c.notef("  delete %s, and damage offset %d on all disks", lost, damaged)
	c.must(c.store().Delete(context.Background(), []string{lost}))
	for _, n := range c.nodes {
		for _, disk := range disks(n) {
			for _, file := range c.segments(filepath.Join(disk, t.name+"-0")) {
				c.damageBatch(file, damaged)
			}
		}
	}
	c.awaitCommand("scrub", t.name, "--wait", "10s")
	c.awaitCommand("tier", "check", t.name, "--verify")
	c.alter(t.name, keeps, t.configs)
}

// damageBatch changes the last byte of the batch that begins at an offset, if a segment has it. The segment may be in use.
func (c *chaos) damageBatch(file string, offset int64) {
	content, err := os.ReadFile(file)
	c.must(ignore(err, os.ErrNotExist))
	end := 0
	for b, err := range record.Split(content) {
		if end += len(b); err == nil && b.BaseOffset() == offset {
			f, err := os.OpenFile(file, os.O_WRONLY, 0)
			c.must(err)
			_, err = f.WriteAt([]byte{^content[end-1]}, int64(end-1))
			c.must(errors.Join(err, f.Close()))
		}
	}
}
