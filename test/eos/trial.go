package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

const (
	input, output, group = "in", "out", "movers"
	// members is how many processes a client gets. Each can have partitions, and each can lose them to another.
	members = 3
	// brokerSession is how long a broker may be silent before others take over.
	brokerSession = 2 * time.Second
	// stallTimeout is how long the output may stall after the last fault. Sessions, transactions and rebalances may have to time out
	// one after another.
	stallTimeout = 90 * time.Second
)

// scene is a cluster with a client on it.
type scene struct {
	options
	program
	dir     string
	cluster *kafka.Cluster
	admin   *kadm.Client
	crew    crew
	begin   time.Time
}

// trial runs a client under faults and returns what was wrong.
func trial(ctx context.Context, w *kafka.Workspace, p program, o options) (err error) {
	s := &scene{options: o, program: p}
	if s.dir, err = os.MkdirTemp(w.Dir(), p.name+"-"); err != nil {
		return err
	}
	var start func(args []string) *exec.Cmd
	if p.prepare != nil {
		if start, err = p.prepare(ctx, s.dir); err != nil {
			return err
		}
	}
	s.cluster, err = w.Start(ctx, kafka.Options{Software: kafka.Software(o.software), Nodes: 3, Config: map[string]string{
		"min.insync.replicas": "2", "broker.session.timeout.ms": fmt.Sprint(brokerSession.Milliseconds()), "broker.heartbeat.interval.ms": "300",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",

		"group.streams.session.timeout.ms": fmt.Sprint(sessionTimeout.Milliseconds()), "group.streams.min.session.timeout.ms": "1000",
		"group.streams.heartbeat.interval.ms": "1000", "group.streams.min.heartbeat.interval.ms": "1000", "group.streams.num.standby.replicas": "1",
	}})
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.keepEvidence())
		}
		err = errors.Join(err, s.cluster.Close())
	}()
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(s.cluster.Bootstrap(), ",")...))
	if err != nil {
		return err
	}
	defer cl.Close()
	s.admin, s.begin = kadm.NewClient(cl), time.Now()
	if p.play != nil {
		return p.play(ctx, s)
	}
	return s.run(ctx, start)
}

func (s *scene) create(ctx context.Context, partitions int32, topics ...string) error {
	created, err := s.admin.CreateTopics(ctx, partitions, 3, nil, topics...)
	return errors.Join(err, created.Error())
}

// run runs everything and compares.
func (s *scene) run(ctx context.Context, start func(args []string) *exec.Cmd) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := s.create(ctx, partitions, input, output); err != nil {
		return err
	}
	s.crew, err = newCrew(members, filepath.Join(s.dir, "logs"), func(i int) *exec.Cmd {
		return start([]string{s.cluster.Bootstrap(), input, output, group, fmt.Sprintf("mover-%d", i+1)})
	})
	defer func() { s.crew.stop() }()
	if err != nil {
		return err
	}
	w, err := newWatcher(s.cluster.Bootstrap(), output, s.ledger())
	if err != nil {
		return err
	}
	go w.run(ctx)
	sent, err := s.feedUnderFaults(ctx)
	if err != nil {
		return err
	}
	healed, underFaults := time.Now(), w.compare(sent).records
	if err := s.await(ctx, w, sent, healed); err != nil {
		return err
	}
	s.logf("everything has arrived")
	recovery := time.Since(healed)
	if err := s.offsets(ctx, sent); err != nil {
		return err
	}
	ended, killed := s.crew.stop()
	if err := s.verifyFinalState(ctx, sent); err != nil {
		return err
	}
	if underFaults == 0 {
		return fmt.Errorf("%w: the clients committed nothing while the faults lasted; use a calm machine or a longer time", kit.ErrInconclusive)
	}
	total := int64(0)
	for _, n := range sent {
		total += n
	}
	fmt.Fprintf(s.out, "  ok: %d records exactly once, %d of them during the faults; complete %.1fs after the last fault; "+
		"clients killed %d times, ended by themselves %d times\n", total, underFaults, recovery.Seconds(), killed, ended)
	return nil
}

