package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

func main() {
	helpers := map[string]func(args []string) error{composeName: compose, kgoConsumerName: consumeWithKgo}
	if helper := helpers[filepath.Base(os.Args[0])]; helper != nil {
		if err := helper(os.Args[1:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// flags holds the command line.
type flags struct {
	only     string
	cases    string
	binary   string
	software string
	version  string
	logs     string
	atOnce   int
	list     bool
	install  bool
	secure   bool
}

func parseFlags() flags {
	var f flags
	flag.StringVar(&f.only, "only", "", "clients to run, by name, separated by commas; all unless set")
	flag.StringVar(&f.cases, "cases", "", "cases to run, separated by commas; such a run is not recorded")
	flag.StringVar(&f.binary, "binary", "", "absolute path of the kbroker to run; built from this tree unless set")
	flag.StringVar(&f.software, "software", "kbroker", "kbroker or kafka")
	flag.StringVar(&f.version, "version", kafka.DefaultVersion, "version of Apache Kafka")
	flag.StringVar(&f.logs, "logs", "", "folder for what the clients print; by default a temporary one, which stays after a failure")
	flag.IntVar(&f.atOnce, "at-once", 3, "how many clients run side by side")
	flag.BoolVar(&f.list, "list", false, "list the clients and stop")
	flag.BoolVar(&f.install, "install", false, "install the clients and stop; a later run then needs no network")
	flag.BoolVar(&f.secure, "secure", false, "connect with TLS and SCRAM to a cluster with ACLs")
	flag.Parse()
	return f
}

// errFailed means that a client's results differ from clients.yaml. The details have been printed.
var errFailed = errors.New("not every client passed")

// errRepeated does not fail the run, but it keeps the logs, in which a person has to look for the cause.
var errRepeated = errors.New("some cases passed only at the second attempt")

func run(ctx context.Context, out io.Writer) error {
	f := parseFlags()
	list, err := chosen(f.only)
	if err != nil {
		return err
	}
	if f.software == string(kafka.ApacheKafka) && f.version == kafka.DefaultVersion {
		list = slices.DeleteFunc(list, func(c client) bool { return c.Legacy })
	}
	if f.software == string(kafka.ApacheKafka) {
		list = slices.DeleteFunc(list, func(c client) bool { return c.needsRegistry() || c.Readers != nil || c.erasesRecords() })
	}
	if f.secure {
		list = slices.DeleteFunc(list, func(c client) bool { return c.Secure.Never != "" })
		for i := range list {
			list[i] = list[i].secured()
		}
	}
	if f.list {
		for _, c := range list {
			fmt.Fprintf(out, "%-24s %4d cases  %s\n", c.Name, c.Cases, c.About)
		}
		return nil
	}
	if f.logs != "" {
		err = runClients(ctx, f, list, out)
	} else {
		err = kit.KeepLogsOfFailure(func(dir string) error {
			f.logs = dir
			return runClients(ctx, f, list, out)
		})
	}
	if errors.Is(err, errRepeated) {
		fmt.Fprintln(os.Stderr, err)
		return nil
	}
	return err
}

func runClients(ctx context.Context, f flags, list []client, out io.Writer) error {
	w, err := kafka.NewWorkspace()
	if err != nil {
		return err
	}
	defer w.Close()
	r := &round{workspace: w, options: kafka.Options{Software: kafka.Software(f.software), Version: f.version, Binary: f.binary},
		secure: f.secure, cases: strings.FieldsFunc(f.cases, func(c rune) bool { return c == ',' }), logs: f.logs, out: out}
	if f.install {
		return sum(out, r.installAll(ctx, list))
	}
	verdicts := r.runAll(ctx, list, f.atOnce)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if len(r.cases) == 0 {
		err = recordResults(verdicts, r.options, f.secure)
	}
	err = errors.Join(err, sum(out, verdicts))
	if err == nil && slices.ContainsFunc(verdicts, func(v *verdict) bool { return len(v.notes) > 0 }) {
		return errRepeated
	}
	return err
}

// chosen returns the clients that the command line selects.
func chosen(only string) ([]client, error) {
	list, err := loadClients(clientsFile)
	if err != nil || only == "" {
		return list, err
	}
	names := strings.Split(only, ",")
	var some []client
	for _, c := range list {
		if slices.Contains(names, c.Name) {
			some = append(some, c)
		}
	}
	if len(some) != len(names) {
		return nil, fmt.Errorf("-only %s names %d known clients", only, len(some))
	}
	return some, nil
}

// sum prints the faults and the last line.
func sum(out io.Writer, verdicts []*verdict) error {
	var pass, fail, skip int
	var faults []string
	for _, v := range verdicts {
		pass, fail, skip = pass+v.count(passed), fail+v.count(failed), skip+v.count(skipped)
		faults = append(faults, v.faults...)
	}
	for _, v := range verdicts {
		for _, n := range v.notes {
			fmt.Fprintf(out, "NOTE %s\n", n)
		}
	}
	for _, f := range faults {
		fmt.Fprintf(out, "FAULT %s\n", f)
	}
	fmt.Fprintf(out, "%d passed, %d failed, %d skipped\n", pass, fail, skip)
	if len(faults) > 0 {
		return errFailed
	}
	return nil
}
