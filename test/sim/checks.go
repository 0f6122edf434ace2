package sim

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"iter"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/record"
)

// partitions iterates over the partitions of the newest image.
func (w *world) partitions() iter.Seq2[model.TopicPartition, *metadata.Partition] {
	return func(yield func(model.TopicPartition, *metadata.Partition) bool) {
		for t := range w.image.AllTopics() {
			for i, p := range t.Partitions {
				if !yield(model.TopicPartition{Topic: t.Name, Partition: int32(i)}, p) {
					return
				}
			}
		}
	}
}

// observeImage follows the committed metadata. It traces and checks what has changed, and may provoke a fault there.
func (w *world) observeImage(img *metadata.Image) {
	last := w.image
	if img.Offset() <= last.Offset() {
		return
	}
	w.image = img
	for _, l := range w.withoutCheckpoints {
		l.observe(img)
	}
	for b := range img.Brokers() {
		if was := last.Broker(b.ID); was == nil || was.Epoch != b.Epoch || was.Fenced != b.Fenced || was.Eligible() != b.Eligible() {
			w.note(nil, "broker %d: epoch %d fenced %t leaving %t", b.ID, b.Epoch, b.Fenced, b.InControlledShutdown)
		}
		if last.Broker(b.ID) == nil && img.Offset() == last.Offset()+1 && w.node(b.ID).starts == 1 {
			w.verifyStillEligible(last, b.ID)
		}
	}
	var leaders []int32
	for tp, p := range w.partitions() {
		if was := last.Partition(tp); was != nil && was.PartitionEpoch == p.PartitionEpoch {
			continue
		}
		w.notePartition(tp, p)
		for _, l := range w.withoutCheckpoints {
			l.observePartition(tp, p)
		}
		w.verifyGivingWay(last, img, tp)
		leaders = append(leaders, p.Leader)
		if s := w.streams[tp]; s != nil {
			s.verifyCandidates(p)
			w.provokeELR(p)
		}
	}
	if len(leaders) > 0 {
		w.provoke(pick(w, leaders...))
	}
}

// verifyStillEligible checks that a broker that registers again without a restart stays in the ELRs. It has lost nothing, and
// without it a partition may need an unclean election.
func (w *world) verifyStillEligible(before *metadata.Image, id int32) {
	for tp, p := range w.partitions() {
		if was := before.Partition(tp); was != nil && slices.Contains(was.ELR, id) && !slices.Contains(p.ELR, id) {
			w.fail("%s: broker %d has left the ELR although it never stopped", tp, id)
		}
	}
}

// unhealed names something that has not recovered from the faults yet, or returns "".
func (w *world) unhealed() string {
	if problem := cmp.Or(w.absentBroker(), w.unhealedPartition()); problem != "" {
		return problem
	}
	for _, c := range slices.Backward(w.clients) { // earlier clients wait for later ones
		if !c.done {
			return fmt.Sprintf("%s has not finished; its last error: %v", c.name, c.lastError)
		}
	}
	for tp, p := range w.partitions() {
		if problem := w.unreadable(tp, p.Replicas); problem != "" {
			return problem
		}
	}
	return ""
}

// absentBroker names a broker that is not back or lacks metadata, or returns "".
func (w *world) absentBroker() string {
	for _, n := range w.nodes {
		if b := w.image.Broker(n.id); b == nil || !b.Eligible() || n.life == nil || n.life.leaving || n.life.data.broker.Epoch() != b.Epoch {
			return fmt.Sprintf("broker %d is not back", n.id)
		}
		if at := n.life.data.broker.Image().Offset(); at != w.image.Offset() {
			return fmt.Sprintf("broker %d has the metadata up to offset %d of %d", n.id, at, w.image.Offset())
		}
	}
	return ""
}

// unhealedPartition names a partition that lacks a leader or an in-sync replica, or returns "".
func (w *world) unhealedPartition() string {
	for tp, p := range w.partitions() {
		if p.Leader == model.NoLeader || len(p.ISR) != len(p.Replicas) || len(p.Adding)+len(p.Removing) > 0 {
			return fmt.Sprintf("%s has leader %d and isr %v of %v", tp, p.Leader, p.ISR, p.Replicas)
		}
	}
	return ""
}

