package sim

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/protocol/record"
)

// This file has what drills need to damage a chosen place.

// These are the positions of the lowest bytes of two fields that no checksum covers.
const (
	offsetByte = 7
	epochByte  = 15
)

// storedBatch is a batch and its place.
type storedBatch struct {
	record.Batch
	path string
	pos  int
	// last is set for the last batch of its file.
	last bool
}

// files returns the paths of a replica's files that have one of the endings, in order.
func (n *node) files(tp model.TopicPartition, endings ...string) (paths []string) {
	dir := n.replicaDir(tp)
	names, _ := vfs.ReadNames(n.data, dir) // a missing directory has no files
	for _, name := range slices.Sorted(slices.Values(names)) {
		if slices.ContainsFunc(endings, func(ending string) bool { return strings.HasSuffix(name, ending) }) {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}

func (n *node) readFile(path string) []byte {
	data, err := vfs.ReadFile(n.data, path)
	if err != nil {
		n.w.fail("node %d: %v", n.id, err)
	}
	return data
}

// batches returns the batches of a replica that are wanted.
func (n *node) batches(tp model.TopicPartition, wanted func(storedBatch) bool) (found []storedBatch) {
	for _, path := range n.files(tp, ".log") {
		data, pos := n.readFile(path), 0
		for b, err := range record.Split(data) {
			if err != nil {
				break
			}
			if s := (storedBatch{b, path, pos, pos+len(b) == len(data)}); wanted(s) {
				found = append(found, s)
			}
			pos += len(b)
		}
	}
	return found
}

func anyBatch(storedBatch) bool { return true }

// oneOf picks one of the choices, if the delays of this seed have left any.
func oneOf[T any](d *drill, choices []T) T {
	if len(choices) == 0 {
		d.miss()
	}
	return pick(d.world, choices...)
}

// flip inverts bits in one byte of a batch.
func (d *drill) flip(n *node, b storedBatch, at int, bits byte) {
	hit := damagedRange{node: n.id, tp: d.tp, from: b.BaseOffset(), to: b.NextOffset()}
	d.note(n, "has bits %#x flipped in byte %d of offsets %d to %d in %s", bits, at, hit.from, hit.to-1, b.path)
	b.Batch[at] ^= bits
	hit.flipped = b.Batch[:max(record.HeaderSize, at+1)]
	d.damage = append(d.damage, hit)
	n.overwrite(b.path, b.pos+at, b.Batch[at])
}

// flipContent flips a bit that only the checksum reveals.
func (d *drill) flipContent(n *node, b storedBatch) {
	d.flip(n, b, record.HeaderSize+d.rng.IntN(len(b.Batch)-record.HeaderSize), 1<<d.rng.IntN(8))
}

// raise sets the lowest bit that is not set in one byte of a batch.
func (d *drill) raise(n *node, b storedBatch, at int) { d.flip(n, b, at, ^b.Batch[at]&(b.Batch[at]+1)) }

// flipInFile inverts bits in one byte of a file that holds no records.
func (d *drill) flipInFile(n *node, path string, at int, bits byte) {
	d.note(n, "has bits %#x flipped in byte %d of %s", bits, at, path)
	n.overwrite(path, at, n.readFile(path)[at]^bits)
}

func (n *node) remove(paths ...string) {
	for _, path := range paths {
		n.w.note(n, "loses %s", path)
		if err := n.data.Remove(path); err != nil {
			n.w.fail("node %d: %v", n.id, err)
		}
	}
}

// loseSegment removes the segment that holds a batch, with its indexes.
func (d *drill) loseSegment(n *node, b storedBatch) {
	d.damage = append(d.damage, damagedRange{node: n.id, tp: d.tp, from: b.BaseOffset(), to: b.NextOffset()})
	stem := strings.TrimSuffix(filepath.Base(b.path), ".log")
	n.remove(n.files(d.tp, stem+".log", stem+".index", stem+".timeindex", stem+".txnindex")...)
}

// loseManifest removes the files that say which offsets a replica must have.
func (n *node) loseManifest(tp model.TopicPartition) {
	for _, path := range n.files(tp, "") {
		if _, isSummary := seglog.ParseSummary(filepath.Base(path)); isSummary || filepath.Base(path) == seglog.ManifestFile {
			n.remove(path)
		}
	}
}

// loseRecords removes all records of a replica, and all traces of them.
func (n *node) loseRecords(tp model.TopicPartition) {
	n.loseManifest(tp)
	n.remove(n.files(tp, ".log", "index", ".snapshot", epochFile)...)
}

const epochFile = "leader-epoch-checkpoint"

// scrub has a broker begin to verify its logs. It returns a function that reports whether that has ended.
func (d *drill) scrub(n *node) (done func() bool) {
	d.scrubs++
	req := &private.ScrubRequest{ID: 1 + d.scrubs} // the scrub at the end of the run has 1
	done = func() bool {
		d.schedule(n.life, 0, func() {})
		return n.life.data.broker.Scrub(req).Done
	}
	done()
	return done
}
