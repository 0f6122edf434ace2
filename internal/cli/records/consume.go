package records

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// consumeFlags holds the flags of the consume command.
type consumeFlags struct {
	rangeFlags
	printFlags
	group                       string
	fromBeginning, regex, table bool
	count                       int
	idle                        time.Duration
}

// layoutHelp describes the layouts of kgo.RecordFormatter and kgo.RecordReader.
const layoutHelp = `A format string has %t topic, %p partition, %o offset, %d time in milliseconds, %k key, %v value, %K and %V their lengths,
%H the number of headers, %h{%k=%v } each header, %% and the escapes \t \n \r \\ \xNN. Braces choose an encoding:
%v{base64}, %k{hex}, %V{big32}, %d{go[2006-01-02T15:04:05Z07:00]}.`

// ConsumeCommand returns kbroker consume.
func ConsumeCommand(o command.Options) *cobra.Command {
	f := consumeFlags{rangeFlags: rangeFlags{isolation: "read_committed"}}
	c := &cobra.Command{
		Use: "consume TOPIC...", Short: "Print the records of topics as they arrive", Args: command.Args(1, -1, "the names of topics"),
		Long: "Print committed records as they arrive. With --until the command begins at the oldest record and does not wait for new ones.\n" +
			"With --until, --idle, --count or --timeout it fails when a partition cannot be read for the time of --timeout.\n" +
			"--table reads the whole topic first, and sorts what exceeds 32 MiB in TMPDIR. Its default format is text, and its exit code\n" +
			"is 4 if it had to leave out a partition.\n" +
			"On a terminal, control characters in records are escaped. Pipes and files get the bytes as they are.\n" +
			"--decode prints the keys and values that name a schema as JSON. What cannot be decoded is printed as it is, and the\n" +
			"reason goes to standard error. For the choice of the registry, see `kbroker schema --help`.\n\n" + layoutHelp,
		Example: "  kbroker consume orders --from-beginning --count 10\n  kbroker consume orders --group billing --format json\n" +
			"  kbroker consume orders --until end --json > orders.json\n  kbroker consume customers --table\n" +
			"  kbroker consume --regex 'orders-.*' --offset -15m --format '%t %k %v\\n'",
	}
	r := newTransfer(o, c)
	r.Complete(c, -1, command.TopicNames)
	f.rangeFlags.register(c)
	c.Flags().StringVarP(&f.group, "group", "g", "",
		"join this consumer `group`, continue at its offsets and commit what was printed")
	c.Flags().BoolVar(&f.fromBeginning, "from-beginning", false,
		"begin with the oldest record; a group does so only where it has no offset")
	c.Flags().BoolVar(&f.regex, "regex", false,
		"the arguments are regular expressions that match whole names, also of topics created later")
	c.Flags().IntVarP(&f.count, "count", "n", 0, "stop after this many records")
	c.Flags().DurationVar(&f.idle, "idle", 0, "stop when everything has been read and no record has arrived for this long")
	f.printFlags.register(c, "value")
	c.Flags().BoolVar(&f.table, "table", false, "print the present state: the newest committed value of each key, in the order of the keys")
	c.Flags().StringVar(&f.null, "null", "", "print this text for a null key or value, with --format value or a format string")
	r.RegistryFlag(c)
	c.RunE = func(c *cobra.Command, topics []string) error {
		if f.table {
			if err := f.checkTable(c, topics); err != nil {
				return err
			}
		}
		if r.JSON {
			f.format = "json"
		}
		return r.consume(c.Context(), &f, topics)
	}
	return c
}

func (f *consumeFlags) spec(topics []string) (*readSpec, error) {
	s, err := f.rangeFlags.spec(topics)
	switch {
	case err != nil:
		return nil, err
	case f.count < 0:
		return nil, command.Usagef("--count %d: want 1 or more", f.count)
	case f.idle < 0:
		return nil, command.Usagef("--idle %v: want a time such as 2s", f.idle)
	case f.group != "" && (f.offset != "" || len(f.partitions) > 0):
		return nil, command.Usagef("--group goes on where the group is, so it takes no --offset and no --partition; " +
			"kbroker group reset moves a group")
	case f.group != "" && s.bounded() && s.until != logBound{kind: boundLatest}:
		return nil, command.Usagef("--group takes only --until end")
	case f.fromBeginning && f.offset != "":
		return nil, command.Usagef("--from-beginning and --offset contradict each other")
	case f.fromBeginning:
		s.from.kind = boundEarliest
	}
	s.group, s.count, s.idle = f.group, f.count, f.idle
	s.onlyNew = s.from.kind == boundLatest && f.offset == "" && f.group == "" && f.idle == 0
	if f.regex {
		s.pattern, err = command.TopicPattern(topics)
	}
	return s, err
}

func (r *transfer) consume(ctx context.Context, f *consumeFlags, topics []string) error {
	spec, err := f.spec(topics)
	if err != nil {
		return err
	}
	if r.Given("registry") && !f.decode {
		return command.Usagef("--registry needs --decode")
	}
	if spec.bounded() || f.idle > 0 || f.count > 0 || r.Given("timeout") {
		spec.patience = r.Timeout
	}
	_, toFile := regularSize(r.Out) // the far end of a pipe may write to the terminal
	defer r.beginTransfer(ctx, toFile && output.IsTerminal(r.Err))()
	out, err := r.newPrinter(ctx, &f.printFlags, r.Out)
	if err != nil {
		return err
	}
	defer out.close()
	if f.table {
		return r.printTable(ctx, spec, out)
	}
	read, err := r.readRecords(ctx, spec, func(records []*kgo.Record) error {
		for _, rec := range records {
			r.meter.count(rec)
		}
		return out.printAll(ctx, records)
	})
	if err != nil {
		return err
	}
	if doubt := r.compactedPast(ctx, spec, read); doubt != nil {
		r.Warnf("warning: %v", doubt)
	}
	return nil
}

func havePartitions(topics []kadm.TopicDetail, partitions []int32) error {
	for _, t := range topics {
		for _, p := range partitions {
			if _, ok := t.Partitions[p]; !ok {
				return fmt.Errorf("topic %s has no partition %d, only 0 to %d", t.Topic, p, len(t.Partitions)-1)
			}
		}
	}
	return nil
}
