package main

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"strings"
)

//go:generate go test . -run PerformancePage -rewrite

var onlyShown = flag.Bool("shown", false, "leave out the cells that are in no table of results.md")

// shown lists the rows of the mixed load on the page. The lists are fixed, so that a run cannot choose its best figures.
var shown = []string{
	baseLoadCPU,
	"one node, tailing: write, p50",
	baseLoadTail,
	"one node, tailing: write to read, p99",
	"one node, tailing and a backfill at full speed: backfill",
	"one node, tailing and a backfill at full speed: write, p99",
	"one node, everything: CPU for each record",
	"one node, everything: write, p99",
	"one node, everything, TLS: CPU for each record",
	"three nodes, tailing: CPU for each record",
}

var (
	shownSyncedCell = syncedCell("one node", fewPartitions)
	shownSynced     = []syncedMeasure{ackMedian, ackTail, brokerCPU, writtenAll, flushesAll}
)

var shownCompaction = []string{
	"clean 550 MB of 110 B records, plain",
	"clean 550 MB of 110 B records, zstd",
	"one deleted key in a log of 1000 MB: read",
	"one deleted key in a log of 1000 MB: written",
	"a trickle of recent keys in a log of 208 MB: written",
	"a trickle of random keys in a log of 208 MB: read",
	"a trickle of random keys in a log of 208 MB: written",
}

var shownFixedCosts = []string{
	newReplicaCell + ": flushes",
	manyLogsCell + ": flushes", manyLogsCell + ": written", oneLogCell + ": flushes", oneLogCell + ": written",
}

func shownReads() (names []string) {
	for _, c := range readCells {
		names = append(names, c.name+cpuMeasure)
	}
	return names
}

func allShown() []string {
	names := slices.Concat(shown, shownDurable(), shownReads(), shownLibrdkafka, shownCodecChange, shownTables, shownCompaction, shownFixedCosts)
	for _, c := range speedCells() {
		names = append(names, c.rowNames()...)
	}
	for _, m := range shownSynced {
		names = append(names, m.rowName(shownSyncedCell, false), m.rowName(shownSyncedCell, true))
	}
	return names
}

// leftOut reports whether -shown or -summary excludes a cell.
func leftOut(cell string) bool {
	ofCell := func(name string) bool { return strings.HasPrefix(name, cell+": ") }
	return (*onlyShown && !slices.ContainsFunc(allShown(), ofCell)) || (*onlySummary && !slices.ContainsFunc(summaryNames(), ofCell))
}

// readable turns the name of a row into the words of the page.
var readable = strings.NewReplacer(
	"one node", "One node", "three nodes", "Three nodes", "tailing consumers", "Tailing consumers",
	"tailing and", "base load and", "tailing", "base load",
	"everything", "full mix", "CPU for each record", "CPU time per record", ": backfill", ": backfill throughput",
	"write, p50", "p50 produce latency", "write to read, p50", "p50 end-to-end latency",
	"write, p99", "p99 produce latency", "write to read, p99", "p99 end-to-end latency",
	"clean 550", "First pass over 550", "records, plain", "records, uncompressed: CPU time", "records, zstd", "records, zstd: CPU time",
	"one deleted", "One deleted", "a trickle", "A trickle", "a new replica", "A new replica", "rolling and", "Rolling and",
)

// describe returns the workload of a row and what was measured.
func (r result) describe() (workload, measure string) {
	name := readable.Replace(r.What)
	if r.Case == sweepID {
		name = "One node, base load with " + name
	}
	at := strings.LastIndex(name, ": ")
	return name[:at], name[at+2:]
}

