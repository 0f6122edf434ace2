package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/audit"
)

// auditGCPercent is the GOGC value during an audit.
const auditGCPercent = 20

// collectOften applies auditGCPercent until restore is called, unless the user has set GOGC.
func collectOften() (restore func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	before := debug.SetGCPercent(auditGCPercent)
	return func() { debug.SetGCPercent(before) }
}

func (o Options) auditCommand() *cobra.Command {
	var topics []string
	c := &cobra.Command{
		Use: "audit", Short: "Find out whether the replicas of compacted topics have come to differ",
		Long: "Read every replica of compacted partitions and compare them: keys that are alive on one replica and deleted on\n" +
			"another, transactions that ended differently, last stable offsets that are stuck. Works on every Kafka-compatible\n" +
			"cluster and changes nothing. Replicas that were cleaned at different times do not count as different.\n" +
			"The audit names the wrong replicas, and kbroker takeover mend has them copied anew.\n\n" +
			"Exit code 0: the replicas agree. 1: they differ. 2: not all could be read, or the command line is wrong.",
		Example: "  kbroker audit --bootstrap kafka-1:9092\n  kbroker audit --topic orders --topic __consumer_offsets --json",
		Args:    args(0, 0, "no argument; --topic names topics"),
	}
	r := o.remote(c)
	c.Flags().StringSliceVar(&topics, "topic", nil, "look only at this topic, repeatable; one that is not compacted is compared record by record (default all compacted topics)")
	throttle := readThrottleFlag(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		err := r.audit(c.Context(), topics, *throttle)
		if err == nil || errors.As(err, new(*exitError)) {
			return err
		}
		return &exitError{ExitUnread, err}
	}
	return c
}

// readThrottleFlag adds the flag of every command that compares replicas.
func readThrottleFlag(c *cobra.Command) *byteRate {
	limit := new(byteRate)
	c.Flags().Var(limit, "read-throttle", "bytes per second that the comparison of replicas reads in all, such as 50MiB; 0 is no limit")
	return limit
}

// auditReport is what --json writes.
type auditReport struct{ audit.Summary }

func (r *remote) audit(ctx context.Context, topics []string, throttle byteRate) error {
	cl, err := r.connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	partitions, err := auditedPartitions(ctx, kadm.NewClient(cl), topics)
	if err != nil {
		return err
	}
	// Most memory is in tables without pointers, which are cheap to collect. Frequent collections keep the process small.
	defer collectOften()()
	bar := newProgress(r.Err, partitions)
	defer bar.clear()
	auditor := &audit.Auditor{Client: cl, Read: bar.add, Throttle: audit.NewThrottle(int64(throttle))}
	total := auditReport{audit.NewSummary()}
	for i := range partitions {
		p := &partitions[i]
		if len(p.Replicas) < 2 {
			continue
		}
		rep, err := auditor.Audit(ctx, *p)
		if err != nil {
			return explain(err)
		}
		news := total.add(p, rep)
		if bar.clear(); !r.json && news != "" {
			if _, err := io.WriteString(r.Out, news); err != nil {
				return fmt.Errorf("output: %w", err)
			}
		}
	}
	return total.finish(r, bar)
}

// auditedPartitions returns the partitions that --topic selects.
func auditedPartitions(ctx context.Context, adm *kadm.Client, topics []string) ([]audit.Partition, error) {
	if len(topics) > 0 {
		if _, err := admin.MustExist(ctx, adm, topics...); err != nil {
			return nil, explain(err)
		}
	}
	partitions, err := audit.Partitions(ctx, adm, topics...)
	return partitions, explain(err)
}

// add merges the report of one partition and returns its text.
func (t *auditReport) add(p *audit.Partition, rep *audit.Report) string {
	var b strings.Builder
	t.Add(p, rep)
	var verdicts []string
	for _, f := range rep.Findings {
		if v := f.Verdict(); !slices.Contains(verdicts, v) {
			verdicts = append(verdicts, v)
		}
		fmt.Fprintf(&b, "%s: %s%s: %s\n", p, f.Kind, findingSubject(p.Topic, &f), standings(f.Replicas))
	}
	if rep.Uncounted > 0 {
		fmt.Fprintf(&b, "%s: %s\n", p, plural(rep.Uncounted, "more key"))
	}
	for _, v := range verdicts {
		fmt.Fprintf(&b, "  %s\n", v)
	}
	for _, f := range rep.Notes {
		fmt.Fprintf(&b, "%s: note: %s%s: %s\n", p, f.Kind, findingSubject(p.Topic, &f), standings(f.Replicas))
	}
	if len(rep.Notes) > 0 {
		fmt.Fprintln(&b, "  this needs no repair: either replicas were copied late, or one hides committed values that are superseded")
	}
	for _, broker := range slices.Sorted(maps.Keys(rep.Unread)) {
		fmt.Fprintf(&b, "%s: broker %d not read: %v\n", p, broker, rep.Unread[broker])
	}
	return b.String()
}

// findingSubject names the key or the transaction that a difference is about.
func findingSubject(topic string, f *audit.Finding) string {
	switch {
	case f.Producer >= 0:
		return fmt.Sprintf(", producer %d", f.Producer)
	case f.Key == nil:
		return ""
	}
	if text := internalKey(topic, f.Key); text != "" {
		return ", " + text
	}
	return ", key " + strconv.Quote(string(f.Key))
}

// standings lists the replicas' states, with equal ones grouped.
func standings(list []audit.Standing) string {
	var texts []string
	for i, s := range list {
		same := func(o audit.Standing) bool { return o.Has == s.Has && o.Offset == s.Offset }
		if slices.ContainsFunc(list[:i], same) {
			continue
		}
		var brokers []int32
		for _, o := range list[i:] {
			if same(o) {
				brokers = append(brokers, o.Broker)
			}
		}
		text := string(s.Has)
		if s.Offset >= 0 {
			text += fmt.Sprint(" at ", s.Offset)
		}
		texts = append(texts, fmt.Sprintf("%s on broker %s", text, joinInts(brokers)))
	}
	return strings.Join(texts, "; ")
}

// finish prints the summary and chooses the exit code.
func (t *auditReport) finish(r *remote, bar *progress) error {
	bar.clear()
	if r.json {
		if err := writeJSON(r.Out, t); err != nil {
			return err
		}
	} else if err := say(r.Out, "%s of %s compared: %s", plural(int(t.Records), "record"), plural(t.Partitions, "partition"), t.verdict()); err != nil {
		return err
	}
	switch {
	case len(t.Differences) > 0:
		return &exitError{code: ExitFailed}
	case len(t.Unread) > 0:
		return &exitError{code: ExitUnread}
	}
	return nil
}

func (t *auditReport) verdict() string {
	switch n := len(t.Differences) + t.NotListed; {
	case n > 0:
		return plural(n, "difference")
	case t.Partitions == 0:
		return "nothing has a second replica that can be read"
	case len(t.Unread) > 0:
		return "what could be read agrees"
	}
	return "all replicas agree"
}
