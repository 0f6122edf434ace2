package kafkatools

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/cli/kafkatools/names"
)

func TestEveryScriptNameHasATool(t *testing.T) {
	require.Equal(t, names.Scripts(), mapped(tools(), func(t tool) string { return t.name }))
}

func TestFindByProgramNameOrFirstArgument(t *testing.T) {
	for _, line := range []string{"/opt/kafka/bin/kafka-topics.sh", "kafka-topics", "kafka-topics.exe", "./kbroker kafka-topics", "kbroker kafka-topics.sh"} {
		script, args, ok := names.Find(strings.Fields(line + " --list"))
		require.Equal(t, []any{"kafka-topics", []string{"--list"}, true}, []any{script, args, ok}, line)
	}
	for _, line := range []string{"", "kbroker", "kbroker consume kafka-topics", "kbroker --config=/etc/kafka-cluster", "/kafka-topics/kbroker"} {
		_, _, ok := names.Find(strings.Fields(line))
		require.False(t, ok, line)
	}
}

func TestLinkKeepsOtherFiles(t *testing.T) {
	dir := t.TempDir()
	script := filepath.Join(dir, "kafka-topics.sh")
	require.NoError(t, os.WriteFile(script, []byte("#!/bin/sh"), 0o600))
	require.ErrorContains(t, Link(dir, "/kbroker", false), script)
	entries, _ := os.ReadDir(dir)
	require.Len(t, entries, 1)
	require.NoError(t, Link(dir, "/kbroker", true))
	require.NoError(t, Link(dir, "/kbroker", false))
	for _, name := range names.Links() {
		target, _ := os.Readlink(filepath.Join(dir, name))
		require.Equal(t, "/kbroker", target)
	}
}

func TestJavaLinesInAnyPieces(t *testing.T) {
	for input, want := range map[string][]string{"": nil, "a": {"a"}, "a\r": {"a"}, "a\r\n\nb\rc\r\r\nd": {"a", "", "b", "c", "", "d"}} {
		for _, r := range []io.Reader{strings.NewReader(input), iotest.OneByteReader(strings.NewReader(input))} {
			lines := bufio.NewScanner(r)
			lines.Split(javaLines())
			var got []string
			for lines.Scan() {
				got = append(got, lines.Text())
			}
			require.Equal(t, want, got, "%q", input)
		}
	}
}

func TestSpreadReplicasIsEvenAndSpansRacks(t *testing.T) {
	for _, shape := range []struct{ brokers, racks, factor int }{{1, 1, 1}, {3, 1, 2}, {5, 1, 3}, {6, 3, 3}, {6, 2, 3}, {9, 3, 2}} {
		racks, leads, holds := map[int32]string{}, map[int32]int{}, map[int32]int{}
		for id := range shape.brokers {
			racks[int32(id)] = fmt.Sprint(id % shape.racks)
		}
		next := spreadReplicas(racks)
		for range 20 * shape.brokers {
			replicas := next(shape.factor)
			require.Len(t, sortedSet(replicas), shape.factor)
			require.Len(t, sortedSet(mapped(replicas, func(id int32) string { return racks[id] })), min(shape.racks, shape.factor))
			leads[replicas[0]]++
			for _, id := range replicas {
				holds[id]++
			}
		}
		for id := range racks {
			require.Equal(t, 20, leads[id], shape)
			require.InDelta(t, 20*shape.factor, holds[id], 1, shape)
		}
	}
}

func TestScriptWaitsForABrokerThatStarts(t *testing.T) {
	onStage(t, func(s *stage) {
		printed := make(chan string, 1)
		go func() {
			_, out, _ := s.run(s.Context(), "kafka-topics --bootstrap-server 127.0.0.1:9092 --create --topic early")
			printed <- out
		}()
		time.Sleep(20 * time.Second)
		s.direct("file node listeners=PLAINTEXT://127.0.0.1:9092 log.dirs=/data")
		s.direct("start node")
		require.Equal(s, "Created topic early.\n", <-printed)

		begin := time.Now()
		s.direct("run kafka-topics --bootstrap-server 127.0.0.1:9092 --delete --topic early")
		require.Less(s, time.Since(begin), 100*time.Millisecond, "in simulated time, the wait for the brokers must not run to its limit")
	})
}
