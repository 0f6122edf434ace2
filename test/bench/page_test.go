package main

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

var rewrite = flag.Bool("rewrite", false, "write the performance page from results.json instead of comparing it")

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func TestPerformancePageShowsTheStoredRun(t *testing.T) {
	const path = "../../docs/reference/performance.md"
	var run results
	require.NoError(t, json.Unmarshal([]byte(readFile(t, "results.json")), &run))
	page, err := run.page()
	require.NoError(t, err)
	if *rewrite {
		require.NoError(t, os.WriteFile(path, []byte(page), 0o644))
	}
	require.Equal(t, page, readFile(t, path), "run go generate ./test/bench")

	figures := regexp.MustCompile(`\| [\d.]+ (µs|ms|MB/s) \| [\d.]+ (µs|ms|MB/s) \|`).FindAllString(readFile(t, "../../README.md"), -1)
	require.NotEmpty(t, figures)
	for _, pair := range figures {
		require.Contains(t, page, pair, "the README must quote the same run")
	}
}

func TestOnlyAWholeRunWritesThePage(t *testing.T) {
	var table rows
	for _, name := range shown {
		table = append(table, row{id: mixedID, what: name, unit: "ms", kbroker: 1, yardstick: 4, target: 0.1, lower: true})
	}
	table = append(table, row{id: sweepID, what: "gzip: CPU for each record", unit: "µs", kbroker: 5, yardstick: 4})
	stored, path := filepath.Join(t.TempDir(), "results.json"), filepath.Join(t.TempDir(), "page.md")
	require.ErrorContains(t, table[1:].results("bench").write(stored, path), shown[0])
	require.NoFileExists(t, path)

	require.NoError(t, table.results("bench").write(stored, path))
	page := readFile(t, path)
	require.Contains(t, page, "| One node, base load | p99 produce latency | 1 ms | 4 ms | 4.0× |\n")
	require.Contains(t, page, "closest:\n\n- One node, base load with gzip: CPU time per record is 5 µs, compared with 4 µs for Kafka.\n")
	require.Contains(t, page, machine())
	require.Contains(t, readFile(t, stored), "gzip")
}
