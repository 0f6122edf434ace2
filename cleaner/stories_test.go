package cleaner_test

import (
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/partition"
)

// TestStories plays the files in testdata/stories. The README there explains their commands and their output.
func TestStories(t *testing.T) {
	paths, err := filepath.Glob("testdata/stories/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			s := &story{cluster: newCluster(t, "")}
			datadriven.RunTest(t, path, s.run)
			for _, problem := range s.problems {
				t.Error(problem)
			}
		})
	}
}

type story struct {
	cluster *cluster
	// played has all commands so far.
	played []string
	// problems are reported at the end. A broken rule first shows as another wait, and only later as a key that comes back.
	problems []string
}

func (s *story) complain(d *datadriven.TestData, format string, args ...any) {
	s.problems = append(s.problems, d.Pos+": "+fmt.Sprintf(format, args...))
}

func (s *story) run(t *testing.T, d *datadriven.TestData) string {
	output := s.playBlock(t, d)
	if output == d.Expected || d.Rewrite {
		return output
	}
	s.complain(d, "expected:\n%s\nfound:\n%s", d.Expected, output)
	return d.Expected
}

// playBlock checks the faults itself, so that the flag -rewrite cannot make one pass.
func (s *story) playBlock(t *testing.T, d *datadriven.TestData) string {
	switch d.Cmd {
	case "play":
		commands := strings.Split(d.Input, "\n")
		s.played = append(s.played, commands...)
		s.cluster.play(commands)
		faults := s.cluster.faults()
		if faults != "" {
			s.complain(d, "%s", faults)
		}
		return s.cluster.table() + faults
	case "replay":
		var rule string
		d.ScanArgs(t, "without", &rule)
		require.Contains(t, breakableRules, rule, d.Pos)
		broken := newCluster(t, rule)
		broken.play(s.played)
		faults := broken.faults()
		if faults == "" {
			s.complain(d, "nothing goes wrong without %s", rule)
		}
		return broken.table() + faults
	}
	d.Fatalf(t, "a block begins with play or replay, not with %q", d.Cmd)
	return ""
}

// command is one line of a story, such as "read cache from 3 up to 1".
type command struct {
	verb string
	args []string
	// from is the broker after "from", or nil. upTo is the offset after "up to", or math.MaxInt64.
	from *broker
	upTo int64
}

func (c *cluster) parse(line string) command {
	cmd := command{upTo: math.MaxInt64}
	line, upTo, found := strings.Cut(line, " up to ")
	if found {
		cmd.upTo = c.number(upTo)
	}
	line, from, found := strings.Cut(line, " from ")
	if found {
		cmd.from = c.broker(from)
	}
	words := strings.Fields(line)
	require.True(c.t, len(words) > 1 || line == "compact", "the command %q is incomplete", line)
	cmd.verb, cmd.args = words[0], words[1:]
	return cmd
}

func (c *cluster) number(word string) int64 {
	n, err := strconv.ParseInt(word, 10, 64)
	require.NoError(c.t, err)
	return n
}

func (c *cluster) broker(word string) *broker {
	i := c.number(word) - 1
	require.True(c.t, i >= 0 && i < int64(len(c.brokers)), "there is no broker %s", word)
	return c.brokers[i]
}

func (c *cluster) play(lines []string) {
	for _, line := range lines {
		c.do(c.parse(line))
		c.settle()
	}
}

func (c *cluster) do(cmd command) {
	switch args := cmd.args; cmd.verb {
	case "write", "delete": // A key without a value is a tombstone.
		c.write(0, args)
	case "transaction":
		c.write(c.number(args[0]), args[1:])
	case "commit", "abort":
		c.endTransaction(c.number(args[0]), cmd.verb == "commit")
	case "delete-records":
		require.NoError(c.t, c.mustLeader().disk.log.SetLogStartOffset(c.number(args[0])))
	case "read":
		c.read(args[0], cmd.from, cmd.upTo)
	case "hold":
		c.consumer(args[0]).held = true
	case "group":
		c.consumer(args[0]).inGroup = true
	case "room":
		c.roomBytes = c.number(args[0])
	case "erase":
		c.write(0, args)
		c.requests.ErasedBelow = c.leader.disk.log.LogEndOffset()
	case "wait":
		d, err := time.ParseDuration(args[0])
		require.NoError(c.t, err)
		c.now = c.now.Add(d)
	case "compact":
		c.compactAll(args)
	case "add":
		require.EqualValues(c.t, len(c.brokers)+1, c.number(args[0]), "a new broker gets the next number")
		c.start(c.add(), cmd.upTo)
	default:
		c.doToBroker(c.broker(args[0]), cmd)
	}
}

