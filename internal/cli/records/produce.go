package records

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin/schemas"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// produceFlags holds the flags of the produce command.
type produceFlags struct {
	writeFlags
	format, separator, delimiter, key, null string
	headers, files                          []string
	keySchema, valueSchema                  encodeFlags
	partition                               int32
	keyGiven, partitionGiven                bool
}

// ProduceCommand returns kbroker produce.
func ProduceCommand(o command.Options) *cobra.Command {
	var f produceFlags
	c := &cobra.Command{
		Use: "produce TOPIC", Short: "Write every line of standard input as a record", Args: command.Args(1, 1, "the name of a topic"),
		Long: "Write every line of standard input as a record. --format json reads objects or arrays of them, as consume --json and\n" +
			"kcat -J print them. It keeps keys, nulls, headers, timestamps and partitions, and ignores topics and offsets.\n" +
			"In a compacted topic, a record without a partition goes where its key is, or where the topic's producers would send it.\n" +
			"--value-schema and --key-schema take JSON as consume --decode prints it. For the choice of the registry, see `kbroker schema --help`.\n\n" +
			layoutHelp,
		Example: "  echo 'hello' | kbroker produce greetings\n  kbroker produce users --key-separator '\\t' < users.tsv\n" +
			"  kbroker produce orders --format json --transactional-id restore < orders.json\n" +
			"  kbroker produce images --key logo --file logo.png",
	}
	r := newTransfer(o, c)
	r.Complete(c, 1, command.TopicNames)
	f.register(c)
	c.Flags().StringVarP(&f.format, "format", "f", "value", "the format of the input: value, json, or a format string")
	c.Flags().StringVar(&f.separator, "key-separator", "", `text between key and value, with the escapes \t \n \r \0 \\ \xNN`)
	c.Flags().StringVar(&f.delimiter, "delimiter", "",
		"text between records in place of line ends, with escapes; all other bytes are kept")
	c.Flags().StringArrayVar(&f.files, "file", nil, "write this whole `file` as one record, repeatable; - is standard input")
	c.Flags().StringVarP(&f.key, "key", "k", "", "key of every record that has none")
	c.Flags().StringVar(&f.null, "null", "", "a key or value that equals this text is null, which deletes a key of a compacted topic")
	c.Flags().StringArrayVarP(&f.headers, "header", "H", nil, "header `key=value` of every record, repeatable")
	c.Flags().Int32VarP(&f.partition, "partition", "p", anyPartition,
		"`number` of the partition to write to, whatever the input names; -1 chooses by key")
	c.Flags().BoolVar(&f.roundRobin, "round-robin", false, "write to the partitions in turn, whatever the key")
	f.keySchema.register(c, schemas.Key)
	f.valueSchema.register(c, schemas.Value)
	r.RegistryFlag(c)
	command.OneOf(c, "format", "value", "json")
	c.RunE = func(c *cobra.Command, a []string) error {
		f.keyGiven, f.partitionGiven = c.Flags().Changed("key"), c.Flags().Changed("partition")
		f.onePartition = f.partition != anyPartition
		return r.produce(c.Context(), &f, a[0])
	}
	return c
}

// source checks the flags about the input and returns its parser.
func (f *produceFlags) source(in io.Reader, warnf func(string, ...any)) (recordSource, error) {
	skipBlank := f.valueSchema.schema != "" // a blank line is no JSON, and files often end with one
	splits := f.separator != "" || f.delimiter != ""
	switch {
	case f.partition < anyPartition:
		return recordSource{}, command.Usagef("--partition %d: want 0 or more, or -1 for a choice by key", f.partition)
	case f.roundRobin && f.partitionGiven:
		return recordSource{}, command.Usagef("--round-robin and --partition contradict each other")
	case f.partitioner != "" && (f.roundRobin || f.onePartition):
		return recordSource{}, command.Usagef("--partitioner chooses by key, so it takes no --partition and no --round-robin")
	case len(f.files) > 0 && (splits || f.format != "value"):
		return recordSource{}, command.Usagef("--file writes a whole file as one value; " +
			"to split it into records, give it as standard input: < FILE")
	case len(f.files) > 0:
		return fileSource(f.files, in)
	case f.format == "value":
		return lineSource(&lineReader{in: in, delimiter: unescapeSeparator(f.delimiter), skipBlank: skipBlank, warnf: warnf}, f.separator), nil
	case splits:
		return recordSource{}, command.Usagef("--key-separator and --delimiter apply only to --format value")
	case f.format == "json":
		var encoded []string
		for _, flags := range []encodeFlags{f.keySchema, f.valueSchema} {
			if flags.schema != "" {
				encoded = append(encoded, string(flags.part))
			}
		}
		return jsonSource(in, func(field string) { warnf("the JSON field %q is ignored", field) }, encoded...), nil
	case strings.Contains(f.format, "%"):
		return layoutSource(in, f.format, skipBlank, warnf)
	}
	return recordSource{}, command.Usagef(`--format %q: want value or json, or a layout such as '%%k %%v\n'`, f.format)
}

