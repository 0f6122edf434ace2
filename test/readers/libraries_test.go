package readers

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/clients"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/lint"
)

// library is a Kafka client.
type library struct {
	name    string
	install installer
	// ignoresTransactions is set if the client hands markers and aborted records to the application at either isolation level.
	// It must do so on Apache Kafka too, and a run there checks that.
	ignoresTransactions bool
}

// installer returns the command line of a library's driver. It may put files into dir.
type installer func(ctx context.Context, name, dir string) ([]string, error)

var libraries = []library{
	{name: "java", install: installJava},
	{name: "librdkafka", install: installPython},
	{name: "franz-go", install: installFranzGo},
	{name: "sarama", install: goInstaller(clients.SaramaModule)},
	{name: "kafka-go", install: goInstaller(clients.KafkaGoModule), ignoresTransactions: true},
	{name: "kafkajs", install: installKafkaJS},
	{name: "kafka-python", install: installPython},
	{name: "aiokafka", install: installPython},
}

func installJava(ctx context.Context, _, dir string) ([]string, error) {
	return compileJava(ctx, "drivers/FirstReads.java", dir)
}

func compileJava(ctx context.Context, source, dir string) ([]string, error) {
	jars, err := kafka.Install(ctx, kafka.DefaultVersion)
	if err != nil {
		return nil, err
	}
	return compileJavaWith(ctx, source, dir, jars)
}

func compileJavaWith(ctx context.Context, source, dir, jars string) ([]string, error) {
	class := strings.TrimSuffix(filepath.Base(source), ".java")
	classpath := dir + string(os.PathListSeparator) + filepath.Join(jars, "*")
	compile := kafka.Command(ctx, "javac", append(lint.JavacFlags(source), "-cp", classpath, "-d", dir, source)...)
	return kafka.Java(ctx, classpath, class).Args, kafka.Run(compile, io.Discard)
}

func installPython(ctx context.Context, name, _ string) ([]string, error) {
	python, err := clients.Python(ctx, io.Discard)
	return []string{"env", "PYTHONPATH=../internal/apps/clients", python, "-B", "drivers/first_reads.py", name}, err
}

func installKafkaJS(ctx context.Context, _, _ string) ([]string, error) {
	modules, err := clients.PlainNodeModules(ctx, io.Discard, "readers/package.json")
	return []string{"env", "NODE_PATH=" + modules, "node", "drivers/first_reads.js"}, err
}

// goInstaller builds a driver inside its client's module.
func goInstaller(module string) installer {
	return func(ctx context.Context, name, _ string) ([]string, error) {
		own, ownErr := os.ReadFile("drivers/" + name + ".go.txt")
		shared, sharedErr := os.ReadFile("serve_test.go")
		if err := errors.Join(ownErr, sharedErr); err != nil {
			return nil, err
		}
		shared = bytes.Replace(shared, []byte("package readers"), []byte("package main"), 1)
		driver, err := clients.BuildInModule(ctx, module, name, own, shared)
		return []string{driver}, err
	}
}

// franzGoDriver is the first argument with which the test binary becomes the driver of franz-go.
const franzGoDriver = "drive-franz-go"

func installFranzGo(context.Context, string, string) ([]string, error) {
	self, err := os.Executable()
	return []string{self, franzGoDriver}, err
}

func consumeWithFranzGo(ctx context.Context, r request) {
	options := []kgo.Opt{kgo.SeedBrokers(r.brokers...), kgo.ConsumeTopics(r.topic), kgo.Rack(r.rack)}
	if r.committed {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if r.slow {
		options = append(options, kgo.FetchMaxPartitionBytes(smallFetch))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		r.report(err)
		return
	}
	defer client.Close()
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		fetches.EachRecord(func(record *kgo.Record) { r.deliver(record.Offset, record.Key, record.Value) })
		if err := fetches.Err(); err != nil {
			r.report(err)
		}
	}
}
