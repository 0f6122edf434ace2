package quorum

import (
	"fmt"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/kbroker/kbroker/internal/metadata"
)

// DumpedBatch is an entry of the log or a part of a snapshot. Index and Epoch of a part are those of the snapshot.
type DumpedBatch struct {
	Position     int
	Index, Epoch uint64
	Records      []metadata.Record
}

// Dump passes the content of one segment or snapshot to visit, for a person to read. A later entry replaces one with the same
// index, and the last ones may be uncommitted. Dump stops with an error at the first frame that it cannot read.
func Dump(file []byte, visit func(DumpedBatch)) error {
	d := dumper{visit: visit}
	for rest := file; len(rest) > 0; {
		d.position = len(file) - len(rest)
		_, payload, after, err := cutFrame(rest, d.salt)
		if err == nil {
			err = d.frame(payload)
		}
		if err != nil {
			return fmt.Errorf("position %d: %w", d.position, err)
		}
		rest = after
	}
	return nil
}

type dumper struct {
	visit    func(DumpedBatch)
	position int
	salt     uint32
	snapshot snapshot
}

func (d *dumper) frame(payload []byte) error {
	r := reader{b: payload}
	switch kind := frameKind(r.u8()); kind {
	case frameHead:
		h, err := decodeHead(payload)
		if err == nil {
			d.salt = h.salt
		}
		return err
	case frameSnapshotHead:
		d.snapshot.conf = &pb.ConfState{}
		return d.snapshot.decodeHead(&r)
	case frameSnapshotPart:
		return d.batch(d.snapshot.index, d.snapshot.term, r.b)
	case frameSnapshotEnd:
		return nil
	default:
		return d.entries(payload)
	}
}

func (d *dumper) entries(payload []byte) error {
	a, err := decodeAppended(payload)
	if err != nil {
		return err
	}
	for _, e := range a.entries {
		_, batch, err := decodeChange(e)
		if err == nil {
			err = d.batch(e.GetIndex(), e.GetTerm(), batch)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (d *dumper) batch(index, epoch uint64, batch []byte) (err error) {
	dumped := DumpedBatch{Position: d.position, Index: index, Epoch: epoch}
	if len(batch) > 0 {
		if dumped.Records, err = metadata.DecodeBatch(batch); err != nil {
			return err
		}
	}
	d.visit(dumped)
	return nil
}
