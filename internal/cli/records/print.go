package records

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/printable"
	"github.com/kbroker/kbroker/internal/base/recordjson"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// printFlags choose how records are printed.
type printFlags struct {
	format, null string
	decode       bool
}

func (f *printFlags) register(c *cobra.Command, format string) {
	c.Flags().StringVarP(&f.format, "format", "f", format, "value, text (with position, time, key and headers), json, or a format string")
	c.Flags().BoolVar(&f.decode, "decode", false, "print Avro, Protobuf and JSON Schema records as JSON")
	command.OneOf(c, "format", "value", "text", "json")
}

// writer returns the function that writes a record in the chosen format.
func (f *printFlags) writer(out *bufio.Writer) (func(printedRecord) error, error) {
	layout := f.format
	switch {
	case f.format == "text", f.format == "json", f.format == "value" && f.null == "":
		return func(rec printedRecord) error { return writeRecord(out, f.format, rec) }, nil
	case f.format == "value":
		layout = `%v\n`
	case !strings.Contains(layout, "%"):
		return nil, command.Usagef(`--format %q: want value, text or json, or a layout such as '%%k %%v\n'`, f.format)
	}
	formatter, err := kgo.NewRecordFormatter(layout)
	if err != nil {
		return nil, command.Usagef("--format '%s': %v", layout, err)
	}
	null := []byte(f.null)
	return func(rec printedRecord) error {
		if rec.Key == nil {
			rec.Key = null
		}
		if rec.Value == nil {
			rec.Value = null
		}
		_, _ = out.Write(formatter.AppendRecord(out.AvailableBuffer(), rec.Record)) // Flush reports a failure
		return nil
	}, nil
}

// printer decodes, formats and buffers records.
type printer struct {
	to  io.Writer
	out *bufio.Writer
	// shown holds whole records for a terminal, so that no character is escaped in halves.
	shown   bytes.Buffer
	write   func(printedRecord) error
	decoder *recordDecoder
	close   func()
}

func (r *transfer) newPrinter(ctx context.Context, f *printFlags, to io.Writer) (p *printer, err error) {
	p = &printer{to: to, out: bufio.NewWriterSize(to, 64<<10), close: func() {}}
	if output.IsTerminal(to) && !strings.Contains(f.format, `\x1b`) { // a format string with colors asks for raw output
		p.out.Reset(&p.shown)
	}
	if p.write, err = f.writer(p.out); err == nil && f.decode {
		p.decoder, p.close, err = r.newDecoder(ctx, f.format != "value")
	}
	return p, err
}

func (p *printer) print(ctx context.Context, rec *kgo.Record) error {
	printed := printedRecord{Record: rec}
	if p.decoder != nil {
		printed = p.decoder.decode(ctx, rec)
	}
	if err := p.write(printed); err != nil || p.shown.Len() <= 1<<20 { // decoded records can be far larger than their batch
		return err
	}
	return p.flush()
}

func (p *printer) printAll(ctx context.Context, records []*kgo.Record) error {
	for _, rec := range records {
		if err := p.print(ctx, rec); err != nil {
			return err
		}
	}
	return p.flush()
}

func (p *printer) flush() error {
	err := p.out.Flush()
	if p.shown.Len() > 0 {
		_, err = io.WriteString(p.to, printable.EscapeLines(p.shown.String()))
		p.shown.Reset()
	}
	if err != nil {
		return fmt.Errorf("output: %w", err)
	}
	return nil
}

// printedRecord is a record with what --decode has done to its key and its value.
type printedRecord struct {
	*kgo.Record
	key, value *recordjson.Decoding
}

func writeRecord(w *bufio.Writer, format string, rec printedRecord) error {
	var err error
	switch {
	case format == "json" && rec.key == nil && rec.value == nil:
		err = recordjson.Write(w, rec.Record)
	case format == "json":
		err = recordjson.WriteDecoded(w, rec.Record, rec.key, rec.value)
	case format == "text":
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
func appendRecordText(b []byte, rec printedRecord) []byte {
	b = append(b, rec.Topic...)
	b = append(b, '-')
	b = strconv.AppendInt(b, int64(rec.Partition), 10)
	b = append(b, '@')
	b = strconv.AppendInt(b, rec.Offset, 10)
	b = append(b, ' ')
	b = append(b, output.Time(rec.Timestamp)...)
	if rec.Key != nil {
		b = append(b, " key="...)
		b = appendData(b, rec.Key, rec.key)
	}
	b = append(b, " value="...)
	b = appendData(b, rec.Value, rec.value)
	for _, h := range rec.Headers {
		b = append(b, ' ')
		b = append(b, printable.Escape(h.Key)...)
		b = append(b, '=')
		b = appendQuoted(b, h.Value)
	}
	return append(b, '\n')
}

// appendData leaves decoded JSON unquoted, since it is on one line already.
func appendData(b, data []byte, decoding *recordjson.Decoding) []byte {
	if decoding.Decoded() {
		return append(b, data...)
	}
	return appendQuoted(b, data)
}

// appendQuoted quotes bytes so that they stay on one line and differ from null.
func appendQuoted(b, text []byte) []byte {
	if text == nil {
		return append(b, "null"...)
	}
	return strconv.AppendQuote(b, string(text))
}
