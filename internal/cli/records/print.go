package records

import (
	"bufio"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/printable"
	"github.com/kbroker/kbroker/internal/base/recordjson"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func writeRecord(w *bufio.Writer, format string, rec *kgo.Record) error {
	var err error
	switch format {
	case "json":
		err = recordjson.Write(w, rec)
	case "text":
		_, err = w.Write(appendRecordText(nil, rec))
	default:
		if _, err = w.Write(rec.Value); err == nil {
			err = w.WriteByte('\n')
		}
	}
	if err != nil {
		return fmt.Errorf("output: %w", err)
	}
	return nil
}

// appendRecordText writes topic-partition@offset, time, key, value and headers on one line.
func appendRecordText(b []byte, rec *kgo.Record) []byte {
	b = append(b, rec.Topic...)
	b = append(b, '-')
	b = strconv.AppendInt(b, int64(rec.Partition), 10)
	b = append(b, '@')
	b = strconv.AppendInt(b, rec.Offset, 10)
	b = append(b, ' ')
	b = append(b, output.Time(rec.Timestamp)...)
	if rec.Key != nil {
		b = append(b, " key="...)
		b = appendQuoted(b, rec.Key)
	}
	b = append(b, " value="...)
	b = appendQuoted(b, rec.Value)
	for _, h := range rec.Headers {
		b = append(b, ' ')
		b = append(b, printable.Escape(h.Key)...)
		b = append(b, '=')
		b = appendQuoted(b, h.Value)
	}
	return append(b, '\n')
}

// appendQuoted quotes bytes so that they stay on one line and differ from null.
func appendQuoted(b, text []byte) []byte {
	if text == nil {
		return append(b, "null"...)
	}
	return strconv.AppendQuote(b, string(text))
}
