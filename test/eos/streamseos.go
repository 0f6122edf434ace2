package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// streamsEosVersion is the last Apache Kafka whose own test of exactly-once in Kafka Streams is published.
const streamsEosVersion = "3.9.1"

// streamsEosPartitions is how many each of its topics has.
const streamsEosPartitions = 5

// verdictLimit bounds that program's verification, which first waits until its group is empty.
const verdictLimit = 5 * time.Minute

// playStreamsEos runs StreamsEosTest as Apache Kafka's system tests do: one process writes, some work, with a repartition topic and
// state stores, and a last one compares all topics.
func playStreamsEos(ctx context.Context, s *scene) error {
	libs, err := kafka.InstallStreamsTests(ctx, streamsEosVersion)
	if err != nil {
		return err
	}
	if err := s.create(ctx, streamsEosPartitions, "data", "echo", "min", "sum", "repartition", "max", "cnt"); err != nil {
		return err
	}
	start := func(ctx context.Context, name, command string) *exec.Cmd {
		settings := filepath.Join(s.dir, name+".properties")
		text := fmt.Sprintf("bootstrap.servers=%s\nprocessing.guarantee=exactly_once_v2\nstate.dir=%s\nsession.timeout.ms=%d\nheartbeat.interval.ms=1000\ntransaction.timeout.ms=%d\n",
			s.cluster.Bootstrap(), filepath.Join(s.dir, "state-"+name), sessionTimeout.Milliseconds(), transactionTimeout.Milliseconds())
		cmd := kafka.Java(ctx, filepath.Join(libs, "*"), "org.apache.kafka.streams.tests.StreamsEosTest", settings, command)
		if err := os.WriteFile(settings, []byte(text), 0o600); err != nil {
			cmd.Err = err
		}
		return cmd
	}
	if s.crew, err = newCrew(members, filepath.Join(s.dir, "logs"), func(i int) *exec.Cmd {
		return start(context.Background(), fmt.Sprint("worker-", i+1), "process-complex")
	}); err != nil {
		return err
	}
	defer s.crew.stop()
	stop := make(chan struct{})
	time.AfterFunc(s.lasting, func() { close(stop) })
	writing, finish := context.WithCancel(ctx)
	harmed := make(chan error, 1)
	go func() {
		harmed <- s.faults(ctx, stop)
		finish()
	}()
	writer := start(writing, "writer", "run")
	writer.Cancel = func() error { return syscall.Kill(-writer.Process.Pid, syscall.SIGTERM) } // it then sends what it still holds
	written, ended := s.runLogged(writer, "writer")
	if err := <-harmed; err != nil {
		return err
	}
	if !strings.Contains(written, "Producer closed") {
		return errors.Join(errors.New("the input is not complete"), ended, errors.New(end(written)))
	}
	if err := s.awaitProcessed(ctx); err != nil {
		return err
	}
	bySelf, killed := s.crew.stop()
	judging, cancel := context.WithTimeout(ctx, verdictLimit)
	defer cancel()
	verdict, err := s.runLogged(start(judging, "judge", "verify-complex"), "judge")
	if err != nil || !strings.Contains(verdict, "ALL-RECORDS-DELIVERED") {
		return errors.Join(errors.New("not every record was delivered exactly once"), err, errors.New(end(verdict)))
	}
	fmt.Fprintf(s.out, "  ok: every record exactly once; clients killed %d times, ended by themselves %d times\n", killed, bySelf)
	return nil
}

// awaitProcessed returns once the group has read the whole input and part of every intermediate partition. The verifier requires that.
func (s *scene) awaitProcessed(ctx context.Context) error {
	const group = "EosTest"
	ctx, cancel := context.WithTimeout(ctx, 2*stallTimeout)
	defer cancel()
	for {
		ends, err := s.admin.ListEndOffsets(ctx, "data")
		if err != nil {
			return err
		}
		committed, err := s.admin.FetchOffsets(ctx, group)
		if err != nil {
			return err
		}
		missing := ""
		ends.Each(func(o kadm.ListedOffset) {
			if c, ok := committed.Lookup(o.Topic, o.Partition); !ok || c.At < o.Offset {
				missing = fmt.Sprintf("%s-%d up to %d of %d", o.Topic, o.Partition, c.At, o.Offset)
			}
		})
		if n := len(committed["repartition"]); missing == "" && n < streamsEosPartitions {
			missing = fmt.Sprintf("%d partitions between the two steps", n)
		}
		if missing == "" {
			return nil
		}
		select {
		case <-ctx.Done():
			return s.stalled(ctx, group, fmt.Errorf("the group has read %s only", missing))
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// runLogged runs a program and keeps what it prints beside the logs of the crew.
func (s *scene) runLogged(cmd *exec.Cmd, name string) (string, error) {
	file, err := os.Create(filepath.Join(s.dir, "logs", name+".log"))
	if err != nil {
		return "", err
	}
	defer file.Close()
	return kafka.Output(cmd, io.Writer(file))
}

// end is the last part of a text, for messages.
func end(s string) string { return s[max(0, len(s)-2000):] }
