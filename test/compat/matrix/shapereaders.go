package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// reader is a client that reads the shapes. Its driver needs only the action consume, which prints an empty line for a tombstone.
// COMPAT_ISOLATION holds the isolation.level.
type reader struct {
	// Driver is a key of readerDrivers, and With holds its settings.
	Driver string            `yaml:"driver"`
	With   map[string]string `yaml:"with"`
	// OneIsolation is set if the driver ignores COMPAT_ISOLATION.
	OneIsolation bool `yaml:"one isolation"`
	// Prints is "values" if the driver prints nothing for a tombstone. It is "table" if the driver commits nothing, and prints
	// the sorted values in one line when it has reached the end.
	Prints string `yaml:"prints"`
	// Skips names the shapes that the client cannot read because of a fault of its own, and that fault.
	Skips map[string]string `yaml:"skips"`
}

var readerDrivers = map[string]struct {
	install func(context.Context, client, io.Writer) (string, error)
	drive   driver
}{
	"kgo": {func(context.Context, client, io.Writer) (string, error) { return os.Executable() }, driveKgo},
	"kcat": {func(ctx context.Context, c client, log io.Writer) (string, error) {
		return "kcat", installKcat(ctx, c, log)
	}, driveKcat},
	"python": {python, drivePythonConsumer},
	"faust":  {faust, driveFaust},
	"node":   {nodeModules, driveNodeConsumer},
	"java":   {kafkaLibs, driveJavaConsumer},
	"go":     {goProgram, driveGoProgram},

	"old python":     {oldPython, driveOldPython},
	"old node":       {oldNodeModules, driveOldNode},
	"old librdkafka": {oldLibrdkafka, driveOldLibrdkafka},
	"telegraf":       {goProgram, driveTelegraf},
}

// kgoConsumerName is the name under which this program runs consumeWithKgo.
const kgoConsumerName = "kgo-consumer"

func driveKgo(ctx context.Context, _ *job, self string, args []string) (*exec.Cmd, error) {
	cmd := kafka.Command(ctx, self, args...)
	cmd.Args[0] = kgoConsumerName
	return cmd, nil
}

func consumeWithKgo(args []string) error {
	isolation := kgo.ReadUncommitted()
	if os.Getenv("COMPAT_ISOLATION") == readCommitted {
		isolation = kgo.ReadCommitted()
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(args[1]), kgo.ConsumeTopics(args[2]), kgo.ConsumerGroup(args[3]),
		kgo.FetchIsolationLevel(isolation), kgo.AutoCommitInterval(200*time.Millisecond))
	for err == nil {
		fetched := cl.PollFetches(context.Background())
		fetched.EachRecord(func(r *kgo.Record) { fmt.Fprintf(os.Stdout, "%s\n", r.Value) })
		err = fetched.Err()
	}
	return err
}

// driveKcat ends, and commits, when librdkafka reports the end of the partition.
func driveKcat(ctx context.Context, _ *job, program string, args []string) (*exec.Cmd, error) {
	const script = `exec "$0" -q -u -e -b "$2" -X auto.offset.reset=earliest -X isolation.level="$COMPAT_ISOLATION" -G "$4" "$3"`
	return kafka.Command(ctx, "sh", append([]string{"-c", script, program}, args...)...), nil
}

func drivePythonConsumer(ctx context.Context, j *job, python string, args []string) (*exec.Cmd, error) {
	src, err := sources(j, "python")
	return kafka.Command(ctx, python, append([]string{filepath.Join(src, "consume.py"), j.client.With["client"]}, args...)...), err
}

func faust(ctx context.Context, _ client, log io.Writer) (string, error) {
	return pythonWith(ctx, log, "faust/requirements.txt")
}

func driveFaust(ctx context.Context, j *job, python string, args []string) (*exec.Cmd, error) {
	src, err := sources(j, "python")
	return kafka.Command(ctx, python, append([]string{filepath.Join(src, "faust", "recover.py")}, args...)...), err
}

func driveNodeConsumer(ctx context.Context, j *job, modules string, args []string) (*exec.Cmd, error) {
	return driveNodeScript(ctx, j, modules, "consume.js", args)
}

// driveJavaConsumer compiles the program at the job's first call.
func driveJavaConsumer(ctx context.Context, j *job, libs string, args []string) (*exec.Cmd, error) {
	const class = "Consume"
	src := filepath.Join(j.dir, "java")
	_, err := os.Stat(filepath.Join(src, class+".class"))
	if err != nil {
		_, _, err = compiledJavaWith(ctx, j, class, libs)
	}
	return kafka.Java(ctx, javaClasspath(src, libs), class, args...), err
}
