package sim

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/protocol/record"
)

// In the damage scenario bits flip and files vanish, beside all faults that destroy nothing. An offset is damaged on one replica
// at most, and only while another one in the ISR has committed it. So nothing may be lost, no consumer may be told that it is,
// and after one scrub all replicas must be whole.

const epochFileName = "leader-epoch-checkpoint"

// damagedRange is the offsets [from, to) that a fault has damaged on a node.
type damagedRange struct {
	node     int32
	tp       model.TopicPartition
	from, to int64
	// flipped is the beginning of the batch, with its header and its flipped bit. It is nil for a lost file.
	flipped []byte
	// beginsEpoch is set if a flip has hit the first batch of a leader epoch.
	beginsEpoch bool
	// hidesEpoch is set if the epoch file did not have that epoch yet, or if the flip has given the last batch of a segment an epoch
	// that does not exist yet.
	hidesEpoch bool
}

// explains reports whether a replica has set these very offsets aside, because it could not know their leader epoch. They then look like
// records that the leader has lost. That happens if they have got an epoch from the future, or begin one that the epoch file
// lacks or has lost. It also happens if both files with the epochs are damaged too.
func (d damagedRange) explains(e dataloss.Event, files []damagedFile) bool {
	copies := damageToEpochs(files, d.node, filepath.Join(logDir, d.tp.String()))
	isUnknown := d.hidesEpoch || (copies.epochFile && (d.beginsEpoch || copies.manifest))
	return isUnknown && e.Kind == dataloss.Truncation && e.Broker == d.node &&
		e.From == d.from && e.Committed == d.to && d.tp == model.TopicPartition{Topic: e.Topic, Partition: e.Partition}
}

// damagedFile is a file without records that has a flipped bit, or is removed.
type damagedFile struct {
	node    int32
	path    string
	removed bool
}

// epochDamage says which of the two files with the leader epochs of a log are damaged.
type epochDamage struct{ manifest, epochFile, flippedEpochFile bool }

func damageToEpochs(files []damagedFile, node int32, folder string) (d epochDamage) {
	for _, f := range files {
		switch {
		case f.node != node:
		case f.path == filepath.Join(folder, seglog.ManifestFile):
			d.manifest = true
		case f.path == filepath.Join(folder, epochFileName):
			d.epochFile, d.flippedEpochFile = true, d.flippedEpochFile || !f.removed
		}
	}
	return d
}

// startDamage adds the faults, which need segments that roll often.
func startDamage(w *world) {
	w.faults = append(w.faults, slices.Repeat([]fault{w.flipWhileRunning, w.damageWhileDown}, 2+len(w.faults)/4)...)
	name := w.newName()
	w.spawn("damaged stream", func(c *client) {
		c.createTopics(newTopic(name, 1, 3, pick(w, "segment.ms=2000", "segment.ms=6000")))
		s := w.newStream(name, 0)
		p := w.spawn("producer", func(c *client) { (&producer{client: c, stream: s, leader: 1}).run() })
		w.spawn("careless producer", s.produceCarelessly)
		w.spawn("consumer", func(c *client) { s.consume(c, p) })
		w.spawn("late consumer", s.consumeAfterFaults)
	})
}

// consumeAfterFaults reads old records before the scrub has run. Only its own requests can lead to their repair.
func (s *stream) consumeAfterFaults(c *client) {
	for !s.w.safe {
		c.pause(time.Second)
	}
	from := c.toLeader(s.tp)
	for at, end := int64(0), int64(len(s.known)); at < end; c.pause(300 * time.Millisecond) {
		for _, r := range c.poll(from, s.tp, at, readUncommitted).records {
			s.promise(r, "read late")
			at = r.offset + 1
		}
	}
}

func (w *world) flipWhileRunning(n *node) func() {
	for range 1 + w.rng.IntN(6) {
		if tp, ok := w.hostedBy(n); ok {
			n.flipInBatch(tp)
		}
	}
	return nil
}

