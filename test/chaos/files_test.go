package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// whileDown changes the files of a node that is stopped or killed while the others go on.
func (c *chaos) whileDown(n *kafka.Node, change func()) {
	c.stopOrKill(n)
	c.progress() // the consumers get past everything that the node has, because they may be sent a damaged batch
	change()
	c.start(n)
}

// damage changes the files of a node, but not its metadata log. Every other time the whole cluster is shut down for it, in the worst
// order: the node is the last in every ISR, and it returns together with the first that left.
func (c *chaos) damage(n *kafka.Node, change func()) {
	if c.coin() || c.survivor != nil {
		c.whileDown(n, change)
		return
	}
	others := c.except(n)
	c.paused(func() {
		c.notef("  stop nodes %d, %d and %d", others[0].ID, others[1].ID, n.ID)
		for _, each := range append(others, n) {
			c.stop(each)
		}
		change()
		c.notef("  run nodes %d and %d alone", n.ID, others[0].ID)
		c.start(n, others[0])
		c.linger()
		c.start(others[1])
	})
}

// revertDisk puts one or both disks of a node back to a snapshot, after the cluster has forgotten a key that is in it.
func (c *chaos) revertDisk(n *kafka.Node) {
	reverted := oneOf(c, [][]string{disks(n), disks(n)[:1], disks(n)[1:]})
	resume := func() { c.start(n) }
	if c.coin() {
		c.notef("  take a snapshot of the stopped node")
		c.stop(n)
	} else {
		c.notef("  take a snapshot of the running node")
		resume = c.freeze(n)
		c.await("the node to stand still", func(context.Context) error { return c.frozen(n) })
	}
	for _, dir := range reverted {
		c.must(copyTree(dir, dir+".snapshot"))
	}
	t := c.topic("compacted")
	end := t.end(0)
	resume()
	t.awaitCompaction(end)
	c.awaitInSync()
	c.erasures.mu.Lock()
	defer c.erasures.mu.Unlock()
	c.whileDown(n, func() {
		for _, dir := range reverted {
			c.notef("  revert %s", c.relative(dir))
			c.must(errors.Join(os.RemoveAll(dir), os.Rename(dir+".snapshot", dir)))
		}
	})
	c.awaitInSync()
	clear(c.erasures.times)
}

// overwriteDisks unpacks a backup over the files of a node, apart from its metadata log. The node must become healthy, or else refuse a
// log. The operator then unpacks the backup into empty directories.
func (c *chaos) overwriteDisks(n *kafka.Node) {
	tar := func(mode string, args ...string) {
		for _, dir := range disks(n) {
			c.must(os.MkdirAll(dir, 0o755))
			c.must(kafka.Command(c.ctx, "tar", slices.Concat([]string{mode, dir + ".tar", "-C", dir}, args, []string{"."})...).Run())
		}
	}
	c.whileDown(n, func() { tar("-cf", "--exclude=.ballast") })
	t := c.topic("compacted")
	t.awaitCompaction(t.end(0))
	c.awaitInSync()
	c.erasures.mu.Lock()
	defer c.erasures.mu.Unlock()
	excluded := []string{"--exclude=__cluster_metadata-0", "--exclude=*.deleted", "--exclude=*.tmp"}[:oneOf(c, []int{1, 2, 3})]
	c.notef("  unpack with %v", excluded)
	c.whileDown(n, func() { tar("-xf", excluded...) })
	var refused bool
	c.await("health or a refusal", func(ctx context.Context) error {
		out, err := c.command(ctx, "health")
		if refused = strings.Contains(out, "copied over newer ones"); refused {
			return nil
		}
		return err
	})
	if refused {
		c.notef("  unpack into empty directories")
		c.whileDown(n, func() {
			c.must(errors.Join(os.RemoveAll(disks(n)[0]), os.RemoveAll(disks(n)[1])))
			tar("-xf")
		})
	}
	c.awaitInSync()
	c.scrub(n)
	clear(c.erasures.times)
}

