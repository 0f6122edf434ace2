// Command scenarios shows what happens to a replica or a consumer that was away while logs were compacted. It runs three broker
// processes, kills one, lets the others clean, and restarts it. Settings alone shorten Apache Kafka's timers from a day to
// seconds.
//
//	make demo                           four scenarios on Apache Kafka and on kbroker, narrated and compared
//	make scenarios                      kbroker: all replicas have to serve the same, and what is right
//	make scenarios TIERED=1             the same on tiered topics
//	make scenarios MIRROR=1             a mirror in place of the absent replica; this also passes with scenarios-kafka
//	make scenarios TAGS=uncoordinated   kbroker as it would be without coordination: every scenario has to show its fault
//	make scenarios-kafka                Apache Kafka: the same
//
// On brokers that remove by time alone, a scenario fails unless it shows its fault. Otherwise it would prove nothing about
// kbroker.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "scenarios:", err)
		os.Exit(1)
	}
}

// errFailed ends a run in which a scenario has failed.
var errFailed = errors.New("not every scenario passed")

func run(ctx context.Context, args []string, out io.Writer) error {
	var o kafka.Options
	flags := flag.NewFlagSet("scenarios", flag.ExitOnError)
	flags.StringVar((*string)(&o.Software), "software", string(kafka.KBroker), "kbroker or kafka")
	flags.StringVar(&o.Version, "version", kafka.DefaultVersion, "version of Apache Kafka")
	flags.StringVar(&o.Tags, "tags", "", "build tags for kbroker; uncoordinated has it remove tombstones and markers by the clock")
	tiered := flags.Bool("tiered", false, "give the topics tiered storage; Apache Kafka refuses that for compacted ones")
	mirror := flags.Bool("mirror", false, "let a mirror in another cluster be the absent replica")
	flags.StringVar(&o.Binary, "kbroker", "", "absolute path of the kbroker to run; built from this tree unless set")
	demonstrate := flags.Bool("demo", false, "narrate five scenarios on Apache Kafka and on kbroker, and compare them")
	match := flags.String("run", "", "regular expression: only scenarios whose name matches")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *demonstrate {
		return keepLogsOfFailure(out, func(out io.Writer, logs string) error { return demo(ctx, o.Binary, logs, out) })
	}
	if *tiered && (o.Software != kafka.KBroker || o.Tags != "") {
		return errors.New("-tiered takes kbroker without build tags")
	}
	wanted, err := regexp.Compile(*match)
	if err != nil {
		return fmt.Errorf("-run: %w", err)
	}
	played := slices.DeleteFunc(slices.Clone(scenarios), func(s scenario) bool { return !wanted.MatchString(s.name) || (*mirror && !s.fitsMirror()) })
	if len(played) == 0 {
		return fmt.Errorf("-run %s: no scenario is called like that", *match)
	}
	w, err := kafka.NewWorkspace()
	if err != nil {
		return err
	}
	defer w.Close()
	c, err := startCluster(ctx, w, o, *tiered)
	if err != nil {
		return err
	}
	defer c.client.Close()
	if *mirror {
		if err := c.startMirror(ctx, w, o.Binary); err != nil {
			return err
		}
		defer c.mirror.client.Close()
	}
	fmt.Fprintln(out, strings.TrimSpace(c.Name()+" "+o.Tags))
	p := newPlay(c, o, played, out)
	if err := p.run(ctx); err != nil {
		c.report(out)
		return err
	}
	count := map[verdict]int{}
	for _, s := range p.reported {
		count[report(out, s)]++
	}
	fmt.Fprintf(out, "\n%d passed, %d failed, %d skipped\n", count[passed], count[failed], count[skipped])
	if count[failed] > 0 {
		c.report(out)
		return errFailed
	}
	return nil
}
