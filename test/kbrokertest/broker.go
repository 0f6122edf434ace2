package kbrokertest

import (
	"context"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/internal/tier/holder"
)

func defaults() []string {
	settings := []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "http.listener=", "logging.level=warn",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
		"log.flush.interval.messages=9223372036854775807", // Nothing is synced here, so a journal would only cost time.
		"group.initial.rebalance.delay.ms=0", "group.min.session.timeout.ms=100",
		"log.initial.task.delay.ms=0", "log.retention.check.interval.ms=100", "log.cleaner.backoff.ms=100",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms=100",
	}
	for _, kind := range []string{"group.consumer.", "group.share.", "group.streams."} {
		settings = append(settings, kind+"min.heartbeat.interval.ms=50", kind+"heartbeat.interval.ms=50", kind+"assignment.interval.ms=0")
	}
	return append(settings, "group.streams.initial.rebalance.delay.ms=0")
}

// SchemaRegistry is the setting that gives a broker a schema registry on a free port. See Broker.SchemaRegistryURL.
const SchemaRegistry = "schema.registry.listener=127.0.0.1:0"

// Broker is a one-node cluster. Its methods fail the test on any error, so call them from the test's goroutine. Addr may be
// called from any goroutine.
type Broker struct {
	t      testing.TB
	config *config.Config
	node   *node.Node // nil while the broker is stopped
	// bound holds the addresses of the first start, in the order in which the node opens its listeners.
	bound       []string
	registryURL string
}

// Start returns a broker that serves clients on a free port of 127.0.0.1 until the test ends. Each setting is a line of
// server.properties, such as "auto.create.topics.enable=false". An unknown key fails the test. The broker's warnings go to the
// test's log; "logging.level=info" shows more.
func Start(t testing.TB, settings ...string) *Broker {
	t.Helper()
	b := &Broker{t: t}
	dir, err := os.MkdirTemp("", "kbrokertest") //nolint:usetesting // a comma in the test's name would split log.dirs
	b.check(err)
	t.Cleanup(func() { b.check(os.RemoveAll(dir)) })
	var report *config.Report
	b.config, report, err = config.Load(config.Options{Overrides: slices.Concat(defaults(), []string{"log.dirs=" + dir}, settings)})
	b.check(err)
	if len(report.Unknown) > 0 {
		t.Fatalf("kbrokertest: unknown setting %s", report.Unknown[0].Key)
	}
	if u, err := config.ParseStoreURL(b.config.Tier.URL); err == nil && b.config.Tier.Enabled() && !holder.Supports(u.Scheme) {
		if u.Scheme != "s3" {
			t.Fatalf("kbrokertest: %s:// stores need the kbroker binary; use a file:// or s3:// store", u.Scheme)
		}
		t.Fatalf("kbrokertest: to use this store, build without the tag kbroker_no%s", u.Scheme)
	}
	t.Cleanup(b.Stop)
	b.Restart()
	b.registryURL = b.node.SchemaRegistryURL()
	return b
}

// StartTiered is Start for a broker with tiered storage, in a directory that is removed when the test ends. A topic uses it
// with "remote.storage.enable=true".
func StartTiered(t testing.TB, settings ...string) *Broker {
	t.Helper()
	dir, err := os.MkdirTemp("", "kbrokertest-tier") //nolint:usetesting // the test's name may not be fit for a URL
	if err != nil {
		t.Fatalf("kbrokertest: %v", err)
	}
	t.Cleanup(func() { (&Broker{t: t}).check(os.RemoveAll(dir)) })
	store := url.URL{Scheme: "file", Path: dir}
	return Start(t, slices.Concat([]string{
		"remote.log.storage.system.enable=true", "remote.log.storage.url=" + store.String(), "remote.log.manager.task.interval.ms=100",
	}, settings)...)
}

// Addr returns the host:port of the first listener, which clients use as their bootstrap server.
func (b *Broker) Addr() string { return b.bound[0] }

// SchemaRegistryURL returns the schema.registry.url for clients. The broker must have been started with the setting SchemaRegistry.
func (b *Broker) SchemaRegistryURL() string {
	b.t.Helper()
	if b.registryURL == "" {
		b.t.Fatalf("kbrokertest: the broker has no schema registry; pass kbrokertest.SchemaRegistry to Start")
	}
	return b.registryURL
}

// Stop shuts the broker down and keeps its data. It does nothing if the broker is stopped.
func (b *Broker) Stop() {
	b.t.Helper()
	if n := b.node; n != nil {
		b.node = nil
		b.check(n.Stop())
	}
}

// Restart stops the broker if it runs, and starts it with the same address and data. It fails if another program has taken the
// port in between.
func (b *Broker) Restart() {
	b.t.Helper()
	b.Stop()
	level, err := zap.ParseAtomicLevel(b.config.Logging.Level)
	b.check(err)
	previous := b.bound
	listen := func(network, address string) (net.Listener, error) {
		if len(previous) > 0 {
			address, previous = previous[0], previous[1:]
			return net.Listen(network, address)
		}
		l, err := net.Listen(network, address)
		if err == nil {
			address = l.Addr().String()
		}
		b.bound = append(b.bound, address)
		return l, err
	}
	b.node, err = node.Start(context.Background(), node.Options{
		Config: b.config, FS: noSyncFS{vfs.OS{}}, Listen: listen, Logger: zaptest.NewLogger(b.t, zaptest.Level(level)), Version: "kbrokertest",
	})
	b.check(err)
}

// CreateTopic creates a topic. Each setting is a topic config, such as "cleanup.policy=compact". It needs a first listener
// without TLS or SASL.
func (b *Broker) CreateTopic(name string, partitions int32, settings ...string) {
	b.t.Helper()
	configs := map[string]*string{}
	for _, s := range settings {
		key, value, ok := strings.Cut(s, "=")
		if !ok {
			b.t.Fatalf("kbrokertest: topic setting %q is not key=value", s)
		}
		configs[key] = &value
	}
	client, err := kadm.NewOptClient(kgo.SeedBrokers(b.Addr()))
	b.check(err)
	defer client.Close()
	if created, err := client.CreateTopic(b.t.Context(), partitions, 1, configs, name); err != nil {
		b.t.Fatalf("kbrokertest: create topic %s: %v %s", name, err, created.ErrMessage)
	}
}

// compactTimeout ends the wait for a pass that an open transaction or min.compaction.lag.ms holds back.
const compactTimeout = time.Minute

// Compact returns when a compacted topic has only the newest of its present records for each key. Tombstones stay for
// delete.retention.ms. It needs a first listener without TLS or SASL.
func (b *Broker) Compact(topic string) {
	b.t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
	b.check(err)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(b.t.Context(), compactTimeout)
	defer cancel()
	client := admin.New(cl)
	run, _, err := compaction.Plan(ctx, client, topic)
	b.check(err)
	if err := compaction.Await(ctx, client, run, func([]compaction.ErasureObstacle) {}); err != nil {
		b.t.Fatalf("kbrokertest: compact topic %s: %v %v", topic, err, run.Obstacles)
	}
}

func (b *Broker) check(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatalf("kbrokertest: %v", err)
	}
}
