package readers

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/clients"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// A writer gets the arguments BROKERS TOPICS COUNT VALUE. With its library's default partitioner, it gives the keys from key0 on that
// value in each of the topics. The value "-" is a tombstone.
var writers = map[string]installer{
	"java": func(ctx context.Context, _, dir string) ([]string, error) {
		return compileJava(ctx, "drivers/WriteKeys.java", dir)
	},
	"sarama": goInstaller(clients.SaramaModule),
	"librdkafka": func(ctx context.Context, _, _ string) ([]string, error) {
		python, err := clients.Python(ctx, io.Discard)
		return []string{python, "drivers/write_keys.py"}, err
	},
}

func TestCommandsKeepEachClientsTableRight(t *testing.T) {
	if !*enabled {
		t.Skip("run make tables")
	}
	for name, install := range writers {
		t.Run(name, func(t *testing.T) {
			writer, err := install(t.Context(), name+"-writer", t.TempDir())
			require.NoError(t, err)
			c := tableCluster{startCluster(t, kit.Workspace(t), kafka.Options{Nodes: 1}), writer}
			c.Run("topic create t grown loaded seeded -p 3 -c cleanup.policy=compact")
			c.Run("topic create wide merged -p 7 -c cleanup.policy=compact")
			c.write("t,grown", 1000, "old")

			c.produce("t", 0, 300, "-")
			c.requireValues("t", map[string]int{"old": 700})
			c.produce("t", 900, 1100, "new")
			c.Run("copy t same")
			c.Run("copy t wide --repartition")
			c.pipe(c.pipe("", "consume t --until end --isolation read_committed --json"), "produce loaded --format json")
			c.produce("seeded --partitioner "+name, 0, 1000, "seed")
			c.Run("copy wide seeded --repartition --append")
			c.requireValues("t,same,wide,loaded,seeded", map[string]int{"old": 600, "new": 200})

			c.Run("topic alter grown -p 4")
			c.write("grown", 1000, "new")
			c.Run("copy grown merged --repartition")
			c.requireValues("merged", map[string]int{"new": 1000})
			c.produce("grown", 0, 1000, "-")

			const judged = "t,same,wide,loaded,seeded,merged"
			c.write(judged, 1100, "-")
			c.requireValues(judged+",grown", map[string]int{})
		})
	}
}

type tableCluster struct {
	*cluster
	writer []string
}

func (c tableCluster) write(topics string, count int, value string) {
	arguments := slices.Concat(c.writer[1:], []string{c.Bootstrap(), topics, fmt.Sprint(count), value})
	require.NoError(c.T, kafka.Run(kafka.Command(c.T.Context(), c.writer[0], arguments...), io.Discard))
}

// pipe returns the output of a command that must not warn.
func (c tableCluster) pipe(input, line string) string {
	var messages strings.Builder
	cmd := c.Program().Command(c.T.Context(), strings.Fields(line)...)
	cmd.Stdin = strings.NewReader(input)
	cmd.Stderr = &messages
	output, err := cmd.Output()
	require.NoError(c.T, err, messages.String())
	require.NotContains(c.T, messages.String(), "kbroker:", line)
	return string(output)
}

func (c tableCluster) produce(arguments string, from, to int, value string) {
	var input strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintf(&input, "key%d=%s\n", i, value)
	}
	c.pipe(input.String(), "produce --key-separator = --null - "+arguments)
}

// requireValues compares the number of living keys for each value.
func (c tableCluster) requireValues(topics string, want map[string]int) {
	for topic := range strings.SplitSeq(topics, ",") {
		got := map[string]int{}
		for _, value := range strings.Fields(c.pipe("", "consume --table --format value "+topic)) {
			got[value]++
		}
		require.Equal(c.T, want, got, topic)
	}
}
