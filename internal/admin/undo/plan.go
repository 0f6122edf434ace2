package undo

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/base/keytable"
)

// maxExamples is how many changes a report lists.
const maxExamples = 10

// IfUnknown says what happens to the keys whose earlier state is unknown.
type IfUnknown string

// Fail writes nothing at all. Keep leaves those keys as they are. Delete takes those without an earlier record for new, and keeps the rest.
const (
	Fail   IfUnknown = "fail"
	Keep   IfUnknown = "keep"
	Delete IfUnknown = "delete"
)

// Request selects the writes to take back: those with a timestamp from Since up to, but without, Until.
type Request struct {
	Topic        *keys.Topic
	Since, Until time.Time
	IfUnknown    IfUnknown
	// Progress, if set, is told the size of each record that is read.
	Progress func(bytes int)
}

// phase is where a timestamp lies in relation to the period.
type phase uint8

const (
	before phase = iota
	within
	after
)

func (r *Request) phaseOf(timestamp int64) phase {
	switch {
	case timestamp < r.Since.UnixMilli():
		return before
	case timestamp < r.Until.UnixMilli():
		return within
	}
	return after
}

// Report counts the keys that were written in the period. A key counts once for each partition in which it was.
type Report struct {
	// Restore and Delete count the keys that get their earlier value or a tombstone, and Written those of both that have got it.
	Restore int `json:"restore"`
	Delete  int `json:"delete"`
	Written int `json:"written"`
	// The other keys are left. Unchanged ones have their earlier state, and Unknown ones may have had any.
	WrittenAgain int `json:"writtenAgain"`
	Unchanged    int `json:"unchanged"`
	Erased       int `json:"erased"`
	Unknown      int `json:"unknown"`
	// Split counts the changed keys that also have a value in another partition.
	Split int `json:"split"`
	// OutOfOrder counts the records whose timestamps are outside the period although their offsets suggest otherwise.
	OutOfOrder int `json:"outOfOrderRecords"`
	// Doubts say why keys are unknown, or may be missing from all counts.
	Doubts   []string `json:"doubts"`
	Examples []Change `json:"examples"`
}

// Change is one write of a plan.
type Change struct {
	Key       []byte `json:"keyBase64"`
	Partition int32  `json:"partition"`
	Tombstone bool   `json:"tombstone"`
	// From is the offset of the record that is written again, or -1 if the key had none.
	From int64 `json:"fromOffset"`
}

// ErrDoubt means that the report has doubts, and the request does not say how to go on.
var ErrDoubt = errors.New("the earlier state is not known")

// Plan has the writes that undo a period. It must be closed.
type Plan struct {
	Report
	request *Request
	// ends has the offset up to which each partition was read, and changed the partitions that have writes.
	ends    map[int32]int64
	changed map[int32]bool
	// writes is ordered by partition, with which the key of each row begins.
	writes keytable.Table
	rowKey []byte
}

// Plan reads the topic, and changes nothing.
func (r *Request) Plan(ctx context.Context) (_ *Plan, err error) {
	configs, err := readConfigs(ctx, r.Topic)
	if err != nil {
		return nil, err
	}
	h, err := r.readStableHistory(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, h.rows.Close()) }()
	return r.decide(ctx, h, configs.at(time.Since(r.Since)))
}

func (r *Request) decide(ctx context.Context, h *history, kept guarantees) (*Plan, error) {
	if kept.lagCovers && len(h.partitionsInDoubt()) > 0 {
		if err := h.findFirstOverwrites(ctx); err != nil {
			return nil, err
		}
	}
	p := &Plan{Report: Report{Examples: []Change{}}, request: r, ends: map[int32]int64{}, changed: map[int32]bool{}}
	found := doubts{}
	for partition, log := range h.logs {
		p.ends[partition], p.OutOfOrder = log.next, p.OutOfOrder+log.outOfOrder
		if kept.mayHaveLostKeys(log) {
			found.add(vanished, partition)
		}
	}
	err := h.eachKey(ctx, func(key []byte, partitions []keyHistory) error {
		for i := range partitions {
			k := &partitions[i]
			doubt := kept.doubtAbout(k, h.logs[k.partition])
			if doubt != certain {
				found.add(doubt, k.partition)
			}
			if !p.count(k, doubt) {
				continue
			}
			if hasValueElsewhere(partitions, i) {
				p.Split++
			}
			if err := p.add(key, k); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, errors.Join(err, p.Close())
	}
	p.Doubts = found.explain(r.Topic.Name)
	return p, nil
}

// count enters a key into the report, and reports whether it needs a write.
func (p *Plan) count(k *keyHistory, d doubt) (needsWrite bool) {
	takenForNew := p.request.IfUnknown == Delete && !k.hasEarlier && d != disordered
	switch {
	case !k.touched:
	case k.last.erasure:
		p.Erased++
	case d != certain && !takenForNew:
		p.Unknown++
	case k.last.phase != before && k.hasEarlierState(): // undo.U3
		p.Unchanged++
	case k.last.phase != within:
		p.WrittenAgain++
	case k.wasAbsent():
		p.Delete++
		return true
	default:
		p.Restore++
		return true
	}
	return false
}

func (p *Plan) add(key []byte, k *keyHistory) error {
	if len(p.Examples) < maxExamples {
		change := Change{Key: bytes.Clone(key), Partition: k.partition, Tombstone: k.wasAbsent(), From: -1}
		if k.hasEarlier {
			change.From = k.earlier.offset
		}
		p.Examples = append(p.Examples, change)
	}
	p.changed[k.partition] = true
	p.rowKey = append(binary.BigEndian.AppendUint32(p.rowKey[:0], uint32(k.partition)), key...)
	return p.writes.Add(&keytable.Row{Key: p.rowKey, Partition: k.partition, Data: k.content})
}

// eachWrite visits the writes by partition. The key and the content are only valid during the call.
func (p *Plan) eachWrite(ctx context.Context, visit func(partition int32, key, content []byte) error) error {
	return eachRow(ctx, &p.writes, func(row *keytable.Row) error { return visit(row.Partition, row.Key[4:], row.Data) })
}

// Check returns an error if the plan must not be executed now (undo.U2, undo.U5). It changes nothing.
func (p *Plan) Check(ctx context.Context) error {
	if len(p.Doubts) > 0 && p.request.IfUnknown != Keep && p.request.IfUnknown != Delete {
		return fmt.Errorf("topic %s: %w", p.request.Topic.Name, ErrDoubt)
	}
	for partition := range p.ends {
		if p.changed[partition] {
			continue
		}
		if err := p.watch(partition).catchUp(ctx); err != nil {
			return err
		}
	}
	var w *watcher
	return p.eachWrite(ctx, func(partition int32, key, content []byte) error {
		if w == nil || w.partition != partition {
			w = p.watch(partition)
			if err := w.catchUp(ctx); err != nil {
				return err
			}
		}
		return w.refuseIfWritten(key, content)
	})
}

// Close frees the memory and the temporary files.
func (p *Plan) Close() error { return p.writes.Close() }
