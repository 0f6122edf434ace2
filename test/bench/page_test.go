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
	page := run.page()
	if *rewrite {
		require.NoError(t, os.WriteFile(path, []byte(page), 0o644))
	}
	require.Equal(t, page, readFile(t, path), "run go generate ./test/bench")

	figures := regexp.MustCompile(`\| [\d.]+ (µs|ms|MB/s|MB|CPU-s/GB) \| [\d.]+ (µs|ms|MB/s|MB|CPU-s/GB) \|`).FindAllString(readFile(t, "../../README.md"), -1)
	require.NotEmpty(t, figures)
	for _, pair := range figures {
		require.Contains(t, page, pair, "the README must quote the same run")
	}
}

func TestOnlyAWholeRunWritesThePage(t *testing.T) {
	var table rows
	for _, name := range allShown() {
		table = append(table, row{id: mixedID, what: name, unit: "ms", rounds: series{[]float64{1, 1.234, 2}, []float64{4, 4, 4}}})
	}
	table = append(table, row{id: sweepID, what: "gzip: CPU for each record", unit: "µs", rounds: series{[]float64{5, 5, 5}, []float64{4, 4, 4}}})
	table.against(apacheKafka)
	run := results{Kbroker: "kbroker 1.2.3 (commit abc)", Kafka: string(apacheKafka), Machine: machine()}
	stored, path := filepath.Join(t.TempDir(), "results.json"), filepath.Join(t.TempDir(), "page.md")
	tooFew := table[0]
	tooFew.rounds = series{[]float64{1, 1}, []float64{4, 4}}
	require.ErrorContains(t, run.with(table[1:]).with(rows{tooFew}).write(stored, path), shown[0])
	require.NoFileExists(t, path)

	require.NoError(t, run.with(table).write(stored, path))
	page := readFile(t, path)
	require.Contains(t, page, "| One node, base load | p99 produce latency | 1 ms | 4 ms | 2–4× |\n")
	require.Contains(t, page, "| Three nodes, 300 partitions | p50 produce latency | 1 ms | 1 ms | 4 ms |\n")
	require.Contains(t, page, "| First pass over 550 MB of 110 B records with zstd | CPU time | 1 ms |")
	require.Contains(t, page, "closest:\n\n- One node, base load with gzip: CPU time per record is 5 µs, compared with 4 µs for Kafka.\n")
	require.Contains(t, page, run.Kbroker)
	require.Contains(t, page, machine())
	require.Contains(t, readFile(t, stored), "gzip")
}

func TestFiguresHaveTheDigitsThatTheRoundsSupport(t *testing.T) {
	for want, rounds := range map[string][]float64{
		"270": {268, 273, 281}, "1700": {1739, 1650, 1800}, "600": {480, 630, 900}, "0.042": {0.0417, 0.0421, 0.043}, "0": {0, 0, 0},
		"3": {2.9, 3.2, 4.1}, "1420": {1421, 1421, 1422}, "7.7–11000": {10600, 10.5, 7.7}, "0–3": {0, 0, 3},
	} {
		require.Equal(t, want, supported(rounds))
	}
}
