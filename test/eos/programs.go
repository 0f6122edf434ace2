package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/kbroker/kbroker/test/compat/clients"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/lint"
)

// Times of the clients. transactionTimeout is the longest that a killed client can hold readers up.
const (
	transactionTimeout = 10 * time.Second
	sessionTimeout     = 6 * time.Second
)

// program is a client under test. Its process takes five arguments: the brokers' addresses, the input topic, the output topic,
// the group, and a name that serves as its transactional id or state folder.
type program struct {
	name, about string
	// prepare installs and compiles the client in an empty folder, and returns a function that creates its process.
	prepare func(ctx context.Context, dir string) (func(args []string) *exec.Cmd, error)
	// ledger is what its output is held against.
	ledger func() ledger
	// play, if set, replaces the standard trial: the program generates its own input and verifies its own output.
	play func(ctx context.Context, s *scene) error
}

func newCopies() ledger { return &copies{} }

var programs = []program{
	{name: "kgo", about: "franz-go's GroupTransactSession", prepare: prepareKgo, ledger: newCopies},
	{name: "java", about: "the Java consumer and producer", prepare: prepareJava("Copier", kafka.Install), ledger: newCopies},
	{name: "python", about: "confluent-kafka for Python, with librdkafka", prepare: preparePython, ledger: newCopies},
	{name: "copier", about: "Apache Kafka's TransactionalMessageCopier", prepare: prepareCopier, ledger: newCopies},
	{name: "streams", about: "Kafka Streams with exactly_once_v2 and a state store", prepare: prepareJava("Totals", kafka.InstallStreams), ledger: func() ledger { return &totals{} }},
	{name: "streams-group", about: "Kafka Streams with group.protocol=streams and standby tasks", prepare: prepareJava("Totals", kafka.InstallStreams, "streams"), ledger: func() ledger { return &totals{} }},
	{name: "streams-eos", about: "Apache Kafka's StreamsEosTest of " + streamsEosVersion, play: playStreamsEos},
}

// chosen returns the programs with these names, or all programs if no name is given.
func chosen(names []string) ([]program, error) {
	if len(names) == 0 {
		return programs, nil
	}
	var some []program
	for _, name := range names {
		i := slices.IndexFunc(programs, func(p program) bool { return p.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no client %q", name)
		}
		some = append(some, programs[i])
	}
	return some, nil
}

func prepareKgo(context.Context, string) (func([]string) *exec.Cmd, error) {
	self, err := os.Executable()
	return func(args []string) *exec.Cmd {
		return kafka.Command(context.Background(), self, append([]string{copyCommand}, args...)...)
	}, err
}

// source is a file of the folder clients.
func source(name string) (string, error) {
	root, err := kafka.ModuleRoot()
	return filepath.Join(root, "test", "eos", "clients", name), err
}

// javaClient prepares a JVM whose log says what the client does. By default it has only errors, and a client that is stuck has none.
func javaClient(ctx context.Context, classpath, class string, args ...string) *exec.Cmd {
	cmd := kafka.Java(ctx, classpath, class, args...)
	cmd.Env = append(os.Environ(), "_JAVA_OPTIONS=-Dlog4j2.level=INFO") // This variable overrides the command line.
	return cmd
}

// prepareJava compiles a class of the folder clients.
func prepareJava(class string, install func(ctx context.Context, version string) (string, error), moreArgs ...string) func(context.Context, string) (func([]string) *exec.Cmd, error) {
	return func(ctx context.Context, dir string) (func([]string) *exec.Cmd, error) {
		libs, err := install(ctx, kafka.DefaultVersion)
		if err != nil {
			return nil, err
		}
		file, err := source(class + ".java")
		if err != nil {
			return nil, err
		}
		classpath := dir + string(os.PathListSeparator) + filepath.Join(libs, "*")
		javac := append(lint.JavacFlags(file), "-d", dir, "-cp", classpath, file)
		if out, err := kafka.Command(ctx, "javac", javac...).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("compile %s: %w\n%s", file, err, out)
		}
		return func(args []string) *exec.Cmd {
			cmd := javaClient(context.Background(), classpath, class, append(args, moreArgs...)...)
			cmd.Dir = dir
			return cmd
		}, nil
	}
}

func preparePython(ctx context.Context, _ string) (func([]string) *exec.Cmd, error) {
	python, err := clients.Python(ctx, io.Discard)
	if err != nil {
		return nil, err
	}
	file, err := source("copier.py")
	return func(args []string) *exec.Cmd {
		return kafka.Command(context.Background(), python, append([]string{file}, args...)...)
	}, err
}

// prepareCopier runs the program that Apache Kafka's own system tests use. It reads up to the end that it finds at its start,
// and is started again.
func prepareCopier(ctx context.Context, _ string) (func([]string) *exec.Cmd, error) {
	libs, err := kafka.Install(ctx, kafka.DefaultVersion)
	return func(args []string) *exec.Cmd {
		return javaClient(context.Background(), filepath.Join(libs, "*"), "org.apache.kafka.tools.TransactionalMessageCopier",
			"--broker-list", args[0], "--input-topic", args[1], "--input-partition", "-1", "--output-topic", args[2], "--consumer-group", args[3],
			"--transactional-id", args[4], "--transaction-timeout", fmt.Sprint(transactionTimeout.Milliseconds()), "--transaction-size", "500",
			"--group-mode", "--use-group-metadata", "--enable-random-aborts")
	}, err
}