const method = `
## Method

- The **base load** is 20 idempotent producers that together send 1,000 records per second to 300 partitions (1 KB, lz4,
  linger.ms=5, acks=all), and one consumer group that keeps up with them.
- A **backfill** is a consumer that repeatedly reads 1 GB from the page cache.
- The **full mix** has seven consumer groups, a transactional producer, a backfill at 50 MB/s, and 1 MB/s of writes to a
  compacted topic.
- Three nodes use a replication factor of 3. CPU time is that of all brokers, divided by the 20 producers' records.

The two brokers take turns with the same configuration. A round of these loads takes seven seconds, after Kafka has warmed up
for a minute with the JVM flags of its start script. The clients are franz-go.

A figure is the median of the rounds. It has one to three significant digits, depending on how well the rounds agree.
Rounds that differ more than twofold are shown as a range.
"Better by" gives the lowest and the highest factor of the rounds; below 1, Kafka is better.

**All brokers and clients share one machine.** Three nodes under the base load saturate its cores, so only their CPU time is shown.
Three nodes at full speed do so too: their rates and latencies follow from the CPU time, and would be closer on separate servers.
In the table of synced writes, Kafka and its clients come close to that too, so expect lower latencies from it on a server.
Absolute figures vary between runs, so compare only within a row.

[All rows](results.json) are stored with the [benchmarks](README.md), each with its commit.
[Tests at scale](../scale/README.md#figures) has recovery and memory.
`

const syncedIntroduction = `
## Synced writes

Ten producers send 20,000 keyed records of 200 bytes per second for ten seconds (linger.ms=5, acks=all). **Only the synced
column survives a power failure.** That is kbroker's default, and the other column has opted out. Bytes and flushes are those of all nodes' devices.
%s

`

const pageIntroduction = `# Benchmark results

[Performance](../../docs/reference/performance.md) has the main loads from a run of its own, and [Benchmarks](README.md) says how to run each case.
`

const durableIntroduction = `
## The price of syncs

One node takes records of 1 KB from one producer at full speed, or 1,000 a second from 20 producers. Clients and brokers have their defaults,
so **only kbroker syncs**. In the rows that say so, Kafka's topic has flush.messages=1. The slow disk adds 4 ms to each flush.
`

const readsIntroduction = `
## The read side

[These loads](README.md#the-read-side) run on one node. Without TLS, most of the time for a backlog goes into sendfile.

`

const librdkafkaIntroduction = `
## librdkafka

[These loads](README.md#librdkafka) run on three nodes.

`

const smallWritesIntroduction = `
## Many small writes

In [these loads](#method) most batches have one record, so they show the cost of a request. They do not show how much a core can write.

`

const compactionIntroduction = `
## Compaction

The deleted key and the trickles change a log that was compacted before. The key's log has segments of 4 MB. A trickle is 640
records in 150 seconds, with a max.compaction.lag.ms of 20 seconds. The bytes are those of the broker's read and write calls.

**The lead of an uncompressed pass does not hold for compressed topics,** where most of a pass goes into the codec. Neither broker joins the
batches that compaction has thinned out. They compress worse, so on both a table with steady updates [grows](README.md#sizes-of-tables).

`

const fixedCostsIntroduction = `
## Small logs

These are the flushes and bytes that reach the device, as for synced writes. They are given for one log.

`

// page returns the page with all tables.
func (all results) page() string {
	var b strings.Builder
	b.WriteString(pageIntroduction + all.comparison(durableIntroduction+"\n", shownDurable()))
	b.WriteString(all.fullSpeedSection() + all.comparison(readsIntroduction, shownReads()))
	b.WriteString(all.comparison(librdkafkaIntroduction, shownLibrdkafka))
	b.WriteString(all.comparison(smallWritesIntroduction, shown))
	shownRuns := map[int]bool{}
	for _, r := range all.find(allShown()...) {
		shownRuns[r.Run] = true
	}
	closest := slices.DeleteFunc(slices.Clone(all.Rows), func(r result) bool { return !shownRuns[r.Run] || (r.Case != mixedID && r.Case != sweepID) })
	slices.SortStableFunc(closest, func(a, b result) int { return cmp.Compare(median(a.leads()), median(b.leads())) })
	b.WriteString("\nThe table is a fixed selection. Of everything that was measured under these loads, the lead is smallest here:\n\n")
	for _, r := range closest[:min(4, len(closest))] {
		workload, measure := r.describe()
		fmt.Fprintf(&b, "- %s: %s is %s, compared with %s for Kafka.\n", workload, measure, r.ours(), r.theirs())
	}
	b.WriteString(all.syncedSection() + all.comparison(compactionIntroduction, slices.Concat(shownTables, shownCompaction)))
	b.WriteString(all.comparison(fixedCostsIntroduction, shownFixedCosts))
	b.WriteString(method + "\nEach row compares both brokers in one run. `make bench-kafka` measures them again and rewrites this page. The rows come from:\n\n")
	for i, o := range all.Runs {
		if shownRuns[i] {
			fmt.Fprintf(&b, "- %s:\n  `%s`\n", o.describe(), o.Command)
		}
	}
	return b.String()
}

