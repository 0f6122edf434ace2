package keys

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/keytable"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/protocol/record"
)

// TableReport is what the records of a table do not show.
type TableReport struct {
	Gaps Gaps
	// Unstable lists the partitions whose last records are hidden by an open transaction.
	Unstable []int32
	// Split counts the visited keys that have records in several partitions, and Keyless the records that were left out.
	Split, Keyless int
}

// Table reads the whole topic, and then visits the record that Get would return for each key, in the order of the keys' bytes.
// A record is only valid during the call. read is told the size of each record that arrives.
func (t *Topic) Table(ctx context.Context, read func(bytes int), visit func(*kgo.Record) error) (report TableReport, err error) {
	var table keytable.Table
	defer func() { err = errors.Join(err, table.Close()) }()
	var data []byte
	scans, gaps, err := t.scanAll(ctx, func(p int32, r *record.Record) error {
		if read(len(r.Key) + len(r.Value)); r.Key == nil {
			report.Keyless++
			return nil
		}
		row := rowOf(p, r, data[:0])
		data = row.Data
		return table.Add(&row)
	})
	if report.Gaps = gaps; err != nil {
		return report, err
	}
	for _, p := range lists.SortedKeys(scans) {
		if scans[p].unstable() {
			report.Unstable = append(report.Unstable, p)
		}
	}
	counts := func(r *keytable.Row) bool { return scans[r.Partition].done && r.Offset >= scans[r.Partition].start }
	var rec kgo.Record
	err = table.Each(counts, func(value *keytable.Row, partitions []keytable.Row) error {
		if keytable.Split(value, partitions) {
			report.Split++
		}
		if err := ctx.Err(); errors.Is(err, context.Canceled) {
			return err
		}
		rec = t.recordOf(value, rec.Headers[:0])
		return visit(&rec)
	})
	return report, err
}

// ClientRecord returns the record of a result as a consumer gets it.
func (t *Topic) ClientRecord(res *Result) *kgo.Record {
	return new(t.recordOf(new(rowOf(res.At.Partition, res.Record, nil)), nil))
}

func rowOf(partition int32, r *record.Record, data []byte) keytable.Row {
	return keytable.Row{Key: r.Key, Partition: partition, Offset: r.Offset, Timestamp: r.Timestamp, Tombstone: r.Value == nil,
		Data: AppendContent(data, r.Value, r.Headers())}
}

// AppendContent encodes the value and the headers of a record.
func AppendContent(data, value []byte, headers iter.Seq[record.KeyValue]) []byte {
	data = kbin.AppendVarintBytes(data, value)
	for h := range headers {
		data = kbin.AppendVarintBytes(kbin.AppendVarintBytes(data, h.Key), h.Value)
	}
	return data
}

// WriteOf decodes the result of AppendContent. The write points into its arguments.
func WriteOf(key, content []byte) Write {
	in := kbin.Reader{Src: content}
	w := Write{Key: key, Value: in.VarintBytes()}
	for len(in.Src) > 0 {
		w.Headers = append(w.Headers, record.KeyValue{Key: in.VarintBytes(), Value: in.VarintBytes()})
	}
	return w
}

func (t *Topic) recordOf(row *keytable.Row, headers []kgo.RecordHeader) kgo.Record {
	w := WriteOf(row.Key, row.Data)
	for _, h := range w.Headers {
		headers = append(headers, kgo.RecordHeader{Key: string(h.Key), Value: h.Value})
	}
	return kgo.Record{Topic: t.Name, Partition: row.Partition, Offset: row.Offset, Timestamp: time.UnixMilli(row.Timestamp),
		Key: row.Key, Value: w.Value, Headers: headers}
}
