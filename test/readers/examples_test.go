package readers

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/clients"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
	"github.com/kbroker/kbroker/test/manual"
)

// These frames make a program of an example, and print its cache as lines of KEY=VALUE.
const (
	javaFrame = `import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

class Example {
    public static void main(String[] args) throws Exception {
        %s
        cache.forEach((key, value) -> System.out.println(key + "=" + value));
    }
}`
	pythonFrame = `%s
for key, value in cache.items():
    print(f"{key}={value}")`
	goFrame = `package main

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	if err := run(context.Background()); err != nil {
		panic(err)
	}
}

func run(ctx context.Context) error {
	%s
	for key, value := range cache {
		fmt.Println(key + "=" + value)
	}
	return nil
}`
)

const undo = "Undo a bad deploy"

func TestTheManualsExamplesKeepATableRight(t *testing.T) {
	if !*enabled {
		t.Skip("run make tables")
	}
	c := exampleCluster{
		tableCluster: tableCluster{cluster: startCluster(t, kit.Workspace(t), kafka.Options{Nodes: 1})},
		page:         manual.Open(t, "start/tables.md"),
		dir:          t.TempDir(),
	}
	examples := c.extractExamples()
	c.follow("Create the table")
	want := []string{"apple=3"}
	c.requireCaches(examples, want) // Two keys leave one of the three partitions empty.

	// The table now needs several polls, and the partition that the examples do not write to ends with an aborted transaction.
	c.produce("prices --transactional-id load --partitioner java", 0, 2000, "good")
	c.produce("prices", 1000, 2000, "-")
	for i := range 1000 {
		want = append(want, fmt.Sprintf("key%d=good", i))
	}
	c.abortWrites()
	c.requireCaches(examples, want)

	times := []string{"2026-01-31T12:00:00Z", nextMillisecond()}
	c.pipe(`{"key": "key500", "value": "bad", "timestamp": "2020-01-01T00:00:00Z"}`, "produce prices --format json")
	c.produce("prices", 0, 300, "-")
	c.produce("prices", 600, 2500, "bad")
	c.pipe(`[{"key": "", "value": "bad"}, {"key": "NULL", "value": "bad"}]`, "produce prices --format json --partitioner java")
	times = append(times, "2026-01-31T12:20:00Z", nextMillisecond())
	c.produce("prices", 2499, 2500, "later")
	want = append(want, "key2499=later")
	require.Regexp(t, `(?s) 701 to restore.* 1501 to delete.* 1 left.*nothing was changed`, c.follow(undo, times...))
	require.NotContains(t, c.follow(undo, times...), "warning")
	require.ElementsMatch(t, want, strings.Fields(c.pipe("", `consume prices --table --format %k=%v\n`)))

	partitions := map[string]string{}
	for _, record := range strings.Fields(c.pipe("", `consume prices --until end --isolation read_committed --format %k=%p\n`)) {
		key, partition, _ := strings.Cut(record, "=")
		require.Contains(t, []string{"", partition}, partitions[key], "%s is in two partitions", key)
		partitions[key] = partition
	}

	c.follow("Compare two tables")
	c.follow("More partitions")
	require.Contains(t, c.Run("topic describe prices"), "12 partitions")
	c.Run("topic alter prices -c deletion.protection.enable=false")
	c.Run("topic alter prices -c min.compaction.lag.ms=0")
	c.Run("compaction run prices --wait")
	c.requireCaches(examples, want)
}

// nextMillisecond returns a time that lies after all writes so far, and not after any later one.
func nextMillisecond() string {
	next := time.Now().Truncate(time.Millisecond).Add(time.Millisecond)
	time.Sleep(time.Until(next))
	return next.UTC().Format(time.RFC3339Nano)
}

type exampleCluster struct {
	tableCluster
	page *manual.Page
	dir  string
}

// extractExamples returns the command line of each example.
func (c exampleCluster) extractExamples() [][]string {
	save := func(heading, frame, name string) string {
		code := strings.ReplaceAll(strings.Join(c.page.Listing(heading), "\n"), "localhost:9092", c.Bootstrap())
		file := filepath.Join(c.dir, name)
		require.NoError(c.T, os.WriteFile(file, fmt.Appendf(nil, frame, code), 0o600))
		return file
	}
	ctx := c.T.Context()
	python, err := clients.Python(ctx, io.Discard)
	require.NoError(c.T, err)
	java, err := compileJava(ctx, save("Java", javaFrame, "Example.java"), c.dir)
	require.NoError(c.T, err)
	return [][]string{java, {python, save("Python", pythonFrame, "example.py")}, {"go", "run", save("Go", goFrame, "example.go")}}
}

func (c exampleCluster) requireCaches(examples [][]string, want []string) {
	for _, example := range examples {
		cache, err := c.TryWith(kit.Program{Path: example[0]}, example[1:]...)
		require.NoError(c.T, err)
		require.ElementsMatch(c.T, want, strings.Fields(cache), example[0])
	}
}

// follow runs the next block of commands under a heading. The replacements are pairs of a printed text and the one to use.
func (c exampleCluster) follow(heading string, replacements ...string) (output string) {
	replacer := strings.NewReplacer(replacements...)
	for _, line := range c.page.Commands(heading) {
		printed, err := c.shell(replacer.Replace(line))
		require.NoError(c.T, err)
		output += printed
	}
	return output
}

func (c exampleCluster) shell(line string) (string, error) {
	shell := kit.Program{Path: "sh", Dir: c.dir, Env: []string{"KBROKER=" + c.Binary, "KBROKER_BOOTSTRAP=" + c.Bootstrap()}}
	return shell.CombinedOutput(c.T.Context(), "-c", strings.ReplaceAll(line, "kbroker ", `"$KBROKER" `))
}

func (c exampleCluster) abortWrites() {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Bootstrap()), kgo.TransactionalID("aborted"), kgo.DefaultProduceTopic("prices"))
	require.NoError(c.T, err)
	defer client.Close()
	require.NoError(c.T, client.BeginTransaction())
	for i := range 20 {
		require.NoError(c.T, client.ProduceSync(c.T.Context(), kgo.KeyStringRecord(fmt.Sprint("key", i), "aborted")).FirstErr())
	}
	require.NoError(c.T, client.EndTransaction(c.T.Context(), kgo.TryAbort))
}
