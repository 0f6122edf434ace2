package main

import (
	"fmt"
	"slices"
	"strings"
)

// summaryCells are the loads of the table for writing. The list is fixed, and begins with the load in which kbroker does worst.
var summaryCells = []speedCell{
	{nodes: 1, size: 100, codec: "lz4"},
	{nodes: 1, size: 1000, codec: "lz4"},
	{nodes: 1, size: 1000, codec: uncompressed},
	{nodes: clusterNodes, size: 1000, codec: "lz4"},
}

// The texts have ~ in place of backticks.
const (
	writingIntroduction = `# Performance

These tables compare the CPU time that kbroker and Apache Kafka need for the same work. Each figure is the median of three rounds.
"Better by" gives the lowest and the highest factor of the rounds; below 1, Kafka is better.

## Writing

~kafka-producer-perf-test~ sends full batches with ~acks=all~ as fast as it can. The gigabytes are counted before compression.

| Load | CPU time: kbroker | Kafka | Better by | Throughput: kbroker | Kafka |
|---|---|---|---|---|---|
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
	summaryRemarks = `Brokers and clients share that machine, and its speed varies, so compare only within a row. On separate servers, the throughputs of
three nodes would be closer.

The lead is larger for [many small writes](` + resultsPage + `#many-small-writes), and for
[deleting a few keys](` + resultsPage + `#compaction) from a compacted topic.
[Benchmarks](../../test/bench/README.md) has the method, and links to all results.

## Where Kafka wins

- On one node, with small compressed records or large uncompressed ones, the lead in CPU time can vanish, and Kafka can reach the higher rate.
- Compacting a single [small log](` + resultsPage + `#small-logs) writes more bytes than on Kafka.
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
	var used []result
	b.WriteString(writingIntroduction)
	for _, c := range summaryCells {
		if found := all.find(c.name()+cpuMeasure, c.name()+rateMeasure); len(found) == 2 {
			rate := found[1]
			fmt.Fprintf(&b, "%s %s | %s |\n", found[0].summaryLine(), c.throughput(rate.Kbroker), c.throughput(rate.Kafka))
			used = append(used, found...)
		}
	}
	b.WriteString(readingIntroduction)
	for _, r := range all.find(shownReads()...) {
		b.WriteString(r.summaryLine() + "\n")
		used = append(used, r)
	}
	for i, r := range all.find(shownLibrdkafka...) {
		if i == 0 {
			b.WriteString(librdkafkaSummary)
		}
		b.WriteString(r.summaryLine() + "\n")
		used = append(used, r)
	}
	memory := all.find(idleAnonymous, idleRSS)
	fmt.Fprintf(&b, "\nMeasured with %s.\n%s", all.origins(append(used, memory...)), summaryRemarks)
	if len(memory) == 2 {
		fmt.Fprintf(&b, idleMemory, memory[0].ours(), memory[1].ours(), memory[0].theirs(), memory[1].theirs())
	}
	return strings.ReplaceAll(b.String()+ownMachineSection(), "~", "`")
}

func (r result) summaryLine() string {
	load, _ := r.describe()
	return fmt.Sprintf("| %s | %s | %s | %s |", load, r.ours(), r.theirs(), r.betterBy())
}

// origins names the software and the machine of some rows, each combination once.
func (all results) origins(of []result) string {
	var names []string
	for _, r := range of {
		names = append(names, all.Runs[r.Run].describe())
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

~make bench-kafka RUN='full speed|read side|^librdkafka'~ starts both brokers itself, and also measures their CPU time.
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
