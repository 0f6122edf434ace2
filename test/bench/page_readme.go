package main

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
)

const readmeHead = "| Measured on one node |"

var readmeTable = regexp.MustCompile(regexp.QuoteMeta(readmeHead) + `.*\n(\|.*\n)*`)

// readmeRow is a line of the README's table, and the name of its row in the summary.
type readmeRow struct{ title, name string }

// readmeRows is fixed, so that a run cannot choose its best figures. It ends with the load that pays most for syncs, in which Kafka wins.
var readmeRows = []readmeRow{
	{"CPU time to compact a CDC table with zstd", shownTables[0]},
	{"CPU time to compact a changelog", shownTables[2]},
	{"CPU time per record, at 1,000 records per second", baseLoadCPU},
	{"Produce latency (p99), at 1,000 records per second", baseLoadTail},
	{"CPU time at full speed, with 100 B records and lz4", summaryCells[0].name() + cpuMeasure},
	{"Rate of one Java producer with those records", summaryCells[0].name() + rateMeasure},
	{"Its rate to one partition with uncompressed 1 KB records, if a sync takes 4 ms",
		shownDurableSetups[1].name() + ", " + durableLoads[0].name + rateMeasure},
}

func (all results) readmeTable() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s kbroker | %s |\n|---|--:|--:|\n", readmeHead, all.Runs[0].Kafka)
	for _, line := range readmeRows {
		for _, r := range all.find(line.name) {
			fmt.Fprintf(&b, "| %s | %s %s | %s %[3]s |\n", line.title, spoken(r.Kbroker), r.Unit, spoken(r.Kafka))
		}
	}
	return b.String()
}

// spoken returns the median with two digits, written so that nobody has to count its zeros.
func spoken(rounds []float64) string {
	const million = 1e6
	rounded, _ := strconv.ParseFloat(withDigits(median(rounds), 2), 64) // it is a number
	if rounded >= million {
		return withDigits(rounded/million, 2) + " million"
	}
	return humanize.Commaf(rounded)
}
