package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"text/tabwriter"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// minJava is the oldest Java that runs the brokers of Apache Kafka 4.
const minJava = 17

// keepLogsOfFailure gives run a directory for logs, and copies its output into a file there. The directory stays only if run fails.
func keepLogsOfFailure(out io.Writer, run func(out io.Writer, logs string) error) error {
	return kit.KeepLogsOfFailure(func(logs string) error {
		transcript, err := os.Create(filepath.Join(logs, "demo.log"))
		if err != nil {
			return err
		}
		defer transcript.Close()
		err = run(io.MultiWriter(transcript, out), logs)
		if err != nil {
			fmt.Fprintln(transcript, err)
		}
		return err
	})
}

// demo plays the scenarios that have a title, first on brokers that remove by the clock and then on kbroker.
func demo(ctx context.Context, binary, logs string, out io.Writer) error {
	byTheClock := kafka.Options{Software: kafka.ApacheKafka, Version: kafka.DefaultVersion}
	name := "Apache Kafka " + kafka.DefaultVersion
	if version, _ := exec.CommandContext(ctx, "java", "-version").CombinedOutput(); javaRelease(string(version)) < minJava {
		fmt.Fprintf(out, "Apache Kafka needs Java %d or later, which was not found.\n"+
			"A build of kbroker that removes tombstones and markers by the clock, as Kafka does, takes its place.\n\n", minJava)
		byTheClock, name = kafka.Options{Software: kafka.KBroker, Tags: "uncoordinated"}, "without coordination"
	}
	fmt.Fprintf(out, "Three brokers have compacted topics, whose delete.retention.ms is at most %v instead of 24 hours.\n", weekendDay)
	before, err := narrate(ctx, name, byTheClock, filepath.Join(logs, "kafka"), out)
	if err != nil {
		return err
	}
	after, err := narrate(ctx, "kbroker", kafka.Options{Software: kafka.KBroker, Binary: binary}, filepath.Join(logs, "kbroker"), out)
	if err != nil {
		return err
	}
	return errors.Join(compareRuns(out, name, before, after), reportSurprises(out, slices.Concat(before, after)))
}

// javaRelease reads the output of java -version. It returns 0 if there is no Java, and 1 for Java 8, which calls itself 1.8.
func javaRelease(version string) int {
	match := regexp.MustCompile(`version "(\d+)`).FindStringSubmatch(version)
	if match == nil {
		return 0
	}
	release, _ := strconv.Atoi(match[1])
	return release
}

// demoSettings returns brokerSettings without the deadlines that a busy machine can miss.
func demoSettings() map[string]string {
	settings := maps.Clone(brokerSettings)
	// These scenarios need no transactional id to expire, and one could do so between two transactions.
	delete(settings, "transactional.id.expiration.ms")
	// A JVM can miss its heartbeats for three seconds, so the brokers get Kafka's default of nine.
	delete(settings, "broker.session.timeout.ms")
	return settings
}

// narrate plays the scenarios on a new cluster, and tells each step when it is done. It saves the brokers' output in logs.
func narrate(ctx context.Context, name string, o kafka.Options, logs string, out io.Writer) ([]*stage, error) {
	fmt.Fprintf(out, "\n== %s: starting three brokers, which the first run downloads or compiles\n", name)
	w, err := kafka.NewWorkspace()
	if err != nil {
		return nil, err
	}
	defer w.Close()
	o.Config = demoSettings()
	c, err := startCluster(ctx, w, o, false)
	if err != nil {
		return nil, err
	}
	defer c.client.Close()
	p := newPlay(c, o, slices.DeleteFunc(slices.Clone(scenarios), func(s scenario) bool { return s.title == "" }), out)
	for _, s := range p.stages {
		s.narrator = p
	}
	err = p.run(ctx)
	for _, s := range p.withYardstick() {
		if s.producer != nil {
			s.producer.Close()
		}
	}
	return p.stages, errors.Join(err, kit.SaveOutput(logs, c.All()...))
}

// tell narrates a step of the demonstration. Other runs have too many scenarios for that.
func (s *stage) tell(format string, args ...any) {
	if s.narrator != nil {
		s.narrator.logf("  %-23s%s", s.title+":", fmt.Sprintf(format, args...))
	}
}

func compareRuns(out io.Writer, name string, before, after []*stage) error {
	fmt.Fprint(out, "\nWhat a read_committed consumer gets from the replica that was away, and what a cache has that was away itself:\n\n")
	t := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintf(t, "\tcorrect\t%s\tkbroker\n", name)
	for i, s := range before {
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", s.title, s.right, s.readAfterReturn(), after[i].readAfterReturn())
	}
	return t.Flush()
}

// readAfterReturn says what a consumer got while the returned replica was the leader.
func (s *stage) readAfterReturn() string {
	r, text := s.seen[away], s.led[away].committed.String()
	switch {
	case s.cache != nil:
		return s.cache.String()
	case r.LastStable < r.HighWatermark:
		return fmt.Sprintf("%s; stuck at offset %d", text, r.LastStable)
	case slices.ContainsFunc(s.committed, func(first int64) bool { return slices.Contains(r.aborted, first) }):
		return text + "; the commit counts as aborted"
	}
	return text
}

// reportSurprises fails with the details if Kafka has not shown a fault, or if kbroker has.
func reportSurprises(out io.Writer, stages []*stage) (err error) {
	for _, s := range stages {
		if report(io.Discard, s) != passed {
			report(out, s)
			err = errFailed
		}
	}
	return err
}
