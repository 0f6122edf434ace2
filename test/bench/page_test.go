package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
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

// newPagePath returns a path for the performance page, beside which the results page can be written.
func newPagePath(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "docs", "reference", "page.md")
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.MkdirAll(filepath.Dir(resultsPageOf(path)), 0o755))
	return path
}

func TestPerformancePageShowsTheStoredRun(t *testing.T) {
	const path = "../../docs/reference/performance.md"
	all, err := readResults("results.json")
	require.NoError(t, err)
	page := all.page()
	if *rewrite {
		require.NoError(t, all.writePages(path))
	}
	require.Equal(t, all.summaryPage(), readFile(t, path), "run go generate ./test/bench")
	require.Equal(t, page, readFile(t, resultsPageOf(path)), "run go generate ./test/bench")

	figures := regexp.MustCompile(`\| [\d.]+ (µs|ms|MB/s|MB|CPU-s/GB) \| [\d.]+ (µs|ms|MB/s|MB|CPU-s/GB) \|`).FindAllString(readFile(t, "../../README.md"), -1)
	require.NotEmpty(t, figures)
	for _, pair := range figures {
		require.Contains(t, page, pair, "the README must quote the same run")
	}

	var ours, kafkas []float64
	for _, row := range regexp.MustCompile(`\| One node, [^|]+\| ([\d.]+) CPU-s/GB \| ([\d.]+) CPU-s/GB`).FindAllStringSubmatch(readFile(t, path), -1) {
		var our, kafka float64
		_, err := fmt.Sscan(row[1]+" "+row[2], &our, &kafka)
		require.NoError(t, err)
		ours, kafkas = append(ours, our), append(kafkas, kafka)
	}
	ranges := fmt.Sprintf("| %v–%v CPU-s/GB | %v–%v CPU-s/GB |", slices.Min(ours), slices.Max(ours), slices.Min(kafkas), slices.Max(kafkas))
	require.Contains(t, readFile(t, "../../README.md"), ranges, "the README must give the range of all loads on one node")
}

func TestARunReplacesItsRowsAndThePageNamesTheirCommits(t *testing.T) {
	var table rows
	for _, name := range allShown() {
		table = append(table, row{id: mixedID, what: name, unit: "ms", rounds: series{[]float64{1, 1.234, 2}, []float64{4, 4, 4}}})
		if strings.HasSuffix(name, cpuMeasure) || strings.HasSuffix(name, "zstd") {
			table[len(table)-1].bare = []float64{0.5, 0.5, 0.5}
		}
	}
	table = append(table, row{id: sweepID, what: "gzip: CPU for each record", unit: "µs", rounds: series{[]float64{5, 5, 5}, []float64{4, 4, 4}}})
	table.against(apacheKafka)
	run := origin{Kbroker: "kbroker 1.2.3 (commit abc)", Kafka: string(apacheKafka), Machine: machine()}
	stored, path := filepath.Join(t.TempDir(), "results.json"), newPagePath(t)
	tooFew := table[0]
	tooFew.rounds = series{[]float64{1, 1}, []float64{4, 4}}
	require.ErrorContains(t, updatePage(stored, path, run, rows{tooFew}), "no row has 3 rounds")
	require.NoFileExists(t, path)

	require.NoError(t, updatePage(stored, path, run, table))
	page := readFile(t, resultsPageOf(path))
	require.Contains(t, page, "| One node, base load | p99 produce latency | 1 ms | 4 ms | 2–4× |\n")
	require.Contains(t, page, "|\n\nMeasured at commit abc.\n")
	require.Contains(t, page, "| One node, 300 partitions | p50 produce latency | 1 ms | 1 ms | 4 ms |\n")
	require.Contains(t, page, "| First pass over 550 MB of 110 B records, uncompressed | CPU time | 1 ms |")
	require.Contains(t, page, "records, zstd | CPU time; a bare program takes 0.5 ms | 1 ms |")
	require.Contains(t, page, "smallest here:\n\n- One node, base load with gzip: CPU time per record is 5 µs, compared with 4 µs for Kafka.\n")
	require.Contains(t, page, run.Kbroker)
	require.Contains(t, page, machine())
	require.Contains(t, readFile(t, stored), "gzip")
	require.Contains(t, readFile(t, path), "| Tailing consumers | 1 ms | 4 ms | 2–4× |\n\n## librdkafka\n")
	require.Contains(t, readFile(t, path), "| Consumers of 399 partitions | 1 ms | 4 ms | 2–4× |\n\nMeasured with "+run.describe()+".\n")

	later := origin{Kbroker: "kbroker 1.2.4 (commit def)"}
	worse := row{id: mixedID, what: remarkOnSaturation("one node, tailing", series{theirs: []float64{95}}) + ": write, p50", unit: "ms",
		rounds: series{[]float64{8, 8, 8}, []float64{4, 4, 4}}}
	require.NoError(t, updatePage(stored, path, later, rows{worse}.against(apacheKafka)))
	page = readFile(t, resultsPageOf(path))
	require.Contains(t, page, "| One node, base load (saturated: 95% of the cores) | p50 produce latency | 8 ms | 4 ms | 0.5× | def |\n"+
		"| One node, base load | p99 produce latency | 1 ms | 4 ms | 2–4× | abc |\n")
	require.Contains(t, page, run.Kbroker)
	require.Contains(t, page, later.Kbroker)

	require.NoError(t, updatePage(stored, path, later, table))
	require.NotRegexp(t, "abc|saturated:", readFile(t, path)+readFile(t, resultsPageOf(path))+readFile(t, stored))
}

func TestFiguresHaveTheDigitsThatTheRoundsSupport(t *testing.T) {
	for want, rounds := range map[string][]float64{
		"270": {268, 273, 281}, "1700": {1739, 1650, 1800}, "600": {480, 630, 900}, "0.042": {0.0417, 0.0421, 0.043}, "0": {0, 0, 0},
		"3": {2.9, 3.2, 4.1}, "1420": {1421, 1421, 1422}, "7.7–11000": {10600, 10.5, 7.7}, "0–3": {0, 0, 3},
	} {
		require.Equal(t, want, supported(rounds))
	}
}
