package main

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/bench/javatool"
)

func roundOf(rate, cpu float64) speedRound {
	return speedRound{javatool.Summary{Rate: rate, MeanLatency: 1.5, P99Latency: 7}, cpu}
}

func cellRows(name string, ours, theirs, bare speedRound) rows {
	thrice := func(r speedRound) []speedRound { return slices.Repeat([]speedRound{r}, pageRounds) }
	return speedRows(name, map[kind][]speedRound{kbrokers: thrice(ours), apacheKafka: thrice(theirs), prototypes: thrice(bare)}).against(apacheKafka)
}

func TestKafkaIsWarmWhenNeitherRateNorCPUImproves(t *testing.T) {
	first := roundOf(100, 10)
	require.False(t, stoppedImproving([]speedRound{first, first}))
	require.True(t, stoppedImproving([]speedRound{roundOf(50, 20), first, roundOf(102, 9.9), roundOf(90, 11)}))
	require.False(t, stoppedImproving([]speedRound{first, roundOf(102, 10), roundOf(104, 10)}), "small gains add up")
	require.False(t, stoppedImproving([]speedRound{first, roundOf(100, 9), first}), "the client may limit the rate")
}

func TestARoundCountsOnlyWithAllItsRecords(t *testing.T) {
	summary, err := javatool.ParseSummary(producerOutput, 500_000)
	require.NoError(t, err)
	require.Equal(t, javatool.Summary{Rate: 32598.774286, MeanLatency: 927.11, P99Latency: 1568}, summary)
	for _, records := range []int{500_001, 94_529} {
		_, err = javatool.ParseSummary(producerOutput, records)
		require.ErrorContains(t, err, "has not sent all")
	}
}

func TestEitherShareOfCPUMeetsTheTarget(t *testing.T) {
	verdict := func(kafka, bare float64) string {
		return cellRows("cell", roundOf(1, 10), roundOf(1, kafka), roundOf(1, bare))[1].verdict()
	}
	require.Equal(t, "met", verdict(15, 1))
	require.Equal(t, "met", verdict(10, 8))
	require.Equal(t, "MISSED", verdict(14, 7.9))
	require.Empty(t, cellRows("cell"+stillWarming, roundOf(1, 10), roundOf(1, 100), roundOf(1, 1))[1].verdict())
}

func TestCellsOfSeveralRunsAddUpOnThePage(t *testing.T) {
	root := newModule(t)
	path := filepath.Join(root, resultsPage)
	measure := func(name string, rate float64) string {
		table := cellRows(name, roundOf(rate, 3), roundOf(50_000, 6), roundOf(100_000, 2))
		require.NoError(t, updateResults(root, origin{Kbroker: "kbroker 1.2.3 (commit abc)"}, table))
		return readFile(t, path)
	}
	measure("three nodes, 1 KB, TLS"+stillWarming, 80_000)
	page := measure("one node, 100 B, lz4", 95_000)
	require.Contains(t, page, "| One node, 100 B, lz4 | 95000 records/s | 50000 records/s | 9.5 MB/s | 5 MB/s | For kbroker |\n"+
		"| Three nodes, 1 KB, TLS"+stillWarming+" | 80000 records/s | 50000 records/s | 80 MB/s | 50 MB/s | No |\n")
	require.Contains(t, page, "| One node, 100 B, lz4 | 3 CPU-s/GB | 6 CPU-s/GB | 2 CPU-s/GB | 2× | 1.5 ms; 7 ms | 1.5 ms; 7 ms |\n")
	require.Contains(t, page, notMeasured+"one node, 100 B, plain; one node, 100 B, zstd; ")
	for _, c := range speedCells() {
		page = measure(c.name(), 95_000)
	}
	require.NotContains(t, page, notMeasured)
	require.NotContains(t, page, stillWarming)
}

func TestConsumerToolMustReadAllRecords(t *testing.T) {
	const printed = "start.time, end.time, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec\n" +
		"2026-01-02 10:00:00:000, 2026-01-02 10:00:01:000, 0.0954, 0.0954, 1000, 1000.0000\n"
	require.NoError(t, checkConsumed(printed, 1000))
	require.Error(t, checkConsumed(printed, 2000))
}
