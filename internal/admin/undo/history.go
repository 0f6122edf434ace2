package undo

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/base/keytable"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/protocol/record"
)

const (
	// readAttempts is how often a topic is read before the command gives way to its cleaner.
	readAttempts = 3
	// The key of a row is the length of the record's key, that key, its partition and its offset. So every record has a row, and those
	// of a key are adjacent and in order.
	keyPrefixBytes = 4
	keySuffixBytes = 4 + 8
	// The data of a row is a byte that is set for an erasure, entry.gapEnd, entry.digest, and the content that an undo could write.
	digestAt  = 1 + 8
	contentAt = digestAt + len(digest{})
)

// digest stands for a key, or for a value with its headers.
type digest [16]byte

func digestOf(b []byte) digest {
	sum := sha256.Sum256(b)
	return digest(sum[:])
}

// history has the committed records of a topic.
type history struct {
	request *Request
	logs    map[int32]*logShape
	rows    keytable.Table
	// These are buffers.
	rowKey, data, content []byte
}

func (r *Request) newHistory() *history { return &history{request: r, logs: map[int32]*logShape{}} }

func (h *history) log(partition int32) *logShape {
	if h.logs[partition] == nil {
		h.logs[partition] = newLogShape()
	}
	return h.logs[partition]
}

// readStableHistory returns a history that no pass of the cleaner has overtaken.
func (r *Request) readStableHistory(ctx context.Context) (*history, error) {
	for range readAttempts {
		h := r.newHistory()
		spans, err := r.Topic.Read(ctx, keys.Reader{Visit: h.add, Skip: func(p int32, from, to int64) { h.log(p).cover(from, to) }})
		stable := false
		if err == nil {
			for p, span := range spans {
				h.log(p).finish(span)
			}
			stable, err = h.isStillComplete(ctx)
		}
		if stable && err == nil {
			return h, nil
		}
		if err := errors.Join(err, h.rows.Close()); err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("records of topic %s were removed during each of %d reads; try again when compaction has finished",
		r.Topic.Name, readAttempts)
}

func (h *history) add(partition int32, r *record.Record) error {
	log, phase := h.log(partition), h.request.phaseOf(r.Timestamp)
	if r.Offset < log.next {
		return nil
	}
	log.note(r.Offset, phase)
	if h.request.Progress != nil {
		h.request.Progress(len(r.Key) + len(r.Value))
	}
	if r.Key == nil {
		return nil
	}
	erasure := keys.IsErasure(r)
	h.content = keys.AppendContent(h.content[:0], r.Value, r.Headers())
	sum := digestOf(h.content)
	h.data = append(binary.BigEndian.AppendUint64(append(h.data[:0], 0), uint64(log.gapEnd)), sum[:]...)
	switch {
	case erasure:
		h.data[0] = 1
		h.data = append(h.data, h.content...)
	case phase == before:
		h.data = append(h.data, h.content...)
	case phase == within:
		h.data = keys.AppendContent(h.data, nil, slices.Values(keys.TombstoneFor(r).Headers))
	}
	h.rowKey = append(binary.BigEndian.AppendUint32(h.rowKey[:0], uint32(len(r.Key))), r.Key...)
	h.rowKey = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(h.rowKey, uint32(partition)), uint64(r.Offset))
	return h.rows.Add(&keytable.Row{Key: h.rowKey, Partition: partition, Offset: r.Offset, Timestamp: r.Timestamp,
		Tombstone: r.Value == nil, Data: h.data})
}

// partitionsInDoubt returns those that have both gaps and writes of the period.
func (h *history) partitionsInDoubt() []int32 {
	return slices.DeleteFunc(lists.SortedKeys(h.logs), func(p int32) bool { return h.logs[p].gapEnd == 0 || !h.logs[p].hasPeriod })
}

// isStillComplete counts the records again. A pass that overtakes a read can remove a key's last earlier value after the read has seen
// an older one.
func (h *history) isStillComplete(ctx context.Context) (bool, error) {
	topic := *h.request.Topic
	if topic.Partitions = h.partitionsInDoubt(); len(topic.Partitions) == 0 {
		return true, nil
	}
	want, got, next := map[int32]int64{}, map[int32]int64{}, map[int32]int64{}
	for _, p := range topic.Partitions {
		want[p] = h.logs[p].records
	}
	_, err := topic.Read(ctx, keys.Reader{Visit: func(p int32, r *record.Record) error {
		if r.Offset >= next[p] && r.Offset < h.logs[p].next {
			got[p], next[p] = got[p]+1, r.Offset+1
		}
		return nil
	}})
	return maps.Equal(want, got), err
}

// eachKey visits every key with its history in each of its partitions. Both are only valid during the call.
func (h *history) eachKey(ctx context.Context, visit func(key []byte, partitions []keyHistory) error) error {
	var key []byte
	var partitions []keyHistory
	err := eachRow(ctx, &h.rows, func(row *keytable.Row) error {
		rowKey := row.Key[keyPrefixBytes : len(row.Key)-keySuffixBytes]
		if len(partitions) > 0 && !bytes.Equal(key, rowKey) {
			if err := visit(key, partitions); err != nil {
				return err
			}
			partitions = partitions[:0]
		}
		if n := len(partitions); n == 0 || partitions[n-1].partition != row.Partition {
			key, partitions = append(key[:0], rowKey...), slices.Grow(partitions, 1)[:n+1]
			partitions[n] = keyHistory{partition: row.Partition, content: partitions[n].content[:0]}
		}
		partitions[len(partitions)-1].add(entry{
			offset: row.Offset, phase: h.request.phaseOf(row.Timestamp), tombstone: row.Tombstone, erasure: row.Data[0] == 1,
			gapEnd: int64(binary.BigEndian.Uint64(row.Data[1:])), digest: digest(row.Data[digestAt:]),
		}, row.Data[contentAt:])
		return nil
	})
	if err != nil || len(partitions) == 0 {
		return err
	}
	return visit(key, partitions)
}

// findFirstOverwrites sets logShape.firstOverwrite.
func (h *history) findFirstOverwrites(ctx context.Context) error {
	return h.eachKey(ctx, func(_ []byte, partitions []keyHistory) error {
		for i := range partitions {
			if k := &partitions[i]; k.records > 1 {
				h.logs[k.partition].firstOverwrite = min(h.logs[k.partition].firstOverwrite, k.secondOffset)
			}
		}
		return nil
	})
}

// eachRow visits a table whose rows all have different keys.
func eachRow(ctx context.Context, table *keytable.Table, visit func(*keytable.Row) error) error {
	return table.EachWinner((*keytable.Row).Newer, func(row *keytable.Row, _ bool) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		return visit(row)
	})
}