// feedUnderFaults feeds the input while faults happen, and returns how many records each partition got.
func (s *scene) feedUnderFaults(ctx context.Context) ([]int64, error) {
	stop := make(chan struct{})
	time.AfterFunc(s.lasting, func() { close(stop) })
	harmed := make(chan error, 1)
	go func() { harmed <- s.faults(ctx, stop) }()
	// The producer gets some time after the last fault to flush its buffer.
	feeding, cancel := context.WithTimeout(ctx, s.lasting+stallTimeout)
	defer cancel()
	sent, err := feed(feeding, stop, s.cluster.Bootstrap(), input, s.rate)
	return sent, errors.Join(err, <-harmed)
}

// faults injects faults until stop is closed, and reports how many.
func (s *scene) faults(ctx context.Context, stop <-chan struct{}) error {
	if s.calm {
		<-stop
		return nil
	}
	c := &chaos{cluster: s.cluster, crew: s.crew, logf: s.logf}
	err := c.run(ctx, stop, s.seed)
	for _, name := range slices.Sorted(maps.Keys(c.mu.count)) {
		fmt.Fprintf(s.out, "  %3d x %s\n", c.mu.count[name], name)
	}
	return err
}

// await returns once the output is complete or has stalled. Silence during the faults does not count, because on a slow machine a
// client is often killed again before it has started.
func (s *scene) await(ctx context.Context, w *watcher, sent []int64, healed time.Time) error {
	for {
		seen := w.compare(sent)
		switch {
		case seen.wrong != nil:
			return seen.wrong
		case seen.missing == nil, errors.Is(seen.missing, kit.ErrWrongData):
			return seen.missing
		case min(seen.silent, time.Since(healed)) > stallTimeout:
			return s.stalled(ctx, group, fmt.Errorf("nothing has come for %s, and not all is there: %w", stallTimeout, seen.missing))
		case ctx.Err() != nil:
			return ctx.Err()
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// offsets compares what the group has committed with the input.
func (s *scene) offsets(ctx context.Context, sent []int64) error {
	committed, err := s.admin.FetchOffsets(ctx, group)
	if err != nil {
		return err
	}
	for p, n := range sent {
		if o, ok := committed.Lookup(input, int32(p)); !ok || o.Err != nil || o.At != n {
			return fmt.Errorf("the group has committed offset %d of %s-%d, whose records are all there up to %d: %w", o.At, input, p, n, o.Err)
		}
	}
	return nil
}

// verifyFinalState checks that no transaction outlives its timeout, and that a second reader sees the same records.
func (s *scene) verifyFinalState(ctx context.Context, sent []int64) error {
	ctx, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	for {
		ends, err := s.admin.ListEndOffsets(ctx, output)
		if err != nil {
			return err
		}
		stable, err := s.admin.ListCommittedOffsets(ctx, output)
		if err != nil {
			return err
		}
		if maps.Equal(ends.Offsets()[output], stable.Offsets()[output]) {
			return s.reread(ctx, sent, ends)
		}
		select {
		case <-ctx.Done():
			return s.stalled(ctx, group, errors.New("a transaction stays open"))
		case <-time.After(100 * time.Millisecond):
		}
	}
}

func (s *scene) reread(ctx context.Context, sent []int64, ends kadm.ListedOffsets) error {
	again, err := newWatcher(s.cluster.Bootstrap(), output, s.ledger())
	if err != nil {
		return err
	}
	reading, stop := context.WithCancel(ctx)
	defer stop()
	go again.run(reading)
	if err := again.readUpTo(ctx, ends); err != nil {
		return err
	}
	seen := again.compare(sent)
	if err := errors.Join(seen.wrong, seen.missing); err != nil {
		return fmt.Errorf("read again: %w", err)
	}
	return nil
}

// logf prints a progress line with the time since the start.
func (s *scene) logf(format string, args ...any) {
	fmt.Fprintf(s.out, "  %6.1fs %s\n", time.Since(s.begin).Seconds(), fmt.Sprintf(format, args...))
}