func (w *world) damageWhileDown(n *node) func() {
	if w.chance(500) {
		n.shutDown()
	} else {
		n.kill()
	}
	return func() {
		for range 1 + w.rng.IntN(10) {
			if tp, ok := w.hostedBy(n); ok && n.life == nil {
				pick(w, n.flipInBatch, n.loseSegment, n.damageOtherFile)(tp)
			}
		}
		n.restart()
	}
}

// hostedBy picks a partition of which the node has a replica.
func (w *world) hostedBy(n *node) (model.TopicPartition, bool) {
	var hosted []model.TopicPartition
	for tp, p := range w.partitions() {
		if p.HasReplica(n.id) {
			hosted = append(hosted, tp)
		}
	}
	if len(hosted) == 0 {
		return model.TopicPartition{}, false
	}
	return pick(w, hosted...), true
}

// someFile picks one of the files in a directory whose name has one of the endings, and returns its path and content.
func (n *node) someFile(dir string, endings ...string) (path string, data []byte) {
	names, _ := vfs.ReadNames(n.data, dir)
	slices.Sort(names)
	names = slices.DeleteFunc(names, func(name string) bool {
		return !slices.ContainsFunc(endings, func(ending string) bool { return strings.HasSuffix(name, ending) })
	})
	if len(names) == 0 {
		return "", nil
	}
	path = filepath.Join(dir, pick(n.w, names...))
	data, _ = vfs.ReadFile(n.data, path)
	return path, data
}

// someSegment picks a segment that no fault has damaged, and returns its batches.
func (n *node) someSegment(tp model.TopicPartition) (path string, batches []record.Batch) {
	path, data := n.someFile(filepath.Join(logDir, tp.String()), ".log")
	for b, err := range record.Split(data) {
		isFlipped := func(d damagedRange) bool { return d.flipped != nil && bytes.HasPrefix(b, d.flipped) }
		if err != nil || b.VerifyCRC() != nil || slices.ContainsFunc(n.w.damage, isFlipped) {
			return "", nil
		}
		batches = append(batches, b)
	}
	return path, batches
}

// flipInBatch flips a bit of a batch, most often in its header.
func (n *node) flipInBatch(tp model.TopicPartition) {
	path, batches := n.someSegment(tp)
	if len(batches) == 0 {
		return
	}
	i := n.w.rng.IntN(len(batches))
	b := batches[i]
	d := damagedRange{node: n.id, tp: tp, from: b.BaseOffset(), to: b.NextOffset()}
	if !n.w.mayDamage(d) {
		n.w.faultCounts.skip(onlyCopy)
		return
	}
	const uncovered = 21 // the bytes up to the end of the CRC
	at := n.w.rng.IntN(pick(n.w, uncovered, uncovered, record.HeaderSize, len(b)))
	before := b.LeaderEpoch()
	b[at] ^= 1 << n.w.rng.IntN(8)
	epochPasses := n.w.isPlausibleEpoch(tp, batches, i) || (b.LeaderEpoch() > before && n.hasOnlyBatch(tp, b))
	if b.LeaderEpoch() != before && epochPasses || b.BaseOffset() != d.from && liesInGap(path, batches, i) {
		n.w.faultCounts.skip("no check can find the flipped bit")
		return
	}
	d.beginsEpoch = i > 0 && batches[i-1].LeaderEpoch() < before
	isFuture := i == len(batches)-1 && b.LeaderEpoch() > n.w.image.Partition(tp).LeaderEpoch
	d.flipped, d.hidesEpoch = b[:max(record.HeaderSize, at+1)], isFuture || (d.beginsEpoch && !n.hasSavedEpoch(tp, before))
	n.w.note(n, "has a flipped bit in byte %d of offsets %d to %d in %s", at, d.from, d.to-1, path)
	n.w.damage = append(n.w.damage, d)
	n.overwrite(path, len(slices.Concat(batches[:i]...))+at, b[at])
}

