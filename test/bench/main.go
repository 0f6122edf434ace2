// Command bench measures kbroker beside yardsticks taken in the same run: Apache Kafka, or loops that do only what the
// machine must do, and a prototype that does only the data path. Absolute times on shared machines say little; what counts
// are the ratios and the processor seconds per gigabyte. Every case is run several times, kbroker and yardstick in turn, and
// the median stands in the table.
//
//	make bench-kafka                                         full speed, the mixed load, synced writes and compaction, beside Apache Kafka
//	make bench-kafka QUICK=1                                 only the mixed cells with targets and extremes
//	make bench-kafka RUN=T1                                  the cases whose name matches
//	make bench                                               beside the prototype
//	make bench-cost OLD=./old-kbroker                        what produce and fetch cost beside another build
//	go run ./test/bench -beside ./old-kbroker -run mixed     any other case beside it
//	-cells 'groups|linger'                                   only these cells of the mixed load
//	-page                                                    replaces the measured rows in results.json and results.md
//	make bench-summary                                       the rows of the README and the performance page, which it writes
//
// It starts the processes that it measures, on ports of the kernel's choice and in a temporary directory, and ends them.
//
// A case is a function in the table cases, or kafkaCases, or both, that returns rows. To add one:
//
//   - A load that any broker can take: write it as a func(*cluster) (int64, error), which brings the load to c.topic at
//     c.leader and returns the bytes of its records, and give it to env.pair with the figures to make of each sample.
//   - Anything else, such as brokers with settings of their own, several steps, a restart: use env.inTurn over
//     env.brokers, take a cluster from env.withNewCluster or env.withCluster, and put what you measure into a series.
//   - Clients that run at the same time: a cell in cases_mixed.go.
//   - series.in completes a row with the medians; row.kafkaTarget is what the ratio to Apache Kafka must be.
package main

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/kbroker/kbroker/test/bench/prototype"
	"github.com/kbroker/kbroker/test/bench/yardsticks"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/loopdisk"
)

func main() {
	if len(os.Args) > 1 {
		switch os.Args[1] {
		case prototypeName:
			exit(runPrototype(os.Args[2:]))
		case payloadsName:
			exit(printPayloads(os.Args[2:]))
		case yardsticks.SendfileName:
			exit(yardsticks.RunSendfile(os.Args[2:]))
		}
	}
	var o options
	flag.StringVar(&o.match, "run", "", "regular expression: only cases whose name matches")
	flag.IntVar(&o.rounds, "rounds", 3, "times that each case is run; the median is shown")
	flag.Float64Var(&o.scale, "scale", 1, "share of the full size for the cases that take long: 0.1 is a tenth")
	flag.StringVar(&o.beside, "beside", "prototype", "what kbroker is measured beside: prototype, kafka, or the path of another kbroker")
	flag.StringVar(&o.dir, "dir", "", "directory in which a temporary one is made for data; its file system is what is measured")
	flag.StringVar(&o.binary, "kbroker", "", "binary to measure (default: built from this tree)")
	flag.Func("override", "one more setting for the brokers as `key=value`; may be repeated", func(s string) error {
		o.settings = append(o.settings, s)
		return nil
	})
	flag.StringVar(&o.profiles, "profiles", "", "directory for CPU and heap profiles of kbroker under each load; the figures are a little worse with them")
	flag.BoolVar(&o.page, "page", false, "store the measured rows and write the pages that show them; needs -beside kafka and three rounds")
	flag.Parse()
	o.isolated = *useLoopDevices && loopdisk.Isolate() == nil
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	exit(run(ctx, o))
}

type options struct {
	match, dir, binary, profiles, beside string
	rounds                               int
	scale                                float64
	settings                             []string
	// page is set if the results are stored.
	page bool
	// isolated is set if the process has its own mount namespace.
	isolated bool
}

// command returns the command line that repeats the run.
func (o *options) command() string {
	c := fmt.Sprintf("go run ./test/bench -beside %s -rounds %d", o.beside, o.rounds)
	if o.match != "" {
		c += fmt.Sprintf(" -run %q", o.match)
	}
	if o.scale != 0 && o.scale != 1 {
		c += fmt.Sprint(" -scale ", o.scale)
	}
	if *onlyCells != "" {
		c += fmt.Sprintf(" -cells %q", *onlyCells)
	}
	if *quick {
		c += " -quick"
	}
	if *onlyShown {
		c += " -shown"
	}
	if *onlySummary {
		c += " -summary"
	}
	if !*useLoopDevices {
		c += " -loop=false"
	}
	if *onlyWhile != "" {
		c += fmt.Sprintf(" -while %q", *onlyWhile)
	}
	for _, s := range o.settings {
		c += fmt.Sprintf(" -override %q", s)
	}
	return c
}

func (o *options) check() error {
	switch {
	case !(o.scale > 0):
		return fmt.Errorf("-scale: %g is not above 0", o.scale)
	case o.page && (o.beside != "kafka" || *quick || o.scale != 1 || o.rounds < pageRounds):
		return errors.New("-page needs -beside kafka and three rounds, without -quick and -scale")
	case *onlySummary && o.beside != "kafka":
		return errors.New("-summary needs -beside kafka")
	}
	return nil
}

