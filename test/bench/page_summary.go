package main

import (
	"fmt"
	"slices"
	"strings"
)

// The texts have ~ in place of backticks.
const (
	summaryIntroduction = `# Performance

These tables compare what kbroker and Apache Kafka need for the same work. Both have their default settings unless a row says otherwise, so
**only kbroker [syncs](../operate/syncs.md) each write** before it answers.
Each figure is the median of three rounds, or their range if they differ widely.
"Better by" gives the lowest and the highest factor of the rounds; below 1, Kafka is better.

Measured with %s.
Brokers and clients share that machine, and its speed varies, so compare only within a row.
`
	tablesIntroduction = `
## Compaction

One node compacts a table that has got as many updates as it has keys, two thirds of them for a fifth of the keys. The CDC table has 200,000
JSON rows of 500 bytes, which are updated in batches of 20. The changelog has 1.5 million records of 24 bytes, in uncompressed transactions of
1,500. The time is that of the whole broker, for each gigabyte of keys and values in the log. With zstd, much of it goes into the codec.

| Load | CPU time: kbroker | Kafka | Better by |
|---|---|---|---|
`
	writingIntroduction = `
## Writing

~kafka-producer-perf-test~ sends full batches with ~acks=all~ as fast as it can. The gigabytes are counted before compression.
On separate servers, the throughputs of three nodes would be closer.

| Load | CPU time: kbroker | Kafka | Better by | Throughput: kbroker | Kafka |
|---|---|---|---|---|---|
`
	smallWritesSummary = `
## Small writes

In the base load, 20 producers together send 1,000 records of 1 KB a second to 300 partitions, and one group reads them. In the synced load, ten
producers send 20,000 records of 200 bytes a second. There, kbroker's topic spells out its default, ~flush.messages=1~.

| Load | Measure | kbroker | Kafka | Better by |
|---|---|---|---|---|
`
	readingIntroduction = `
## Reading

~kafka-consumer-perf-test~ reads 2 GB from one node. In the last row, 1,000 consumers wait at the end of their partitions and get single records.

| Load | CPU time: kbroker | Kafka | Better by |
|---|---|---|---|
`
	librdkafkaSummary = `
## librdkafka

The clients of Python, .NET and C++ are built on librdkafka. The producer sends 1,000 records of 1 KB a second to 99 partitions. The three
consumers each follow a whole topic, most of which is idle, and get one record at a time. The figures are for one record on three nodes,
and include its write.

| Load | CPU time: kbroker | Kafka | Better by |
|---|---|---|---|
`
	summaryRemarks = `
[Benchmarks](../../test/bench/README.md) has the method. [Other results](../../` + resultsPage + `) have more loads, such as
[deleting a few keys](../../` + resultsPage + `#compaction) from a compacted topic, which takes far fewer writes than on Kafka.

## Where Kafka wins

- On one node, a Java producer at full speed reaches a higher rate with Kafka, which does not sync. The gap is widest with one
  partition and a slow disk. [A larger ~batch.size~](../operate/syncs.md#if-producers-are-too-slow) narrows it.
- Large records at full speed cost one node about as much CPU time as on Kafka, and uncompressed ones up to a fifth more.
- If syncs take 4 ms, a record reaches its consumer later with kbroker.
- When the disk stalls, a write that is synced waits, and one that Kafka does not sync need not. That is the likely cause
  of kbroker's high p99 latency in two of the three rounds of the base load, since the disk of this machine sometimes stalls for 300 ms.
- Compacting a single [small log](../../` + resultsPage + `#small-logs) writes more bytes than on Kafka.
`
	idleMemory = `
## Idle memory

An empty node has %s of anonymous memory, and an RSS of %s. The difference consists of pages of the binary, which the system can
reclaim. Kafka has %s and %s. [Planning](../deploy/planning.md) shows how memory grows with partitions and connections.
`
)

// summaryPage returns docs/reference/performance.md.
func (all results) summaryPage() string {
	var b strings.Builder
	table := func(introduction string, names []string, line func(result) string) {
		for i, r := range all.find(names...) {
			if i == 0 {
				b.WriteString(introduction)
			}
			b.WriteString(line(r) + "\n")
		}
	}
	fmt.Fprintf(&b, summaryIntroduction, all.origins())
	table(tablesIntroduction, shownTables, result.summaryLine)
	b.WriteString(writingIntroduction)
	for _, c := range summaryCells {
		if found := all.find(c.name()+cpuMeasure, c.name()+rateMeasure); len(found) == 2 {
			rate := found[1]
			fmt.Fprintf(&b, "%s %s | %s |\n", found[0].summaryLine(), c.throughput(rate.Kbroker), c.throughput(rate.Kafka))
		}
	}
	table(durableIntroduction+"\n| Load | Measure | kbroker | Kafka | Better by |\n|---|---|---|---|---|\n", shownDurable(), result.lineWithMeasure)
	table(smallWritesSummary, smallWrites, result.lineWithMeasure)
	table(readingIntroduction, summaryReads, result.summaryLine)
	table(librdkafkaSummary, shownLibrdkafka, result.summaryLine)
	b.WriteString(summaryRemarks)
	memory := all.find(idleAnonymous, idleRSS)
	if len(memory) == 2 {
		fmt.Fprintf(&b, idleMemory, memory[0].ours(), memory[1].ours(), memory[0].theirs(), memory[1].theirs())
	}
	return strings.ReplaceAll(b.String()+ownMachineSection(), "~", "`")
}

func (r result) summaryLine() string {
	load, _ := r.describe()
	return fmt.Sprintf("| %s | %s | %s | %s |", load, r.ours(), r.theirs(), r.betterBy())
}

func (r result) lineWithMeasure() string {
	load, measure := r.describe()
	return fmt.Sprintf("| %s | %s | %s | %s | %s |", load, measure, r.ours(), r.theirs(), r.betterBy())
}

// origins names the software and the machine. The commits are only in the stored results.
func (all results) origins() string {
	var names []string
	for _, run := range all.Runs {
		run.Kbroker, _, _ = strings.Cut(run.Kbroker, " (commit ")
		names = append(names, run.describe())
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ";\n")
}

const ownMachine = `
## On your machine

Run the tool of Kafka 4.4 against each broker, and repeat it until the rate stops rising. Kafka can need minutes for that.
Each run writes up to 5 GB, so delete the topic in between.

~~~sh
kbroker topic create perf --partitions %d
%s
~~~

The tool's own records are random letters, which lz4 cannot compress. So give a compressing producer your own records, one on each line, or these:

~~~sh
go run ./test/bench payloads 1000 > records.json
%s
~~~

~make bench-summary~ starts both brokers itself, measures all rows of this page, and rewrites it.
`

func ownMachineSection() string {
	plain := speedCell{size: 1000, codec: uncompressed}
	compressed := speedCell{size: 1000, codec: "zstd"}
	return fmt.Sprintf(ownMachine, fullSpeedPartitions, plain.commandLine(), compressed.commandLine())
}

func (c speedCell) commandLine() string {
	return "kafka-producer-perf-test.sh " + strings.Join(producerArguments("localhost:9092", "perf", 5_000_000, nil), " ") +
		" \\\n  " + strings.Join(c.arguments("records.json", ""), " ")
}
