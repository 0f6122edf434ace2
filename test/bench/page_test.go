package main

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var rewrite = flag.Bool("rewrite", false, "write the pages from the stored results instead of comparing them")

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

// newModule returns a folder with the places that a run writes to.
func newModule(t *testing.T) (root string) {
	root = t.TempDir()
	for _, page := range []string{resultsPage, performancePage} {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(root, page)), 0o755))
	}
	require.NoError(t, os.WriteFile(filepath.Join(root, readmePage), []byte("Before.\n\n"+readmeHead+" a |\n| old | b |\n\nAfter.\n"), 0o644))
	return root
}

func TestPerformancePagesShowTheStoredRuns(t *testing.T) {
	const root, advice = "../..", "run go generate ./test/bench"
	all, err := readResults(filepath.Join(root, resultsFile))
	require.NoError(t, err)
	summary, err := readResults(filepath.Join(root, summaryFile))
	require.NoError(t, err)
	if *rewrite {
		require.NoError(t, all.writeResultsPage(root))
		require.NoError(t, summary.writeSummaryPages(root))
	}
	require.Equal(t, all.page(), readFile(t, filepath.Join(root, resultsPage)), advice)
	require.Equal(t, summary.summaryPage(), readFile(t, filepath.Join(root, performancePage)), advice)
	require.Equal(t, summary.readmeTable(), readmeTable.FindString(readFile(t, filepath.Join(root, readmePage))), advice)
}

func TestTheSummaryComesFromOneRun(t *testing.T) {
	var table rows
	for _, name := range summaryNames() {
		table = append(table, row{id: mixedID, what: name, unit: "ms", rounds: series{[]float64{2, 2, 2}, []float64{4, 4, 4}}})
		if name == baseLoadTail {
			table[len(table)-1].rounds.ours = []float64{1, 5, 12}
		}
	}
	table.against(apacheKafka)
	require.NoError(t, missingFromSummary(table))
	root := newModule(t)
	require.NoError(t, replaceSummary(root, origin{Kbroker: "kbroker 1.2.3 (commit abc)", Kafka: "Kafka 5", Machine: "a laptop"}, table))
	require.Equal(t, `Before.

| Measured on one node | kbroker | Kafka 5 |
|---|--:|--:|
| CPU time to compact a CDC table with zstd | 2 ms | 4 ms |
| CPU time to compact a changelog | 2 ms | 4 ms |
| CPU time per record, at 1,000 records per second | 2 ms | 4 ms |
| Produce latency (p99), at 1,000 records per second | 5 ms | 4 ms |
| CPU time at full speed, with 100 B records and lz4 | 2 ms | 4 ms |
| Rate of one Java producer with those records | 2 ms | 4 ms |
| Its rate to one partition with uncompressed 1 KB records, if a sync takes 4 ms | 2 ms | 4 ms |

After.
`, readFile(t, filepath.Join(root, readmePage)))
	page := readFile(t, filepath.Join(root, performancePage))
	require.Contains(t, page, "Measured with kbroker 1.2.3 and Kafka 5, on a laptop.\n")
	require.Contains(t, page, "| CDC table, zstd | 2 ms | 4 ms | 2× |\n")
	require.Contains(t, page, "| Tailing consumers | 2 ms | 4 ms | 2× |\n\n## librdkafka\n")

	require.ErrorContains(t, missingFromSummary(table[:1]), "Changelog")
	require.NoError(t, replaceSummary(root, origin{Kbroker: "kbroker 1.2.4 (commit def)"}, table[:1]))
	page = readFile(t, filepath.Join(root, performancePage)) + readFile(t, filepath.Join(root, summaryFile))
	require.NotRegexp(t, `1\.2\.3|Changelog`, page, "a later run keeps no row of an earlier one")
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
	root := newModule(t)
	stored, path := filepath.Join(root, resultsFile), filepath.Join(root, resultsPage)
	tooFew := table[0]
	tooFew.rounds = series{[]float64{1, 1}, []float64{4, 4}}
	require.ErrorContains(t, updateResults(root, run, rows{tooFew}), "no row has 3 rounds")
	require.NoFileExists(t, path)

	require.NoError(t, updateResults(root, run, table))
	page := readFile(t, path)
	require.Contains(t, page, "| One node, base load | p99 produce latency | 1 ms | 4 ms | 2–4× |\n")
	require.Contains(t, page, "|\n\nMeasured at commit abc.\n")
	require.Contains(t, page, "| One node, 300 partitions | p50 produce latency | 1 ms | 1 ms | 4 ms |\n")
	require.Contains(t, page, "| First pass over 550 MB of 110 B records, uncompressed | CPU time | 1 ms |")
	require.Contains(t, page, "records, zstd | CPU time; a bare program takes 0.5 ms | 1 ms |")
	require.Contains(t, page, "smallest here:\n\n- One node, base load with gzip: CPU time per record is 5 µs, compared with 4 µs for Kafka.\n")
	require.Contains(t, page, run.Kbroker)
	require.Contains(t, page, machine())
	require.Contains(t, readFile(t, stored), "gzip")

	later := origin{Kbroker: "kbroker 1.2.4 (commit def)"}
	worse := row{id: mixedID, what: remarkOnSaturation("one node, tailing", series{theirs: []float64{95}}) + ": write, p50", unit: "ms",
		rounds: series{[]float64{8, 8, 8}, []float64{4, 4, 4}}}
	require.NoError(t, updateResults(root, later, rows{worse}.against(apacheKafka)))
	page = readFile(t, path)
	require.Contains(t, page, "| One node, base load (saturated: 95% of the cores) | p50 produce latency | 8 ms | 4 ms | 0.5× | def |\n"+
		"| One node, base load | p99 produce latency | 1 ms | 4 ms | 2–4× | abc |\n")
	require.Contains(t, page, run.Kbroker)
	require.Contains(t, page, later.Kbroker)

	require.NoError(t, updateResults(root, later, table))
	require.NotRegexp(t, "abc|saturated:", readFile(t, path)+readFile(t, stored))
}

func TestFiguresOfTheReadmeAreEasyToRead(t *testing.T) {
	for want, v := range map[string]float64{"0.75": 0.748, "18": 18.2, "1,200": 1234, "640,000": 641_000, "1 million": 998_000, "2.2 million": 2_210_000} {
		require.Equal(t, want, spoken([]float64{v, v, v}))
	}
	require.Equal(t, "250", spoken([]float64{254, 274, 34}), "one digit would be above every round")
}

func TestFiguresHaveTheDigitsThatTheRoundsSupport(t *testing.T) {
	for want, rounds := range map[string][]float64{
		"270": {268, 273, 281}, "1700": {1739, 1650, 1800}, "600": {480, 630, 900}, "0.042": {0.0417, 0.0421, 0.043}, "0": {0, 0, 0},
		"3": {2.9, 3.2, 4.1}, "1420": {1421, 1421, 1422}, "7.7–11000": {10600, 10.5, 7.7}, "0–3": {0, 0, 3},
	} {
		require.Equal(t, want, supported(rounds))
	}
}
