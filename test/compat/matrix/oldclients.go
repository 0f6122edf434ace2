package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// driver prepares a small program around an old client. Those clients have no admin calls, so their cases are written here.
// home is what the client's installation returned. There are two forms of args:
//
//	produce ADDRESS TOPIC CODEC   sends each line of its input as a value, and ends
//	consume ADDRESS TOPIC GROUP   prints each value as a line and commits its offsets, until it is killed
//
// COMPAT_PROTOCOL holds the setting protocol: the release of Kafka that the client is to assume. A secure run uses PLAIN.
type driver func(ctx context.Context, j *job, home string, args []string) (*exec.Cmd, error)

// oldCodecs are in the order of their numbers.
var oldCodecs = []string{"none", "gzip", "snappy", "lz4"}

// oldRecords is the number of records in one step of a case.
const oldRecords = 200

// oldClient runs the cases of one driver. Each case has a topic and a group of the same name.
type oldClient struct {
	job    *job
	drive  driver
	home   string
	modern *modernClient
}

func oldRunner(install func(context.Context, client, io.Writer) (string, error), drive driver) runner {
	return runner{install: installed(install), run: func(ctx context.Context, j *job) (_ []result, err error) {
		o := &oldClient{job: j, drive: drive}
		if o.home, err = install(ctx, j.client, j.log); err != nil {
			return nil, err
		}
		if o.modern, err = newModernClient(j); err != nil {
			return nil, err
		}
		defer o.modern.Close()
		return runChecks(ctx, j, o.checks()), nil
	}}
}

func (o *oldClient) checks() (list []check) {
	add := func(name string, partitions int32, compression string, run func(ctx context.Context, topic string) error) {
		list = append(list, check{name, func(ctx context.Context) error {
			topic := strings.ReplaceAll(name, " ", "-")
			if err := createTopic(ctx, o.job, topic, partitions, map[string]string{"compression.type": compression}); err != nil {
				return err
			}
			return run(ctx, topic)
		}})
	}
	for _, codec := range oldCodecs {
		add("codec "+codec, 1, "producer", func(ctx context.Context, topic string) error { return o.roundTrip(ctx, topic, codec) })
	}
	add("committed offsets", 1, "gzip", o.resume)
	add("stored zstd", 1, "zstd", o.resume)
	add("transaction markers", 1, "producer", o.markers)
	add("rebalance", 2, "producer", o.rebalance)
	return list
}

func (o *oldClient) command(ctx context.Context, action, topic, option string) (*exec.Cmd, error) {
	cmd, err := o.drive(ctx, o.job, o.home, []string{action, o.job.bootstrap(), topic, option})
	if err == nil {
		cmd.Dir, cmd.Stderr = o.job.dir, o.job.log
		cmd.Env = append(append(cmd.Environ(), o.job.env...), "COMPAT_PROTOCOL="+o.job.client.With["protocol"])
	}
	return cmd, err
}

// withConsumer runs a consumer while use reads its lines.
func (o *oldClient) withConsumer(ctx context.Context, topic string, use func(*bufio.Scanner) error) error {
	cmd, err := o.command(ctx, "consume", topic, topic)
	if err != nil {
		return err
	}
	return withLines(cmd, use)
}

// withLines runs a program while use reads its output.
func withLines(cmd *exec.Cmd, use func(*bufio.Scanner) error) error {
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	stop, err := background(cmd)
	if err != nil {
		return err
	}
	defer stop()
	return use(bufio.NewScanner(out))
}

// background starts a program of kafka.Command. stop kills it and waits for its end.
func background(cmd *exec.Cmd) (stop func(), err error) {
	return func() { _, _ = cmd.Cancel(), cmd.Wait() }, cmd.Start()
}

func expectLines(lines *bufio.Scanner, want []string) error {
	for _, w := range want {
		if !lines.Scan() || lines.Text() != w {
			return fmt.Errorf("the consumer printed %q, want %q", lines.Text(), w)
		}
	}
	return nil
}