// hasSavedEpoch reports whether the node's epoch file says where a leader epoch begins.
func (n *node) hasSavedEpoch(tp model.TopicPartition, leaderEpoch int32) bool {
	text, _ := vfs.ReadFile(n.data, filepath.Join(logDir, tp.String(), epochFileName)) // a fault may have removed it
	saved, err := epoch.Parse(text)
	return err == nil && slices.ContainsFunc(saved.Entries(), func(e epoch.Entry) bool { return e.Epoch == leaderEpoch })
}

// hasOnlyBatch reports whether the node's log consists of one batch. With a higher epoch, that looks like an old log under new metadata.
func (n *node) hasOnlyBatch(tp model.TopicPartition, b record.Batch) bool {
	_, log := n.localSegments(tp)
	return len(log) == len(b)
}

// liesInGap reports whether a batch with a changed base offset still lies between its neighbors. No checksum covers that offset either,
// as docs/internals/storage.md states.
func liesInGap(path string, batches []record.Batch, i int) bool {
	lowest, _ := strconv.ParseInt(strings.TrimSuffix(filepath.Base(path), ".log"), 10, 64)
	if i > 0 {
		lowest = batches[i-1].NextOffset()
	}
	return batches[i].BaseOffset() >= lowest && i+1 < len(batches) && batches[i].NextOffset() <= batches[i+1].BaseOffset()
}

// isPlausibleEpoch reports whether the leader epoch of a batch lies between those of its neighbors. No checksum covers it, so until
// the log is synced and its epochs are on record, such a change cannot be told from an earlier or later election.
func (w *world) isPlausibleEpoch(tp model.TopicPartition, batches []record.Batch, i int) bool {
	lowest, highest := int32(0), w.image.Partition(tp).LeaderEpoch
	if i > 0 {
		lowest = batches[i-1].LeaderEpoch()
	}
	if i+1 < len(batches) {
		highest = batches[i+1].LeaderEpoch()
	}
	return lowest <= batches[i].LeaderEpoch() && batches[i].LeaderEpoch() <= highest
}

func (n *node) overwrite(path string, at int, values ...byte) {
	f, err := n.data.Open(path, os.O_RDWR, 0)
	if err == nil {
		defer f.Close()
		_, err = f.WriteAt(values, int64(at))
	}
	if err != nil {
		n.w.fail("%s cannot be damaged: %v", path, err)
	}
}

// loseSegment removes the log file of a segment, alone or with the other files of the segment.
func (n *node) loseSegment(tp model.TopicPartition) {
	path, batches := n.someSegment(tp)
	if len(batches) == 0 {
		return
	}
	d := damagedRange{node: n.id, tp: tp, from: batches[0].BaseOffset(), to: batches[len(batches)-1].NextOffset()}
	if !n.w.mayDamage(d) {
		n.w.faultCounts.skip(onlyCopy)
		return
	}
	endings := pick(n.w, []string{".log"}, []string{".log", ".index", ".timeindex", ".txnindex"})
	n.w.note(n, "loses %v of %s with offsets %d to %d", endings, path, d.from, d.to-1)
	n.w.damage = append(n.w.damage, d)
	for _, ending := range endings {
		_ = n.data.Remove(strings.TrimSuffix(path, ".log") + ending) // not every segment has them all
	}
	if n.w.chance(300) {
		n.damageFile(n.someFile(filepath.Dir(path), seglog.ManifestFile))
	}
}

// damageOtherFile damages a file that holds no records.
func (n *node) damageOtherFile(tp model.TopicPartition) {
	path, data := n.someFile(filepath.Join(logDir, tp.String()), "index", ".snapshot", "-checkpoint", seglog.ManifestFile)
	if n.w.chance(250) {
		path, data = n.someFile(logDir, "-offset-checkpoint")
	}
	n.damageFile(path, data)
}