// decorator returns the function that applies the flags to a parsed record.
func (f *produceFlags) decorator() (func(*kgo.Record), error) {
	pairs, err := command.ParsePairs("header", f.headers)
	if err != nil {
		return nil, err
	}
	var headers []kgo.RecordHeader
	for _, p := range pairs {
		headers = append(headers, kgo.RecordHeader{Key: p[0], Value: []byte(p[1])})
	}
	orNull := func(b []byte) []byte {
		if f.null != "" && string(b) == f.null {
			return nil
		}
		return b
	}
	key := []byte(f.key)
	return func(rec *kgo.Record) {
		if rec.Key == nil && f.keyGiven {
			rec.Key = key
		}
		rec.Key, rec.Value = orNull(rec.Key), orNull(rec.Value)
		if rec.Headers == nil {
			rec.Headers = headers
		} else {
			rec.Headers = append(rec.Headers, headers...)
		}
		if f.partitionGiven || f.choosePartitions() {
			rec.Partition = f.partition
		}
	}, nil
}

// ageCheck returns the check of each record's age. A file is checked as a whole before anything is written, so that the command can be
// run again without repeating records. A pipe may never end, so its records are checked as they come.
func (f *produceFlags) ageCheck(ctx context.Context, w *topicWriter, in io.Reader) (func(*kgo.Record) error, error) {
	expiry := newExpiryGuard(ctx, w)
	size, regular := regularSize(in)
	file, _ := in.(*os.File)
	if !regular || f.format == "value" || f.allowExpiry {
		return expiry.check, nil
	}
	start, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil, err
	}
	source, err := f.source(io.NewSectionReader(file, start, size-start), func(string, ...any) {}) // The second reading warns.
	if err == nil {
		err = expiry.checkAll(ctx, source)
	}
	return func(*kgo.Record) error { return nil }, err
}

// produce writes records until the input ends, a record fails or ctx ends.
func (r *transfer) produce(ctx context.Context, f *produceFlags, topic string) error {
	typed := output.IsTerminal(r.In) && len(f.files) == 0
	defer r.beginTransfer(ctx, !typed && output.IsTerminal(r.Err))()
	size, _ := regularSize(r.In)
	r.meter.setExtent(0, size)
	source, err := f.source(meteredReader{r.In, r.meter}, r.Warnf)
	if err != nil {
		return err
	}
	decorate, err := f.decorator()
	if err != nil {
		return err
	}
	encode, err := r.newEncoder(ctx, f.keySchema, f.valueSchema)
	if err != nil {
		return err
	}
	return r.writeRecords(ctx, &f.writeFlags, topic, func(reading context.Context, w *topicWriter) error {
		if err := w.checkPartition(f.partition); err != nil {
			return err
		}
		if typed {
			_ = output.Say(r.Err, "one record per line; Ctrl-D ends") // a lost hint does not fail the command
		}
		checkAge, err := f.ageCheck(reading, w, r.In)
		if err != nil {
			return err
		}
		moved := false
		err = source.each(reading, func(rec *kgo.Record) error {
			decorate(rec)
			if err := encode(rec); err != nil {
				return err
			}
			if err := w.checkPartition(rec.Partition); err != nil {
				if rec.Offset != readElsewhere {
					return fmt.Errorf("%w; --partition -1 chooses by key", err)
				}
				// Earlier records are written already, so a refusal would leave half of the file in the topic.
				rec.Partition = anyPartition
				if !moved {
					moved = true
					r.Warnf("%v, so such records are placed by key; --partition -1 does that for all", err)
				}
			}
			if err := checkTimestamp(rec.Timestamp); err != nil {
				return err
			}
			return checkAge(rec)
		}, w.send)
		switch {
		case ctx.Err() == nil: // checked even at the end of the input, because Ctrl-C also ends the writer of a pipe
			return err
		case typed && f.transactionalID == "":
			return nil
		}
		return errors.New("interrupted before the end of the input")
	})
}