// roundTrip checks that both a modern consumer and the old one read what the old producer has sent.
func (o *oldClient) roundTrip(ctx context.Context, topic, codec string) error {
	want := samples(0, oldRecords)
	cmd, err := o.command(ctx, "produce", topic, codec)
	if err != nil {
		return err
	}
	cmd.Stdin = strings.NewReader(strings.Join(want, "\n") + "\n")
	if err := kafka.Run(cmd, o.job.log); err != nil {
		return err
	}
	o.modern.AddConsumeTopics(topic)
	defer o.modern.PurgeTopicsFromConsuming(topic)
	o.modern.ForceMetadataRefresh()
	var got []string
	compressed := false
	for len(got) < len(want) && ctx.Err() == nil {
		for _, r := range o.modern.PollFetches(ctx).Records() {
			got = append(got, strings.TrimSpace(string(r.Value)))
			compressed = compressed || int(r.Attrs.CompressionType()) == slices.Index(oldCodecs, codec)
		}
	}
	if !slices.Equal(got, want) || !compressed {
		return fmt.Errorf("a modern consumer read %s (in the producer's codec: %v)", tail(fmt.Sprint(got)), compressed)
	}
	return o.withConsumer(ctx, topic, func(lines *bufio.Scanner) error { return expectLines(lines, want) })
}

// resume lets the consumer start at a committed offset inside a batch, and commit the end.
func (o *oldClient) resume(ctx context.Context, topic string) error {
	const from = 70
	if err := errors.Join(o.modern.write(ctx, topic, 0, samples(0, oldRecords)), o.modern.commit(ctx, topic, topic, from)); err != nil {
		return err
	}
	return o.withConsumer(ctx, topic, func(lines *bufio.Scanner) error {
		if err := expectLines(lines, samples(from, oldRecords)); err != nil {
			return err
		}
		return o.modern.awaitCommitted(ctx, topic, oldRecords)
	})
}

// markers writes transactions while the consumer waits at the marker of the previous one.
func (o *oldClient) markers(ctx context.Context, topic string) error {
	producer, err := newModernClient(o.job, kgo.TransactionalID(topic))
	if err != nil {
		return err
	}
	defer producer.Close()
	return o.withConsumer(ctx, topic, func(lines *bufio.Scanner) (err error) {
		for i := 0; i < 3 && err == nil; i++ {
			values := samples(2*i, 2*i+2)
			err = errors.Join(producer.BeginTransaction(), producer.write(ctx, topic, 0, values), producer.EndTransaction(ctx, kgo.TryCommit), expectLines(lines, values))
		}
		return err
	})
}

// rebalance adds a second member. Each then reads one of the two partitions, which get the same values.
func (o *oldClient) rebalance(ctx context.Context, topic string) error {
	return o.withConsumer(ctx, topic, func(first *bufio.Scanner) error {
		if err := o.modern.awaitMembers(ctx, topic, 1); err != nil {
			return err
		}
		return o.withConsumer(ctx, topic, func(second *bufio.Scanner) error {
			values := samples(0, oldRecords)
			return errors.Join(o.modern.awaitMembers(ctx, topic, 2), o.modern.write(ctx, topic, 0, values), o.modern.write(ctx, topic, 1, values),
				expectLines(first, values), expectLines(second, values), o.modern.awaitCommitted(ctx, topic, 2*oldRecords))
		})
	})
}

// checkLegacyUse compares the brokers' logs with the client's entry in clients.yaml (invariant 8).
func (j *job) checkLegacyUse() error {
	var used string
	for _, n := range j.cluster.Nodes() {
		for line := range strings.Lines(n.Output()) {
			if strings.Contains(line, "a client uses a legacy request version") {
				used += line
			}
		}
	}
	fmt.Fprint(j.log, used)
	if j.client.Legacy != (used != "") {
		return fmt.Errorf("clients.yaml says legacy: %v, and the brokers logged these legacy requests: [%s]", j.client.Legacy, tail(used))
	}
	return nil
}
