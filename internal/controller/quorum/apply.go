package quorum

import (
	"fmt"

	"github.com/kbroker/kbroker/internal/metadata"
	pb "go.etcd.io/raft/v3/raftpb"
)

// apply brings committed entries into the image and answers their proposals.
func (q *Quorum) apply(entries []*pb.Entry) error {
	for _, e := range entries {
		if e.GetIndex() <= q.loop.applied.index {
			continue // covered by a snapshot
		}
		if err := q.applyEntry(e); err != nil {
			return fmt.Errorf("metadata log entry %d of epoch %d: %w", e.GetIndex(), e.GetTerm(), err)
		}
		q.loop.applied = position{e.GetIndex(), e.GetTerm()}
		q.updateLeadership()
		if p := q.popProposal(e); p != nil {
			p.done(int64(e.GetIndex()), nil)
		}
	}
	return q.recordLevel()
}

// recordLevel starts a segment when kbroker.version has risen, so that the head locks older binaries out.
func (q *Quorum) recordLevel() error {
	l := &q.loop
	level := q.Image().Feature(metadata.FeatureKbrokerVersion)
	if level <= l.wal.level {
		return nil
	}
	recorded := l.wal.level
	l.wal.level = level
	err := l.wal.roll(&appended{hard: l.hard})
	if err != nil {
		l.wal.level = recorded
	}
	return err
}

func (q *Quorum) applyEntry(e *pb.Entry) error {
	change, batch, err := decodeChange(e)
	if err != nil {
		return err
	}
	if change != nil {
		q.applyChange(change, e.GetIndex())
	}
	return q.applyBatch(e, batch)
}

func (q *Quorum) applyBatch(e *pb.Entry, batch []byte) error {
	img, d, err := applyRecords(q.Image(), batch, int64(e.GetIndex()), int32(e.GetTerm()))
	if err == nil {
		q.setImage(img, d)
	}
	return err
}

// applyRecords returns the image after an entry. Its batch may be empty: a new leader's first entry and changes of the
// members only move the image's position.
func applyRecords(img *metadata.Image, batch []byte, index int64, epoch int32) (*metadata.Image, *metadata.Delta, error) {
	b := metadata.ReplayEntry(img)
	if len(batch) > 0 {
		records, err := metadata.DecodeBatch(batch)
		if err != nil {
			return nil, nil, err
		}
		for _, r := range records {
			if err := b.Apply(r); err != nil {
				return nil, nil, err
			}
		}
	}
	return b.Finish(index, epoch)
}

func (q *Quorum) setImage(img *metadata.Image, d *metadata.Delta) {
	q.image.Store(img)
	q.pub.put(img, d)
}