// unreadable names a replica of which a read_committed consumer cannot read everything, or returns "".
func (w *world) unreadable(tp model.TopicPartition, replicas []int32) (problem string) {
	req := broker.FetchRequest{ReplicaID: -1, ReplicaEpoch: -1, MaxBytes: 1, AnyReplica: true, Partitions: []broker.FetchPartition{{
		Topic: broker.TopicRef{Name: tp.Topic}, Partition: tp.Partition, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1,
	}}}
	req.NoTierWait = true
	if s := w.streams[tp]; s != nil {
		req.Partitions[0].Offset = s.start
	}
	var end int64
	for i, id := range replicas {
		w.node(id).life.data.broker.Fetch(context.Background(), req, func(got []broker.FetchedPartition) {
			r := &got[0].Read
			r.Release()
			if i == 0 {
				end = r.LogEndOffset
			}
			if got[0].Err != nil || r.LogEndOffset != end || r.HighWatermark != end || r.LastStableOffset != end {
				problem = fmt.Sprintf("%s on node %d has last stable offset %d, high watermark %d and end %d; on node %d it ends at %d: %v",
					tp, id, r.LastStableOffset, r.HighWatermark, r.LogEndOffset, replicas[0], end, got[0].Err)
			}
		})
	}
	return problem
}

// verify compares the replicas of a healed cluster with what the clients were told, and with each other.
func (w *world) verify() {
	for _, l := range w.ledgers {
		for _, id := range w.image.Partition(l.tp).Replicas {
			l.observe(fmt.Sprint("a consumer of node ", id), w.node(id).scan(l.tp))
		}
	}
	for _, l := range w.ledgers { // only now is the outcome of every transaction known
		l.verifyReads()
		leader := w.image.Partition(l.tp).Leader
		l.verifyLatest(leader, w.node(leader).scan(l.tp))
	}
	for _, check := range w.finalChecks {
		check()
	}
	for tp, p := range w.partitions() {
		if isCompacted(w.image, tp.Topic) {
			w.verifyEquivalent(tp, p.Replicas)
		} else {
			w.verifyIdentical(tp, p.Replicas)
		}
	}
}

func (w *world) verifyIdentical(tp model.TopicPartition, replicas []int32) {
	first := w.node(replicas[0]).segments(tp)
	for _, id := range replicas[1:] {
		if other := w.node(id).segments(tp); !bytes.Equal(first, other) {
			w.fail("%s: node %d holds %s, node %d holds %s", tp, replicas[0], describe(first), id, describe(other))
		}
	}
}

// segments returns the bytes of a replica, with those that it has left to the tier. It returns nil if there is none.
func (n *node) segments(tp model.TopicPartition) []byte {
	start, disk := n.localSegments(tp)
	if a := n.w.archiveOf(tp); a != nil {
		return a.complete(start, disk)
	}
	return disk
}

// localSegments returns the bytes of a replica as they lie on the disk, and the offset at which they begin. While no process runs, the
// last ones may be in the journal.
func (n *node) localSegments(tp model.TopicPartition) (start int64, all []byte) {
	if n.life == nil {
		return n.segmentsOn(n.replayed(tp), tp)
	}
	return n.segmentsOn(n.data, tp)
}

func (n *node) segmentsOn(disk vfs.FS, tp model.TopicPartition) (start int64, all []byte) {
	dir := n.replicaDir(tp)
	files, _ := disk.ReadDir(dir)
	for _, f := range files {
		if strings.HasSuffix(strings.TrimSuffix(f.Name(), ".swap"), ".log") { // a segment keeps .swap until it is flushed
			b, err := vfs.ReadFile(disk, filepath.Join(dir, f.Name()))
			if err != nil {
				n.w.fail("%s on node %d: %v", tp, n.id, err)
			}
			name, _, _ := strings.Cut(f.Name(), ".")
			if base, err := strconv.ParseInt(name, 10, 64); err == nil && len(all) == 0 { // the mark of a tiered log is no number
				start = base
			}
			all = append(all, b...)
		}
	}
	return start, all
}

// describe lists the batches of a log as offsets@leader epoch:producer/sequence.
func describe(log []byte) string {
	var s []string
	for b, err := range record.Split(log) {
		if err != nil {
			return fmt.Sprint(strings.Join(s, " "), " ", err)
		}
		s = append(s, fmt.Sprintf("%d-%d@%d:%d/%d", b.BaseOffset(), b.LastOffset(), b.LeaderEpoch(), b.ProducerID(), b.BaseSequence()))
	}
	return strings.Join(s, " ")
}
