package kraft

import (
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/protocol/record"
)

const (
	// frameVersion begins the value of every data record.
	frameVersion = 1
	// maxBatchBytes is eight times the size at which Kafka ends a batch of metadata.
	maxBatchBytes = 64 << 20
)

// encodeRecord returns the key and the value of a record, in the version that belongs to a level of metadata.version.
func encodeRecord(r Record, metadataVersion int16) (key, value []byte) {
	t, v := typeOf(r), reflect.ValueOf(r).Elem()
	if t.control {
		return kbin.AppendUint32(nil, t.number), t.encode(nil, v, int16(v.Field(0).Int()))
	}
	version := t.versionAt(metadataVersion)
	value = append(make([]byte, 0, 128), frameVersion)
	return nil, t.encode(kbin.AppendUvarint(kbin.AppendUvarint(value, t.number), uint32(version)), v, version)
}

func decodeData(value []byte) (Record, error) {
	r := kbin.Reader{Src: value}
	frame, number, version := r.Uvarint(), r.Uvarint(), r.Uvarint()
	switch {
	case !r.Ok():
		return nil, fmt.Errorf("a record of %d bytes: %w", len(value), ErrMalformed)
	case frame != frameVersion:
		return nil, fmt.Errorf("frame version %d is %w", frame, ErrUnknown)
	case dataTypes[number] == nil:
		return nil, fmt.Errorf("record type %d is %w", number, ErrUnknown)
	}
	return dataTypes[number].read(r.Src, version)
}

func decodeControl(key, value []byte) (Record, error) {
	k, v := kbin.Reader{Src: key}, kbin.Reader{Src: value}
	keyVersion, number, version := k.Int16(), uint32(k.Uint16()), uint32(v.Uint16())
	switch {
	case !k.Ok() || !v.Ok():
		return nil, fmt.Errorf("a control record of %d bytes: %w", len(key)+len(value), ErrMalformed)
	case keyVersion != 0 || controlTypes[number] == nil:
		return nil, fmt.Errorf("control record type %d with key version %d is %w", number, keyVersion, ErrUnknown)
	}
	return controlTypes[number].read(value, version)
}

func (t *recordType) read(body []byte, version uint32) (Record, error) {
	if version > uint32(len(t.levels)) {
		return nil, fmt.Errorf("%s version %d is %w", t.name, version, ErrUnknown)
	}
	v := reflect.New(t.goType)
	if err := flex.Read(body, func(c *flex.Codec) { t.decodeAll(c, v.Elem(), int16(version)) }); err != nil {
		return nil, fmt.Errorf("%s version %d: %w", t.name, version, err)
	}
	return v.Interface(), nil
}

// DecodeBatch verifies a batch and returns its records, which have consecutive offsets. An error names the offset and wraps
// ErrUnknown or ErrMalformed.
func DecodeBatch(b record.Batch) ([]Record, error) {
	damaged := func(err error) error {
		return fmt.Errorf("batch at offset %d: %w: %w", b.BaseOffset(), err, ErrMalformed)
	}
	if err := b.VerifyCRC(); err != nil {
		return nil, damaged(err)
	}
	if b.Count() != b.LastOffsetDelta()+1 {
		return nil, damaged(fmt.Errorf("%d records up to offset %d", b.Count(), b.LastOffset()))
	}
	d := record.NewDecoder(maxBatchBytes)
	defer d.Release()
	var records []Record
	for raw, err := range b.Records(d) {
		if err != nil {
			return nil, damaged(err)
		}
		var r Record
		if b.IsControl() {
			r, err = decodeControl(raw.Key, raw.Value)
		} else {
			r, err = decodeData(raw.Value)
		}
		if err != nil {
			return nil, fmt.Errorf("offset %d: %w", raw.Offset, err)
		}
		records = append(records, r)
	}
	return records, nil
}

// EncodeBatch returns a batch of the metadata log, without the fields that metadataVersion lacks. There must be at least one
// record, and control records must not be mixed with others.
func EncodeBatch(offset int64, epoch int32, metadataVersion int16, records ...Record) record.Batch {
	w := batchWriter{offset: offset, epoch: epoch, metadataVersion: metadataVersion}
	for _, r := range records {
		w.add(r)
	}
	w.flush()
	return w.out
}

// batchWriter encodes records into consecutive batches.
type batchWriter struct {
	offset          int64
	epoch           int32
	metadataVersion int16
	timestamp       int64

	open *record.Builder
	out  []byte
}

func (w *batchWriter) add(r Record) {
	key, value := encodeRecord(r, w.metadataVersion)
	if w.open == nil {
		w.open = record.NewBuilder(record.Options{BaseOffset: w.offset, LeaderEpoch: w.epoch, Control: key != nil})
	}
	w.open.Add(w.timestamp, key, value)
	w.offset++
}

// flush ends the open batch, if there is one.
func (w *batchWriter) flush() {
	if w.open == nil {
		return
	}
	b, err := w.open.Finish()
	if err != nil {
		panic(err) // the batch is neither empty nor compressed, and far below 2 GiB
	}
	w.open, w.out = nil, append(w.out, b...)
}
