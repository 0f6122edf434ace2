package kafka

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kgo"
)

// SmallJVM returns flags that favour little memory and a fast start. heap is in megabytes.
func SmallJVM(heap int) []string {
	return []string{fmt.Sprintf("-Xmx%dm", heap), "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"}
}

// QuickJVM returns Options.JVM for tests that start a version of Apache Kafka many times. The flags name an archive of loaded
// classes, which the first call records by running a broker. A JVM that cannot use the archive starts without it.
func (w *Workspace) QuickJVM(ctx context.Context, version string) ([]string, error) {
	const archive = "classes.jsa"
	o := Options{Software: ApacheKafka, Version: version}.withDefaults()
	flags := func(more string) []string {
		return append(SmallJVM(o.Heap), "-Xlog:disable", "-XX:MetaspaceSize=128m", more)
	}
	dir, err := Installed("kafka-classes-"+o.Version, func(dir string) error {
		c, err := w.Prepare(ctx, o)
		if err != nil {
			return err
		}
		defer c.Close()
		c.options.JVM = flags("-XX:ArchiveClassesAtExit=" + filepath.Join(dir, archive))
		n := c.nodes[0]
		if err := errors.Join(n.Use(ctx, ApacheKafka), n.Start(ctx)); err != nil {
			return err
		}
		// Java writes the archive while it exits, which takes about as long as a start.
		return errors.Join(loadClasses(ctx, n), n.StopWithin(ctx, startLimit))
	})
	return flags("-XX:SharedArchiveFile=" + filepath.Join(dir, archive)), err
}

// loadClasses makes a broker use its log and its coordinators.
func loadClasses(ctx context.Context, n *Node) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	const name = "classes"
	cl, err := kgo.NewClient(kgo.SeedBrokers(n.Addr), kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1), kgo.RetryTimeout(startLimit),
		kgo.TransactionalID(name), kgo.ConsumerGroup(name), kgo.ConsumeTopics(name))
	if err != nil {
		return err
	}
	defer cl.Close()
	return errors.Join(cl.BeginTransaction(), cl.ProduceSync(ctx, &kgo.Record{Topic: name}).FirstErr(), cl.EndTransaction(ctx, kgo.TryCommit),
		cl.PollFetches(ctx).Err())
}

// ProductionJVM returns the flags that Apache Kafka's own start script gives its broker.
func ProductionJVM() []string {
	return []string{"-Xms1G", "-Xmx1G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
		"-XX:+ExplicitGCInvokesConcurrent", "-Djava.awt.headless=true"}
}
