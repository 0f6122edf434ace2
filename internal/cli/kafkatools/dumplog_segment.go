package kafkatools

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/kbroker/kbroker/internal/base/objectstore/dirstore"
	"github.com/kbroker/kbroker/internal/base/printable"
	"github.com/kbroker/kbroker/internal/base/recordschema"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/protocol/record"
)

// segmentFile reads the batches of a segment, whose end may be torn or damaged.
type segmentFile struct {
	vfs.File
	size int64
}

func (d *dumper) openSegment(path string) (*segmentFile, error) {
	f, err := d.env.FS.Open(dirstore.ContentFile(d.env.FS, path), os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	d.cleanups = append(d.cleanups, func() { _ = f.Close() }) // it was only read
	size, err := f.Size()
	return &segmentFile{f, size}, err
}

// headerAt returns nil if no whole batch begins at the position.
func (f *segmentFile) headerAt(position int64) (*record.Header, error) {
	var buf [record.HeaderSize]byte
	if position < 0 || position+record.HeaderSize > f.size {
		return nil, nil
	}
	if _, err := f.ReadAt(buf[:], position); err != nil {
		return nil, err
	}
	if h, malformed := record.ParseHeader(buf[:]); malformed == nil && position+h.Size() <= f.size {
		return &h, nil
	}
	return nil, nil
}

func (d *dumper) dumpSegment(path string) error {
	f, err := d.openSegment(path)
	if err != nil {
		return err
	}
	f.size = min(f.size, d.longOr("max-bytes", math.MaxInt64))
	records := recordPrinter{dumper: d, path: path, decoder: record.NewDecoder(record.MaxBatchContent), last: -1}
	var b record.Batch
	position := int64(0)
	for d.ctx.Err() == nil && d.outputWorks() {
		h, err := f.headerAt(position)
		if err != nil {
			return err
		}
		if h == nil {
			if !d.has("max-bytes") {
				d.reportTail(path, f.size-position)
			}
			break
		}
		b = slices.Grow(b[:0], int(h.Size()))[:h.Size()]
		if _, err := f.ReadAt(b, position); err != nil {
			return err
		}
		d.printBatch(b, position)
		if d.decode != nil || d.has("deep-iteration") {
			records.print(b)
		}
		position += h.Size()
	}
	return nil
}

func timestampType(b record.Batch) string {
	if b.IsLogAppendTime() {
		return "LogAppendTime"
	}
	return "CreateTime"
}

func (d *dumper) printBatch(b record.Batch, position int64) {
	d.printf("baseOffset: %d lastOffset: %d count: %d baseSequence: %d lastSequence: %d producerId: %d producerEpoch: %d "+
		"partitionLeaderEpoch: %d isTransactional: %t isControl: %t deleteHorizonMs: %s position: %d %s: %d size: %d magic: %d "+
		"compresscodec: %s crc: %d isvalid: %t",
		b.BaseOffset(), b.LastOffset(), b.Count(), b.BaseSequence(), b.LastSequence(), b.ProducerID(), b.ProducerEpoch(),
		b.LeaderEpoch(), b.IsTransactional(), b.IsControl(), optionalLong(b.DeleteHorizon()), position, timestampType(b),
		b.MaxTimestamp(), len(b), b.Magic(), b.Codec(), b.CRC(), b.VerifyCRC() == nil)
}

// recordPrinter prints the records of one segment.
type recordPrinter struct {
	dumper  *dumper
	path    string
	decoder *record.Decoder
	last    int64 // the offset of the previous record
}

// print goes on after a batch that cannot be decoded, because the tool is for damaged files.
func (p *recordPrinter) print(b record.Batch) {
	withMetadata := !p.dumper.has("skip-record-metadata")
	for r, err := range b.Records(p.decoder) {
		if err != nil {
			p.dumper.errorf("The records of the batch at offset %d cannot be read: %v", b.BaseOffset(), err)
			return
		}
		if p.last >= 0 && r.Offset != p.last+1 {
			p.dumper.problem("Non-consecutive offsets in "+absolute(p.path), "  %d is followed by %d", p.last, r.Offset)
		}
		p.last = r.Offset
		line := []byte("|")
		if withMetadata {
			line = appendRecordMetadata(line, b, &r)
		} else if b.IsControl() {
			continue
		}
		if p.dumper.decode != nil && !b.IsControl() {
			key, payload := p.dumper.decode(&r)
			if key != nil {
				line = append(append(line, " key: "...), key...)
			}
			if payload != nil {
				line = append(append(line, " payload: "...), payload...)
			}
		}
		p.dumper.writeRecord(append(line, '\n'))
	}
}

func absolute(path string) string {
	abs, _ := filepath.Abs(path) // it is only shown
	return cmp.Or(abs, path)
}

func sizeOf(field []byte) int {
	if field == nil {
		return -1
	}
	return len(field)
}

func appendRecordMetadata(line []byte, b record.Batch, r *record.Record) []byte {
	sequence := int64(-1)
	if b.BaseSequence() >= 0 {
		sequence = (int64(b.BaseSequence()) + r.Offset - b.BaseOffset()) & math.MaxInt32
	}
	var headers []string
	for h := range r.Headers() {
		headers = append(headers, printable.Escape(string(h.Key)))
	}
	line = fmt.Appendf(line, " offset: %d %s: %d keySize: %d valueSize: %d sequence: %d headerKeys: [%s]",
		r.Offset, timestampType(b), r.Timestamp, sizeOf(r.Key), sizeOf(r.Value), sequence, strings.Join(headers, ","))
	if !b.IsControl() || len(r.Key) < 4 {
		return line
	}
	kind := int16(binary.BigEndian.Uint16(r.Key[2:]))
	if (kind == 0 || kind == 1) && len(r.Value) >= 6 {
		return fmt.Appendf(line, " endTxnMarker: %s coordinatorEpoch: %d", []string{"ABORT", "COMMIT"}[kind],
			int32(binary.BigEndian.Uint32(r.Value[2:])))
	}
	control, err := recordschema.DecodeControl(kind, r.Value)
	if err != nil {
		return fmt.Appendf(line, " controlType: UNKNOWN(%d)", kind)
	}
	labels := map[int16]string{2: "LeaderChange:", 3: "SnapshotHeader", 4: "SnapshotFooter", 5: "KRaftVersion", 6: "KRaftVoters"}
	return fmt.Appendf(line, " %s %s", labels[kind], control.Value)
}

// indexEntry is an entry of either index. value is the position or the timestamp.
type indexEntry struct{ offset, value int64 }

// parseIndex leaves out the zeros that fill the index of an active segment.
func parseIndex(content []byte, base int64, byTime bool) (entries []indexEntry, whole bool) {
	in := kbin.Reader{Src: content}
	for len(in.Src) > 0 {
		var e indexEntry
		if byTime {
			e.value = in.Int64()
			e.offset = base + int64(in.Int32())
		} else {
			e.offset = base + int64(in.Int32())
			e.value = int64(in.Int32())
		}
		if !in.Ok() || e.offset == base && len(entries) > 0 {
			break
		}
		entries = append(entries, e)
	}
	return entries, in.Ok()
}

func (d *dumper) dumpIndex(path string, base int64) error {
	content, err := vfs.ReadFile(d.env.FS, path)
	if err != nil {
		return err
	}
	byTime := filepath.Ext(path) == ".timeindex"
	entries, whole := parseIndex(content, base, byTime)
	switch ordered := slices.IsSortedFunc(entries,
		func(a, b indexEntry) int { return min(cmp.Compare(a.offset, b.offset), cmp.Compare(a.value, b.value)) }); {
	case d.has("index-sanity-check") && (!whole || !ordered || len(entries) > 0 && entries[0].offset < base):
		return throw("org.apache.kafka.storage.internals.log.CorruptIndexException",
			"Corrupt index found, index file (%s) has a wrong length or entries that are out of order", absolute(path))
	case len(entries) == 0 && !byTime:
		d.printf("%s is empty.", path)
		return nil
	case d.has("index-sanity-check"):
		d.printf("%s passed sanity check.", path)
		return nil
	}
	f, err := d.openSegment(strings.TrimSuffix(path, filepath.Ext(path)) + ".log")
	if err != nil {
		return err
	}
	if byTime {
		return d.dumpTimeEntries(absolute(path), f, entries)
	}
	for _, e := range entries {
		h, err := f.headerAt(e.value)
		if err != nil {
			return err
		}
		if last := lastOffsetOf(h); last != e.offset {
			d.problem("Mismatches in :"+absolute(path), "  Index offset: %d, log offset: %d", e.offset, last)
		}
		if !d.has("verify-index-only") {
			d.printf("offset: %d position: %d", e.offset, e.value)
		}
	}
	return nil
}

func lastOffsetOf(h *record.Header) int64 {
	if h == nil {
		return -1
	}
	return h.LastOffset()
}

// dumpTimeEntries walks through the segment once, because the entries are in the order of their offsets.
func (d *dumper) dumpTimeEntries(path string, f *segmentFile, entries []indexEntry) error {
	position, previous := int64(0), int64(-1)
	for _, e := range entries {
		h, err := f.headerAt(position)
		for ; h != nil && h.LastOffset() < e.offset; h, err = f.headerAt(position) {
			position += h.Size()
		}
		switch {
		case err != nil:
			return err
		case h == nil || h.LastOffset() != e.offset:
			d.problem("The following indexed offsets are not found in :"+path, "Indexed offset: %d, found log offset: %d",
				e.offset, lastOffsetOf(h))
		case h.MaxTimestamp != e.value:
			d.problem("Found timestamp mismatch in :"+path, "  Index timestamp: %d, log timestamp: %d", e.value, h.MaxTimestamp)
		}
		if previous >= e.value {
			d.problem("Found out of order timestamp in :"+path, "  Index timestamp: %d, Previously indexed timestamp: %d",
				e.value, previous)
		}
		previous = e.value
		if !d.has("verify-index-only") {
			d.printf("timestamp: %d offset: %d", e.value, e.offset)
		}
	}
	return nil
}
