package hosts

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

var (
	arm64 = flag.String("hosts.arm64", "", "the binary that qemu-aarch64 runs")
	amd64 = flag.String("hosts.amd64", "", "the binary with which it alternates")
)

// Two nodes replicate between the architectures, and swap them in each round. Checksums, hashes and codecs have assembly code for
// each. The emulator keeps the memory ordering of amd64, so this finds no races that only arm64 has.
func TestDataAlternateBetweenArchitectures(t *testing.T) {
	if *arm64 == "" {
		t.Skip("make arm64 runs this test")
	}
	emulated := filepath.Join(t.TempDir(), "kbroker")
	require.NoError(t, os.WriteFile(emulated, fmt.Appendf(nil, "#!/bin/sh\nexec qemu-aarch64 %q \"$@\"\n", *arm64), 0o755))
	binaries := []string{emulated, *amd64}
	c := kit.Prepare(t, kit.Workspace(t), kafka.Options{Nodes: 2, Binary: *amd64}, "log.cleaner.backoff.ms=500")
	codecs := []string{"uncompressed", "gzip", "snappy", "lz4", "zstd"}
	var table []string
	for round := range 3 {
		for i, n := range c.Nodes() {
			n.SetBinary(binaries[(round+i)%2])
		}
		c.StartNodes(c.Nodes()...)
		// Compaction has to remove the first value of each key.
		var input strings.Builder
		for key := range 200 {
			record := fmt.Sprintf("%d-%d=%s", round, key, strings.Repeat(fmt.Sprint(key), key+1))
			fmt.Fprintf(&input, "%d-%d=outdated\n%s\n", round, key, record)
			table = append(table, record)
		}
		for _, codec := range codecs {
			c.Run("topic create %s --if-not-exists --partitions 2 --replication-factor 2 --config compression.type=%[1]s "+
				"--config cleanup.policy=compact --config max.compaction.lag.ms=1000", codec)
			c.AwaitInSync(codec)
			producer := kit.KBroker(binaries[round%2], c.Bootstrap())
			producer.Input = input.String()
			_, err := c.TryWith(producer, "produce", codec, "--key-separator", "=")
			require.NoError(t, err)
		}
		for _, codec := range codecs {
			requireTable(t, c, codec, table)
		}
		c.Run("audit")
		if round == 0 {
			c.StopNodes(c.Nodes()...)
			continue
		}
		for _, n := range c.Nodes() {
			n.Kill()
		}
	}
}

// requireTable waits for the compaction of a topic, and compares its records.
func requireTable(t *testing.T, c *kit.Cluster, topic string, table []string) {
	t.Helper()
	var found []string
	c.Await("the compaction of "+topic, func(context.Context) error {
		found = nil
		for _, r := range c.Read(topic, false) {
			found = append(found, fmt.Sprintf("%s=%s", r.Key, r.Value))
		}
		if len(found) > len(table) {
			return fmt.Errorf("%d records are left", len(found))
		}
		return nil
	})
	require.ElementsMatch(t, table, found)
}