func (c *cluster) doToBroker(b *broker, cmd command) {
	switch cmd.verb {
	case "stop":
		c.stop(b)
	case "start":
		c.start(b, cmd.upTo)
	case "fetch":
		b.fetchBelow = cmd.upTo
	case "elect":
		c.elect(b)
	case "replace-disk":
		c.replaceDisk(b, cmd.upTo)
	case "snapshot":
		b.snapshot = b.disk.withoutSummaries()
	case "restore":
		c.restore(b)
	case "repair":
		require.NotNil(c.t, cmd.from, "a repair needs a source")
		c.repair(b, cmd.from)
	default:
		c.t.Fatalf("there is no command %q", cmd.verb)
	}
}

// table shows what each broker and each consumer has.
func (c *cluster) table() string {
	var out strings.Builder
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "BROKER\tCOMPACTED\tLIMIT\tRECORDS")
	for _, b := range c.brokers {
		decision := c.decide(b)
		var records []string
		for _, e := range b.entries() {
			records = append(records, e.describe(&decision))
		}
		fmt.Fprintf(w, "%s\t%d\t%d\t%s\n", c.title(b), b.disk.clean, b.machine.Limits().TombstonesBelow, orNothing(records))
	}
	require.NoError(c.t, w.Flush())
	for _, r := range c.consumers {
		fmt.Fprintf(&out, "consumer %s is at offset %d and has %s\n", r.name, r.offset, describeValues(r.values))
	}
	return out.String()
}

func (c *cluster) title(b *broker) string {
	title := fmt.Sprint(b.id)
	switch {
	case !b.running:
		title += " stopped"
	case b == c.leader:
		title += " leader"
	}
	if start := b.disk.log.LogStartOffset(); start > 0 {
		title += fmt.Sprint(", starts at ", start)
	}
	if b.running && b.machine.Wanted() > b.disk.clean {
		title += ", asked to compact"
	}
	return title
}

var waitNames = map[coord.Wait]string{
	coord.Nothing:       "may go",
	coord.ForHorizon:    "waits for its horizon",
	coord.ForReplicas:   "waits for replicas",
	coord.ForReaders:    "waits for readers",
	coord.ForNextRecord: "waits for the next record",
	coord.ForRelease:    "waits for the permit",
}

func (e entry) describe(d *coord.Decision) string {
	text := e.key + "=" + e.value
	if e.marker != "" {
		text = e.marker
	} else if e.tombstone {
		text = e.key + " deleted"
	}
	if e.transactional {
		text += "(txn)"
	}
	if e.marker == "" && !e.tombstone {
		return fmt.Sprintf("%d:%s", e.offset, text)
	}
	if e.horizonMs != coord.NoHorizon {
		text += ", " + waitNames[d.WaitsFor(coord.Candidate{Offset: e.offset, Marker: e.marker != "", HorizonMs: e.horizonMs})]
	}
	return fmt.Sprintf("%d:[%s]", e.offset, text)
}

// faults compares the running brokers and the consumers that have reached the end of the log with what the producers have written.
func (c *cluster) faults() string {
	if c.leader == nil {
		return ""
	}
	var out strings.Builder
	end := c.leader.disk.log.LogEndOffset()
	want, wantStable := c.committed()
	for _, b := range c.running() {
		log := b.disk.log
		got := b.disk.read(partition.LastStable).newest
		switch {
		case log.LogEndOffset() < end:
		case log.LastStableOffset() < wantStable:
			fmt.Fprintf(&out, "FAULT: on broker %d, read_committed consumers are stuck at offset %d\n", b.id, log.LastStableOffset())
		case !maps.Equal(got, want):
			fmt.Fprintf(&out, "FAULT: broker %d serves %s instead of %s\n", b.id, describeValues(got), describeValues(want))
		}
	}
	for _, r := range c.consumers {
		if r.offset == end && !maps.Equal(r.values, want) {
			fmt.Fprintf(&out, "FAULT: consumer %s has %s instead of %s\n", r.name, describeValues(r.values), describeValues(want))
		}
	}
	return out.String()
}

func describeValues(values map[string]string) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(values)) {
		pairs = append(pairs, key+"="+values[key])
	}
	return orNothing(pairs)
}

func orNothing(words []string) string {
	if len(words) == 0 {
		return "nothing"
	}
	return strings.Join(words, " ")
}
