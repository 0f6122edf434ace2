package main

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const readmeHead = "| Measured on one node |"

var readmeTable = regexp.MustCompile(regexp.QuoteMeta(readmeHead) + `.*\n(\|.*\n)*`)

// readmeRow is a line of the README's table. Several rows of the summary can share one.
type readmeRow struct {
	title string
	names []string
}

var readmeRows = []readmeRow{
	{"CPU time to compact a CDC table, with zstd; with lz4", shownTables[:2]},
	{"CPU time to compact a changelog", shownTables[2:]},
	{"CPU time per record, at 1,000 records per second", []string{baseLoadCPU}},
	{"Produce latency (p99), at 1,000 records per second", []string{baseLoadTail}},
}

// weakRows are those in which Kafka can be ahead. The table ends with the one in which kbroker has done worst.
var weakRows = []readmeRow{
	{"Produce latency (p50) at 20,000 records per second, when only kbroker syncs every write", []string{syncedLatency}},
	{"Rate of one producer at full speed, with 100 B records and lz4", []string{summaryCells[0].name() + rateMeasure}},
	{"Rate of one producer at full speed, with uncompressed 1 KB records", []string{summaryCells[2].name() + rateMeasure}},
}

func (all results) readmeTable() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s kbroker | %s |\n|---|--:|--:|\n", readmeHead, all.Runs[0].Kafka)
	b.WriteString(all.fullSpeedRange())
	for _, r := range readmeRows {
		b.WriteString(all.readmeLine(r))
	}
	weak := slices.DeleteFunc(slices.Clone(weakRows), func(r readmeRow) bool { return len(all.find(r.names...)) == 0 })
	if len(weak) > 0 {
		lead := func(r readmeRow) float64 { return median(all.find(r.names...)[0].leads()) }
		b.WriteString(all.readmeLine(slices.MinFunc(weak, func(a, b readmeRow) int { return cmp.Compare(lead(a), lead(b)) })))
	}
	return b.String()
}

// readmeLine is empty unless all rows of the line have been measured.
func (all results) readmeLine(r readmeRow) string {
	found := all.find(r.names...)
	if len(found) < len(r.names) {
		return ""
	}
	var ours, theirs []string
	for _, f := range found {
		ours = append(ours, supported(f.Kbroker))
		theirs = append(theirs, supported(f.Kafka))
	}
	return fmt.Sprintf("| %s | %s %s | %s %[3]s |\n", r.title, strings.Join(ours, "; "), found[0].Unit, strings.Join(theirs, "; "))
}

// fullSpeedRange is the line with the lowest and the highest CPU time of the loads on one node.
func (all results) fullSpeedRange() string {
	var ours, theirs []float64
	for _, c := range summaryCells {
		if found := all.find(c.name() + cpuMeasure); c.nodes == 1 && len(found) > 0 {
			ours = append(ours, median(found[0].Kbroker))
			theirs = append(theirs, median(found[0].Kafka))
		}
	}
	if len(ours) == 0 {
		return ""
	}
	span := func(v []float64) string {
		return withDigits(slices.Min(v), 2) + "–" + withDigits(slices.Max(v), 2) + " CPU-s/GB"
	}
	return fmt.Sprintf("| CPU time at full speed, with records of 100 B to 1 KB | %s | %s |\n", span(ours), span(theirs))
}
