package main

import (
	"fmt"
	"strings"
)

// clientLimitShare is the share of the bare program's rate from which the client counts as the limit.
const clientLimitShare = 0.9

const fullSpeedIntroduction = `
## At full speed

Kafka's own ` + "`kafka-producer-perf-test`" + ` sends full batches as fast as it can. Most of a broker's time then goes into system calls and
codecs, which cost about the same in both. The machine's speed varies up to twofold between runs, so compare only within a row.
`

// notMeasured precedes the names of the cells that have no stored result.
const notMeasured = "These loads have not been measured: "

const fullSpeedLegend = `
The **bare program** only receives, decodes, checksums and writes the same records, so it shows how much is left to gain. **The client is the
limit** for a broker that reaches %.0f%% of the rate with that program. At full speed, latency is mostly the wait in the producer's own buffer.
MB and GB are decimal and uncompressed, while the tool prints MiB. [Benchmarks](README.md#at-full-speed) has the method.
`

const codecChangeIntroduction = "\nIf a topic's `compression.type` differs from the producer's, the broker has to compress every batch again:\n\n"

var shownCodecChange = []string{codecChange.name() + cpuMeasure}

func (c speedCell) rowNames() []string {
	return []string{c.name() + rateMeasure, c.name() + cpuMeasure, c.name() + meanMeasure, c.name() + p99Measure}
}

func (all results) fullSpeedSection() string {
	var rates, costs []pageLine
	var missing []string
	for _, c := range speedCells() {
		found := all.find(c.rowNames()...)
		if len(found) < len(c.rowNames()) {
			missing = append(missing, c.name())
			continue
		}
		rate, cpu, mean, p99 := found[0], found[1], found[2], found[3]
		load, _ := rate.describe()
		rates = append(rates, all.line(rate, load, rate.ours(), rate.theirs(), c.throughput(rate.Kbroker), c.throughput(rate.Kafka), limitedByClient(rate)))
		costs = append(costs, all.line(cpu, load, cpu.ours(), cpu.theirs(), cpu.bare(), cpu.betterBy(),
			mean.ours()+"; "+p99.ours(), mean.theirs()+"; "+p99.theirs()))
	}
	text := fullSpeedIntroduction +
		section("\n", "| Load | Rate: kbroker | Kafka | Throughput: kbroker | Kafka | The client is the limit |", rates) +
		section("\n", "| Load | CPU time: kbroker | Kafka | Bare program | Better than Kafka by | Mean; p99 latency: kbroker | Kafka |", costs)
	if len(rates) > 0 {
		text += fmt.Sprintf(fullSpeedLegend, 100*clientLimitShare)
	}
	if len(missing) > 0 {
		text += "\n" + notMeasured + strings.Join(missing, "; ") + ".\n"
	}
	return text + all.comparison(codecChangeIntroduction, shownCodecChange)
}

func (c speedCell) throughput(rates []float64) string {
	var megabytes []float64
	for _, rate := range rates {
		megabytes = append(megabytes, rate*float64(c.size)/1e6)
	}
	return supported(megabytes) + " MB/s"
}

// limitedByClient names the brokers with which the client was about as fast as with the bare program.
func limitedByClient(rate result) string {
	limit := clientLimitShare * median(rate.Bare)
	ours, theirs := median(rate.Kbroker) >= limit, median(rate.Kafka) >= limit
	switch {
	case ours && theirs:
		return "For both"
	case ours:
		return "For kbroker"
	case theirs:
		return "For Kafka"
	}
	return "No"
}
