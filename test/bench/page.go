package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

//go:generate go test . -run PerformancePage -rewrite

// resultsFile holds all rows of the run that the performance page shows. The path is relative to the module.
const resultsFile = "test/bench/results.json"

// results is one run of the mixed load against kbroker and Apache Kafka.
type results struct {
	Command string   `json:"command"`
	Machine string   `json:"machine"`
	Kafka   string   `json:"kafka"`
	Rows    []result `json:"rows"`
}

type result struct {
	What    string  `json:"what"`
	Unit    string  `json:"unit"`
	Kbroker float64 `json:"kbroker"`
	Kafka   float64 `json:"kafka"`
}

// lead is the factor by which kbroker is better. Below 1, Kafka is better.
func (r result) lead() float64 {
	if r.Unit == "MB/s" {
		return r.Kbroker / r.Kafka
	}
	return r.Kafka / r.Kbroker
}

// shown lists the rows of the page. It is fixed, so that a run cannot choose its best figures.
var shown = []string{
	"one node, tailing: CPU for each record",
	"one node, tailing: write, p99",
	"one node, tailing: write to read, p99",
	"50 groups: CPU for each record",
	"records of 50 KB: CPU for each record",
	"10,000 partitions: CPU for each record",
	"one node, tailing and a backfill at full speed: backfill",
	"one node, tailing and a backfill at full speed: write, p99",
	"one node, everything: CPU for each record",
	"one node, everything: write, p99",
	"one node, everything, TLS: CPU for each record",
	"three nodes, tailing: CPU for each record",
	"three nodes, tailing: write, p99",
	"three nodes, tailing and a backfill at full speed: backfill",
	"three nodes, everything, TLS: CPU for each record",
}

// unequalWork matches the remark that measureCell adds when a backfill did not reach its rate.
var unequalWork = regexp.MustCompile(` \(unequal work: .*\)`)

// readable turns the name of a row into the words of the page.
var readable = strings.NewReplacer(
	"one node", "One node", "three nodes", "Three nodes", "tailing and", "base load and", "tailing", "base load",
	"everything", "full mix", "CPU for each record", "CPU time per record", ": backfill", ": backfill throughput",
	"write, p99", "p99 produce latency", "write to read, p99", "p99 end-to-end latency",
)

// describe returns the workload of a row and what was measured.
func (r result) describe() (workload, measure string) {
	name := readable.Replace(r.What)
	if !strings.HasPrefix(name, "One node") && !strings.HasPrefix(name, "Three nodes") {
		name = "One node, base load with " + name // a row of the sweep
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

The two brokers take turns with the same configuration. Each case runs once for seven seconds, after Kafka has warmed up
for a minute with the JVM flags of its start script. The clients are franz-go.

**All brokers and clients share one machine.** When three nodes saturate its cores, requests queue up, so the gaps in
latency and throughput on three nodes are probably much larger than on separate machines. Absolute figures vary
between runs, so compare only within a row.

[All rows of this run](../../` + resultsFile + `) are stored with the [benchmarks](../internals/benchmarks.md).
`

// page returns docs/reference/performance.md. It fails if the run lacks one of its rows.
func (run results) page() (string, error) {
	var b strings.Builder
	fmt.Fprintf(&b, "# Performance\n\nThis is one run of kbroker compared with %s, on %s.\n", run.Kafka, run.Machine)
	fmt.Fprintf(&b, "`make bench-kafka` repeats it and rewrites this page. The exact command was\n`%s`.\n\n", run.Command)
	b.WriteString("| Workload | Measure | kbroker | Kafka | Better by |\n|---|---|--:|--:|--:|\n")
	for _, name := range shown {
		i := slices.IndexFunc(run.Rows, func(r result) bool { return unequalWork.ReplaceAllString(r.What, "") == name })
		if i < 0 {
			return "", fmt.Errorf("the page needs a whole run of the mixed load, and this one lacks %q", name)
		}
		r := run.Rows[i]
		workload, measure := r.describe()
		fmt.Fprintf(&b, "| %s | %s | %s %s | %s %[4]s | %.1[6]f× |\n", workload, measure, figure(r.Kbroker), r.Unit, figure(r.Kafka), r.lead())
	}
	fmt.Fprintf(&b, "\n## Where the lead is small\n\nOf all %d rows of the run, these are the closest:\n\n", len(run.Rows))
	closest := slices.SortedStableFunc(slices.Values(run.Rows), func(a, b result) int { return cmp.Compare(a.lead(), b.lead()) })
	for _, r := range closest[:4] {
		workload, measure := r.describe()
		fmt.Fprintf(&b, "- %s: %s is %s %s, compared with %s %[4]s for Kafka.\n", workload, measure, figure(r.Kbroker), r.Unit, figure(r.Kafka))
	}
	b.WriteString("\nDo not expect more throughput from a client that is itself the bottleneck.\n" + method)
	return b.String(), nil
}

// results keeps the rows that compare both brokers. The worst row of the sweep only repeats another one.
func (rs rows) results(command string) results {
	run := results{Command: command, Machine: machine(), Kafka: string(apacheKafka)}
	for _, r := range rs {
		if (r.id == mixedID || r.id == sweepID) && r.yardstick != 0 && !strings.HasPrefix(r.what, "the worst of") {
			run.Rows = append(run.Rows, result{r.what, r.unit, r.kbroker, r.yardstick})
		}
	}
	return run
}

// write stores the results and the page that is made from them. It changes neither if the run is incomplete.
func (run results) write(resultsPath, pagePath string) error {
	page, err := run.page()
	if err != nil {
		return err
	}
	text, err := json.MarshalIndent(run, "", "\t")
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(resultsPath, append(text, '\n'), 0o644), os.WriteFile(pagePath, []byte(page), 0o644))
}