// swapDisk replaces a disk of a running node with an older copy. When the node has noticed that, the operator keeps one of the two.
func (c *chaos) swapDisk(n *kafka.Node) {
	dir := oneOf(c, disks(n))
	mark, original := filepath.Join(dir, "kbroker-replaced"), dir+".original"
	c.whileDown(n, func() { c.must(copyTree(dir, dir+".snapshot")) })
	c.awaitInSync()
	c.lead(n)
	c.progress()
	c.erasures.mu.Lock()
	defer c.erasures.mu.Unlock()
	c.notef("  swap %s", c.relative(dir))
	resume := c.freeze(n) // The node must not see the moment without a directory.
	c.await("the node to stand still", func(context.Context) error { return c.frozen(n) })
	c.must(errors.Join(os.Rename(dir, original), os.Rename(dir+".snapshot", dir)))
	delete(c.up, n) // It ends by itself if this disk has its metadata log.
	resume()
	c.await("the node to mark the copy", func(context.Context) error {
		_, err := os.Stat(mark)
		return err
	})
	c.linger()
	n.Kill()
	if c.coin() {
		c.notef("  put the original back")
		c.must(errors.Join(os.RemoveAll(dir), os.Rename(original, dir)))
	} else {
		c.notef("  keep the copy")
		c.must(errors.Join(os.Remove(mark), os.RemoveAll(original)))
	}
	c.start(n)
	c.awaitInSync()
	clear(c.erasures.times)
}

// frozen returns an error while a thread of a node has yet to finish a system call and stop. Only Linux tells.
func (c *chaos) frozen(n *kafka.Node) error {
	for _, file := range c.glob(fmt.Sprint("/proc/", n.PID()), "task/*/status") {
		if status, err := os.ReadFile(file); err == nil && !strings.Contains(string(status), "(stopped)") {
			return fmt.Errorf("%s does not say stopped", file)
		}
	}
	return nil
}

func copyTree(from, to string) error {
	if out, err := kafka.Command(context.Background(), "cp", "-Rp", from, to).CombinedOutput(); err != nil {
		return fmt.Errorf("copy %s: %w: %s", from, err, out)
	}
	return nil
}

// deletion is what somebody who needs space removes from a partition's directory.
type deletion struct {
	// segments chooses among the segments, which are in order.
	segments func(all []string) []string
	patterns []string
	// unlessCompacted keeps it within the guarantees: without its manifest and summary, a compacted log cannot tell a lost segment
	// from a compacted one.
	unlessCompacted bool
}

func olderHalf(all []string) []string { return all[:len(all)/2] }
func newerHalf(all []string) []string { return all[len(all)/2:] }
func middleOne(all []string) []string { return all[len(all)/2 : min(len(all), len(all)/2+1)] }

// litter looks as if it could go.
var litter = []string{"*.tmp", "*.deleted"}

var deletions = []deletion{
	{segments: olderHalf},
	{segments: middleOne},
	{segments: newerHalf},
	{segments: olderHalf, patterns: litter, unlessCompacted: true},
	{segments: newerHalf, patterns: litter, unlessCompacted: true},
	{patterns: litter},
	{patterns: []string{"*index", "*.snapshot"}},
	{patterns: []string{"leader-epoch-checkpoint"}},
	{patterns: []string{"."}},
}

// deleteFiles removes files from every replica of a node. Now and then it removes the checkpoints or empties a disk instead.
func (c *chaos) deleteFiles(n *kafka.Node) {
	c.damage(n, func() {
		switch c.rng.IntN(6) {
		case 0:
			c.remove(oneOf(c, disks(n)), "*-checkpoint")
		case 1:
			c.remove(disks(n)[1], "*")
		default:
			c.eachReplica(n, c.deleteFromReplica)
		}
	})
}

