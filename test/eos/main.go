package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// options holds the command line's flags.
type options struct {
	clients  []string
	software string
	lasting  time.Duration
	seed     uint64
	rate     int
	calm     bool
	keep     string
	out      io.Writer
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == copyCommand {
		exit(copyRecords(os.Args[2:]))
	}
	o := options{out: os.Stdout}
	flag.Func("clients", "clients to run, separated by commas: kgo, java, python, copier, streams, streams-group, streams-eos (default all)", func(s string) error {
		o.clients = strings.Split(s, ",")
		return nil
	})
	flag.StringVar(&o.software, "software", string(kafka.KBroker), "kbroker or kafka")
	flag.DurationVar(&o.lasting, "for", time.Minute, "how long each client runs under faults")
	flag.Uint64Var(&o.seed, "seed", uint64(time.Now().UnixNano()), "chooses the faults and their moments")
	flag.IntVar(&o.rate, "rate", 2000, "records per second of the input")
	flag.BoolVar(&o.calm, "calm", false, "no faults, to try a client")
	flag.StringVar(&o.keep, "keep", "", "folder for the disks of the brokers of runs that fail; the logs are kept in any case")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	exit(run(ctx, o))
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "eos:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func run(ctx context.Context, o options) error {
	list, err := chosen(o.clients)
	if err != nil {
		return err
	}
	w, err := kafka.NewWorkspace()
	if err != nil {
		return err
	}
	defer w.Close()
	var failed []error
	for _, p := range list {
		fmt.Fprintf(o.out, "%s: %s\n", p.name, p.about)
		if err := trial(ctx, w, p, o); err != nil {
			failed = append(failed, fmt.Errorf("%s, seed %d: %w", p.name, o.seed, err))
			fmt.Fprintf(o.out, "  FAILED %v\n", err)
		}
		if ctx.Err() != nil {
			break
		}
	}
	return errors.Join(failed...)
}