func (r result) ours() string   { return strings.TrimSpace(supported(r.Kbroker) + " " + r.Unit) }
func (r result) theirs() string { return strings.TrimSpace(supported(r.Kafka) + " " + r.Unit) }
func (r result) bare() string   { return supported(r.Bare) + " " + r.Unit }

func (r result) betterBy() string {
	factors := slices.Compact([]string{withDigits(slices.Min(r.leads()), 2), withDigits(slices.Max(r.leads()), 2)})
	return strings.Join(factors, "–") + "×"
}

// pageLine is a row of a table, with the commit that was measured.
type pageLine struct{ text, commit string }

func (all results) line(from result, cells ...string) pageLine {
	return pageLine{"| " + strings.Join(cells, " | ") + " |", all.Runs[from.Run].commit()}
}

// section returns a table after its introduction, or nothing without lines. Commits get a column only if they differ.
func section(introduction, head string, lines []pageLine) string {
	if len(lines) == 0 {
		return ""
	}
	differ := slices.ContainsFunc(lines, func(l pageLine) bool { return l.commit != lines[0].commit })
	rule := "|" + strings.Repeat("---|", strings.Count(head, "|")-1)
	var b strings.Builder
	for _, l := range append([]pageLine{{head, "Commit"}, {rule, "---"}}, lines...) {
		b.WriteString(l.text)
		if differ {
			fmt.Fprintf(&b, " %s |", l.commit)
		}
		b.WriteString("\n")
	}
	if !differ {
		fmt.Fprintf(&b, "\nMeasured at commit %s.\n", lines[0].commit)
	}
	return introduction + b.String()
}

func (all results) comparison(introduction string, names []string) string {
	var lines []pageLine
	for _, r := range all.find(names...) {
		workload, measure := r.describe()
		if len(r.Bare) > 0 {
			measure += "; a bare program takes " + r.bare()
		}
		lines = append(lines, all.line(r, workload, measure, r.ours(), r.theirs(), r.betterBy()))
	}
	return section(introduction, "| Workload | Measure | kbroker | Kafka | Better by |", lines)
}

func (all results) syncedSection() string {
	var lines []pageLine
	onLoopDevices := 0
	for _, m := range shownSynced {
		both := all.find(m.rowName(shownSyncedCell, false), m.rowName(shownSyncedCell, true))
		if len(both) < 2 {
			continue
		}
		from := all.Runs[both[1].Run]
		lines = append(lines, all.line(both[1], readable.Replace(shownSyncedCell), m.title, both[0].ours(), both[1].ours(), both[1].theirs()))
		if from.LoopDevices {
			onLoopDevices++
		}
	}
	disks := "In some runs each node had ext4 on a loop device, and in others all shared the machine's disk."
	switch onLoopDevices {
	case 0:
		disks = "All nodes share the machine's disk."
	case len(lines):
		disks = "Each node has ext4 on a loop device."
	}
	return section(fmt.Sprintf(syncedIntroduction, disks), "| Cluster | Measure | kbroker, unsynced | kbroker, synced | Kafka, unsynced |", lines)
}