func (c *chaos) deleteFromReplica(id partitionID, dir string) {
	d := oneOf(c, deletions)
	patterns := slices.Clone(d.patterns)
	if d.unlessCompacted && (id.internal() || c.topic(id.topic).policy.compact) {
		patterns = nil
	}
	if d.segments != nil {
		for _, file := range d.segments(c.segments(dir)) {
			base, _, _ := strings.Cut(filepath.Base(file), ".")
			patterns = append(patterns, base+".*")
		}
	}
	c.remove(dir, patterns...)
}

func (c *chaos) remove(dir string, patterns ...string) {
	c.notef("  in %s, delete %s", c.relative(dir), strings.ReplaceAll(strings.Join(patterns, " "), "00000000000000", "*"))
	for _, file := range c.glob(dir, patterns...) {
		c.must(os.RemoveAll(file))
	}
}

// flipLogs flips a bit in every replica of a node: in a segment, or in any of its files.
func (c *chaos) flipLogs(n *kafka.Node) {
	c.damage(n, func() {
		c.eachReplica(n, func(_ partitionID, dir string) {
			c.flip(oneOf(c, [][]string{c.segments(dir), c.glob(dir, "*"), c.glob(dir, "[a-z]*")}))
		})
	})
}

// flipCheckpoints flips a bit in about half of a node's checkpoints.
func (c *chaos) flipCheckpoints(n *kafka.Node) {
	c.damage(n, func() {
		for _, dir := range disks(n) {
			for _, file := range c.glob(dir, "*-checkpoint") {
				if c.coin() {
					c.flip([]string{file})
				}
			}
		}
	})
}

// flip changes one bit in one of the files.
func (c *chaos) flip(files []string) {
	files = slices.DeleteFunc(files, func(file string) bool {
		info, err := os.Stat(file)
		return err != nil || info.IsDir() || info.Size() == 0
	})
	if len(files) == 0 {
		return
	}
	file := oneOf(c, files)
	content, err := os.ReadFile(file)
	c.must(err)
	at, bit := c.rng.IntN(len(content)), byte(1)<<c.rng.IntN(8)
	c.notef("  in %s, change byte %d of %d from %#02x to %#02x", c.relative(file), at, len(content), content[at], content[at]^bit)
	content[at] ^= bit
	c.must(os.WriteFile(file, content, 0))
}

func (c *chaos) eachReplica(n *kafka.Node, visit func(id partitionID, dir string)) {
	for _, id := range c.partitionIDs() {
		for _, disk := range disks(n) {
			for _, dir := range c.glob(disk, id.String()) {
				visit(id, dir)
			}
		}
	}
}

func (c *chaos) segments(dir string) []string { return c.glob(dir, "0*.log", "0*.log.swap") }

// holds reports whether a node has a value in a segment of the directories that match a pattern.
func (c *chaos) holds(n *kafka.Node, dirs, value string) bool {
	for _, disk := range disks(n) {
		for _, file := range c.glob(disk, dirs+"/0*.log", dirs+"/0*.log.swap") {
			content, err := os.ReadFile(file)
			if c.must(ignore(err, os.ErrNotExist)); strings.Contains(string(content), value) {
				return true
			}
		}
	}
	return false
}

// awaitHolds waits until holds gives the wanted answer.
func (c *chaos) awaitHolds(n *kafka.Node, dirs, value string, want bool) {
	c.await(fmt.Sprintf("the segments of %s on node %d", dirs, n.ID), func(context.Context) error {
		if c.holds(n, dirs, value) != want {
			return fmt.Errorf("that they hold %q is not %t", value, want)
		}
		return nil
	})
}

func (c *chaos) glob(dir string, patterns ...string) (files []string) {
	for _, pattern := range patterns {
		found, err := filepath.Glob(filepath.Join(dir, pattern))
		c.must(err)
		files = append(files, found...)
	}
	return files
}

func (c *chaos) relative(path string) string { return strings.TrimPrefix(path, c.dir+"/") }
