package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The summary is what the README and the performance page show. Its rows come from one run, so they are stored by themselves, and a
// new run replaces them all.

var onlySummary = flag.Bool("summary", false, "measure just the rows of the README and the performance page; needs -beside kafka")

// The paths are relative to the module.
const (
	summaryFile     = "test/bench/summary.json"
	performancePage = "docs/reference/performance.md"
	readmePage      = "README.md"
)

// summaryCases begin with those of the README, which an interrupted run is then most likely to have.
func summaryCases() []benchCase {
	return []benchCase{
		{tablesCase, compactionOfTables}, fullSpeedCases[0], mixedCases[0], syncedCases[0], {startCase, startEmpty},
		durableCases[0], durableCases[1], fullSpeedCases[1], readCases[0], {librdkafkaID, librdkafkaOnThreeNodes},
	}
}

// summaryCells are the loads of the table for writing. The list is fixed, and begins with the load in which kbroker does worst.
var summaryCells = []speedCell{
	{nodes: 1, size: 100, codec: "lz4"},
	{nodes: 1, size: 1000, codec: "lz4"},
	{nodes: 1, size: 1000, codec: uncompressed},
	{nodes: clusterNodes, size: 1000, codec: "lz4"},
}

const (
	baseLoadCPU  = "one node, tailing: CPU for each record"
	baseLoadTail = "one node, tailing: write, p99"
)

var (
	summaryReads  = []string{"1 KB" + cpuMeasure, "1 KB, TLS" + cpuMeasure, "1 KB, cold cache" + cpuMeasure, "tailing consumers" + cpuMeasure}
	syncedLatency = ackMedian.rowName(shownSyncedCell, true)
	smallWrites   = []string{baseLoadCPU, baseLoadTail, syncedLatency}
)

func summaryNames() []string {
	names := slices.Concat(shownTables, shownDurable(), smallWrites, summaryReads, shownLibrdkafka, []string{idleAnonymous, idleRSS})
	for _, c := range summaryCells {
		names = append(names, c.name()+cpuMeasure, c.name()+rateMeasure)
	}
	return names
}

// missingFromSummary returns an error that names the rows of the summary that a run lacks.
func missingFromSummary(table rows) error {
	missing := slices.DeleteFunc(summaryNames(), func(name string) bool {
		return slices.ContainsFunc(table, func(r row) bool { return result{What: r.what}.name() == name })
	})
	if len(missing) > 0 {
		return fmt.Errorf("the summary lacks these rows: %s", strings.Join(missing, "; "))
	}
	return nil
}

// replaceSummary stores a run in the module at root, and writes the pages from it alone.
func replaceSummary(root string, from origin, table rows) error {
	measured := results{Rows: table.results()}.find(summaryNames()...)
	if len(measured) == 0 {
		return errNoRows
	}
	summary := results{}.with(from, measured)
	return errors.Join(summary.store(filepath.Join(root, summaryFile)), summary.writeSummaryPages(root))
}

func (all results) writeSummaryPages(root string) error {
	readme, err := os.ReadFile(filepath.Join(root, readmePage))
	if err != nil {
		return err
	}
	if !readmeTable.Match(readme) {
		return fmt.Errorf("%s has no table that begins with %q", readmePage, readmeHead)
	}
	readme = readmeTable.ReplaceAllLiteral(readme, []byte(all.readmeTable()))
	return errors.Join(os.WriteFile(filepath.Join(root, readmePage), readme, 0o644),
		os.WriteFile(filepath.Join(root, performancePage), []byte(all.summaryPage()), 0o644))
}