// damageFile flips a bit in a file, or removes it.
func (n *node) damageFile(path string, data []byte) {
	if len(data) == 0 {
		return
	}
	f := damagedFile{node: n.id, path: path, removed: n.w.chance(300)}
	files := append(slices.Clip(n.w.damagedFiles), f)
	// Only the manifest has a checksum. Without it, a wrong epoch file may outweigh the only batch of an epoch. The partition then
	// keeps that batch, and waits for an operator.
	if d := damageToEpochs(files, n.id, filepath.Dir(path)); d.manifest && d.flippedEpochFile {
		n.w.faultCounts.skip("a wrong epoch file would have been the only record of the epochs")
		return
	}
	n.w.damagedFiles = files
	if f.removed {
		n.w.note(n, "loses %s", path)
		_ = n.data.Remove(path) // it was just read
		return
	}
	at := n.w.rng.IntN(len(data))
	n.w.note(n, "has a flipped bit in byte %d of %s", at, path)
	n.overwrite(path, at, data[at]^1<<n.w.rng.IntN(3))
}

// mayDamage reports whether the cluster must survive this damage. A reassignment may keep any two replicas, and nobody knows of
// the damage at first. So the offsets must be committed on every other replica that is not being added.
func (w *world) mayDamage(d damagedRange) bool {
	if slices.ContainsFunc(w.damage, func(old damagedRange) bool { return old.tp == d.tp && old.from < d.to && d.from < old.to }) {
		return false
	}
	p, inSync := w.image.Partition(d.tp), 0
	for _, id := range p.Replicas {
		switch {
		case id == d.node || slices.Contains(p.Adding, id):
		case w.node(id).highWatermark(d.tp) < d.to:
			return false
		case slices.Contains(p.ISR, id):
			inSync++
		}
	}
	return inSync > 0
}

// highWatermark returns -1 if the node does not serve the partition.
func (n *node) highWatermark(tp model.TopicPartition) int64 {
	if n.life == nil {
		return model.NoOffset
	}
	offset := model.NoOffset
	n.life.data.broker.Fetch(context.Background(), broker.FetchRequest{ReplicaID: -1, ReplicaEpoch: -1, AnyReplica: true, Partitions: []broker.FetchPartition{{
		Topic: broker.TopicRef{Name: tp.Topic}, Partition: tp.Partition, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1,
	}}}, func(got []broker.FetchedPartition) {
		offset = got[0].Read.HighWatermark
		got[0].Read.Release()
	})
	return offset
}

// wasDamaged reports whether a replica may have holes.
func (n *node) wasDamaged(tp model.TopicPartition) bool {
	return slices.ContainsFunc(n.w.damage, func(d damagedRange) bool { return d.node == n.id && d.tp == tp })
}

// screenDamage sees a consumer's response first. The broker sends records without reading them, so a batch with a flipped bit may
// be among them. The consumer stops before it and asks again.
func (w *world) screenDamage(r *kmsg.FetchResponse) int16 {
	code := fetchCode(r)
	if code == kerr.CorruptMessage.Code {
		w.fail("a consumer gets CORRUPT_MESSAGE although a replica has the records")
	}
	for _, d := range w.damage {
		if code == 0 && d.flipped != nil {
			p := &r.Topics[0].Partitions[0]
			p.RecordBatches, _, _ = bytes.Cut(p.RecordBatches, d.flipped)
		}
	}
	return code
}

// unscrubbed runs one scrub on every node. It names a node that has not finished or has damage left, or returns "".
func (w *world) unscrubbed() (problem string) {
	if !w.scenario.damaging {
		return ""
	}
	for _, n := range w.nodes {
		state := n.life.data.broker.Scrub(&private.ScrubRequest{ID: 1})
		w.schedule(n.life, 0, func() {})
		if !state.Done {
			problem = fmt.Sprintf("the scrub of node %d has not ended", n.id)
		} else if i := slices.IndexFunc(state.Findings, func(f private.ScrubFinding) bool { return f.State != private.ScrubRepaired }); i >= 0 {
			problem = fmt.Sprintf("the scrub of node %d leaves %+v", n.id, state.Findings[i])
		}
	}
	return problem
}
