package script

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/record"
)

// Print formats a message or any struct, one line per structure. It omits fields that have their default value.
func Print(v any, names Names) string {
	p := printer{names: names}
	rv := reflect.Indirect(reflect.ValueOf(v))
	p.WriteString(rv.Type().String())
	if m, ok := v.(interface{ GetVersion() int16 }); ok {
		fmt.Fprintf(&p, " v%d", m.GetVersion())
	}
	p.structure(rv, rv.Type().Name(), 1)
	return p.String()
}

type printer struct {
	strings.Builder
	names Names
}

// structure ends the line of a structure and adds the lines of its content.
func (p *printer) structure(v reflect.Value, path string, depth int) {
	def := reflect.New(v.Type())
	setDefaults(def.Elem())
	var nested []func()
	for i := range v.NumField() {
		f, t := v.Field(i), v.Type().Field(i)
		if t.Name == "UnknownTags" || t.Name == "Version" || !t.IsExported() || reflect.DeepEqual(f.Interface(), def.Elem().Field(i).Interface()) {
			continue
		}
		if b, ok := f.Interface().([]byte); ok {
			if read, ok := readBatches(b); ok {
				f = reflect.ValueOf(read)
			} else if t.Name == "RecordBatches" && record.IsMessageSet(b) {
				f = reflect.ValueOf(ReadMessages(b))
			}
		}
		if below := p.nested(f, t.Name, path+"."+t.Name, depth); below != nil {
			nested = append(nested, below)
			continue
		}
		fmt.Fprintf(p, " %s=%s", t.Name, p.value(f, path+"."+t.Name))
	}
	p.WriteByte('\n')
	for _, show := range nested {
		show()
	}
}

// nested returns the printer of a field that holds structures, or nil for a plain value.
func (p *printer) nested(f reflect.Value, name, path string, depth int) func() {
	indent := strings.Repeat("  ", depth)
	one := func(v reflect.Value) {
		p.WriteString(indent + name)
		p.structure(v, path, depth+1)
	}
	if _, isError := f.Interface().(error); isError {
		return nil
	}
	switch {
	case f.Kind() == reflect.Slice && f.Type().Elem().Kind() == reflect.Struct:
		return func() {
			if f.Len() == 0 {
				fmt.Fprintf(p, "%s%s: none\n", indent, name)
			}
			for i := range f.Len() {
				one(f.Index(i))
			}
		}
	case f.Kind() == reflect.Pointer && f.Type().Elem().Kind() == reflect.Struct:
		return func() { one(f.Elem()) }
	case f.Kind() == reflect.Struct:
		return func() { one(f) }
	}
	return nil
}

func (p *printer) value(v reflect.Value, path string) string {
	if v.Kind() == reflect.Pointer && !v.IsNil() {
		v = v.Elem()
	}
	if name := p.names.Name(path, v.Interface()); name != "" {
		return name
	}
	if strings.HasSuffix(path, "ErrorCode") && v.Kind() == reflect.Int16 {
		return kerr.TypedErrorForCode(int16(v.Int())).Message
	}
	switch x := v.Interface().(type) {
	case [16]byte:
		return model.UUID(x).String()
	case [][16]byte:
		ids := make([]string, len(x))
		for i := range x {
			ids[i] = p.value(reflect.ValueOf(x[i]), path)
		}
		return fmt.Sprint(ids)
	case error:
		return fmt.Sprintf("%q", x)
	case []byte:
		return fmt.Sprintf("%q", x)
	case []string:
		short := make([]string, len(x))
		for i := range x {
			short[i] = p.names.Shorten(x[i])
		}
		return fmt.Sprintf("%q", short)
	case fmt.Stringer:
		return x.String()
	}
	if v.Kind() == reflect.String {
		return fmt.Sprintf("%q", p.names.Shorten(v.String()))
	}
	return fmt.Sprint(v.Interface())
}

// shownBatch is how a batch of an answer is printed.
type shownBatch struct {
	BaseOffset                           int64
	LastOffsetDelta, LeaderEpoch         int32
	Codec                                record.Codec
	LogAppendTime                        int64
	ProducerID                           int64
	ProducerEpoch                        int16
	BaseSequence                         int32
	Transactional, Control, BadSum, Torn bool
	Records                              []shownRecord
}

// Default sets what a batch without a producer has.
func (b *shownBatch) Default() { b.ProducerID, b.ProducerEpoch, b.BaseSequence = -1, -1, -1 }

type shownRecord struct {
	Offset, Time int64
	Key, Value   *string
	Headers      []string
}

// maxShown bounds a batch that is unpacked to be shown.
const maxShown = 16 << 20

// readBatches returns the batches in b; ok is false when it begins with none. The last one may be torn.
func readBatches(b []byte) (out []shownBatch, ok bool) {
	for batch, err := range record.Split(b) {
		if err != nil {
			return append(out, shownBatch{ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1, Torn: true}), len(out) > 0
		}
		s := shownBatch{
			BaseOffset: batch.BaseOffset(), LastOffsetDelta: batch.LastOffsetDelta(), LeaderEpoch: batch.LeaderEpoch(), Codec: batch.Codec(),
			ProducerID: batch.ProducerID(), ProducerEpoch: batch.ProducerEpoch(), BaseSequence: batch.BaseSequence(),
			Transactional: batch.IsTransactional(), Control: batch.IsControl(), BadSum: batch.VerifyCRC() != nil,
		}
		if batch.IsLogAppendTime() {
			s.LogAppendTime = batch.MaxTimestamp()
		}
		d := record.NewDecoder(maxShown)
		for r, err := range batch.Records(d) {
			if err != nil {
				s.Torn = true
				break
			}
			s.Records = append(s.Records, showRecord(r, batch))
		}
		d.Release()
		out = append(out, s)
	}
	return out, len(out) > 0
}

func showRecord(r record.Record, b record.Batch) shownRecord {
	s := shownRecord{Offset: r.Offset, Key: text(r.Key), Value: text(r.Value)}
	if !b.IsLogAppendTime() {
		s.Time = r.Timestamp
	}
	for h := range r.Headers() {
		s.Headers = append(s.Headers, fmt.Sprintf("%s=%s", h.Key, h.Value))
	}
	return s
}

// shownBytes bounds a key or value that is shown.
const shownBytes = 60

func text(b []byte) *string {
	if b == nil {
		return nil
	}
	s := string(b)
	if len(b) > shownBytes {
		s = fmt.Sprintf("(%d bytes)", len(b))
	}
	return &s
}