// baseline returns the absolute path of the kbroker that -beside names.
func (o *options) baseline() (string, error) {
	if _, err := os.Stat(o.beside); err != nil {
		return "", fmt.Errorf("-beside: %q is not prototype, kafka or a binary: %w", o.beside, err)
	}
	return filepath.Abs(o.beside)
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// runPrototype runs the prototype alone, as a leader, or as a follower.
func runPrototype(args []string) error {
	f := flag.NewFlagSet(prototypeName, flag.ExitOnError)
	addr, dir := f.String("addr", "", "address to listen on"), f.String("dir", "", "directory for data")
	followers := f.Int("followers", 0, "followers that acknowledge what is produced here")
	leader, id := f.String("leader", "", "address of the leader to follow, empty for none"), f.Int("id", 1, "own id, a follower's from 2")
	partitions, decode := f.Int("partitions", 8, "partitions of the topic"), f.Bool("decode", false, "decompress each batch and count its records")
	tlsAddr, keyStore := f.String("tls-addr", "", "address for producers with TLS"), f.String("key-store", "", "PEM file for -tls-addr")
	if err := f.Parse(args); err != nil {
		return err
	}
	l, err := net.Listen("tcp", *addr)
	if err != nil {
		return err
	}
	s, err := prototype.New(l, *dir, *partitions, *followers)
	if err != nil {
		return err
	}
	s.Decode = *decode
	if *tlsAddr != "" {
		certificate, err := tls.LoadX509KeyPair(*keyStore, *keyStore)
		if err != nil {
			return err
		}
		secured, err := tls.Listen("tcp", *tlsAddr, &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS13})
		if err != nil {
			return err
		}
		go func() { exit(s.ServeOn(secured)) }()
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	context.AfterFunc(ctx, func() { _ = l.Close() })
	if *leader != "" {
		go func() { exit(s.Follow(ctx, *leader, int32(*id))) }()
	}
	return s.Serve()
}

func run(ctx context.Context, o options) (err error) {
	match, err := regexp.Compile(o.match)
	if err != nil {
		return fmt.Errorf("-run: %w", err)
	}
	if err := o.check(); err != nil {
		return err
	}
	if err := useTempDir(o.dir); err != nil {
		return err
	}
	w, err := kafka.NewWorkspace()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	shared := env{ctx: ctx, dir: w.Dir(), rounds: o.rounds, scale: o.scale, profiles: o.profiles, settings: o.settings, beside: prototypes, workspace: w}
	if o.binary == "" {
		shared.binary, err = w.Broker("")
	} else {
		shared.binary, err = filepath.Abs(o.binary)
	}
	if err != nil {
		return err
	}
	if shared.cache, err = yardsticks.NewWarmCache(w.Dir()); err != nil {
		return err
	}
	shared.loopDevices = o.isolated && loopdisk.Available(w.Dir()) == nil
	from := origin{Command: o.command(), Machine: machine(), Kafka: string(apacheKafka), LoopDevices: shared.loopDevices}
	if o.page {
		if from.Kbroker, err = identify(ctx, shared.binary, o.binary == ""); err != nil {
			return err
		}
	}
	if *onlySummary {
		shared.beside = apacheKafka
		return shared.runSummary(match, from, o.page)
	}
	if o.page {
		shared.store = func(table rows) error { return updateResults(".", from, table) }
	}
	list := slices.Concat(syncedCases, countingCases, cases)
	switch o.beside {
	case "prototype":
	case "kafka":
		shared.beside, shared.standing, list = apacheKafka, &standing{}, slices.Concat(syncedCases, mixedCases, productionCases, kafkaCases, mirrorCases)
		defer func() { err = errors.Join(err, shared.standing.stop()) }()
	default:
		shared.beside, list = baselines, slices.Concat([]benchCase{{"cost of produce and fetch", costBeside}}, mixedCases, productionCases, list)
		if shared.baseline, err = o.baseline(); err != nil {
			return err
		}
	}
	if o.beside == "kafka" || o.match != "" { // These cases take long and need Java or kcat, so a plain make bench leaves them out.
		list = slices.Concat(fullSpeedCases, durableCases, readCases, []benchCase{{librdkafkaID, librdkafkaOnThreeNodes}}, list)
	}
	table, err := shared.runAll(list, match)
	if shared.store != nil && err == nil {
		err = shared.store(table)
	}
	return errors.Join(table.print(os.Stdout), err)
}

// runSummary also stores the finished rows of a run that has failed or was interrupted, because they are still those of one run.
func (e *env) runSummary(match *regexp.Regexp, from origin, store bool) error {
	table, err := e.runAll(summaryCases(), match)
	if store {
		err = errors.Join(err, replaceSummary(".", from, table))
	}
	return errors.Join(table.print(os.Stdout), err, missingFromSummary(table))
}

// useTempDir moves the temporary files to dir, unless it is empty. The path must be absolute, because brokers run elsewhere.
func useTempDir(dir string) error {
	if dir == "" {
		return nil
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	return os.Setenv("TMPDIR", dir)
}

// runAll runs the cases whose names match. It continues after a case fails.
func (e *env) runAll(list []benchCase, match *regexp.Regexp) (rows, error) {
	var table rows
	var errs []error
	for _, c := range list {
		if !match.MatchString(c.name) || e.ctx.Err() != nil {
			continue
		}
		begin := time.Now()
		own := *e
		own.name = c.name
		rs, err := c.run(&own)
		e.n = own.n
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", c.name, err))
			fmt.Fprintln(os.Stderr, errs[len(errs)-1])
			rs = slices.DeleteFunc(rs, func(r row) bool { return r.kbroker == 0 }) // keep the rows that were measured
		}
		fmt.Fprintf(os.Stderr, "%s took %.0fs\n", c.name, time.Since(begin).Seconds())
		rs.against(e.beside).list(os.Stderr) // an interrupted run still shows its results
		table = append(table, rs...)
	}
	return table, errors.Join(append(errs, e.ctx.Err())...)
}
