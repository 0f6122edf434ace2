package main

import (
	"fmt"
	"os"
	"strings"
)

// section is a part of docs/reference/performance.md that a run writes. It ends with a table.
type section struct{ heading, introduction string }

var (
	mixedSection = section{"## Mixed load\n", `Twenty writers send 1,000 records a second in all to 300 partitions (1 KB, lz4, linger.ms=5, acks=all, idempotent), and one
group tails them. A backfill reads a backlog of 1 GB from the page cache again and again. "Everything" has two tailing groups,
four more with fetch.min.bytes=1048576, one with read_committed beside a transactional writer, a backfill of 50 MB/s, and 1 MB/s
to a compacted topic. Three nodes keep three replicas. The CPU time is that of all brokers, divided by the records of the twenty
writers. Latency counts from the moment when a record was due. The clients are franz-go, on the same machine.
`}
	sweepSection = section{"## One setting at a time\n", `Each row is the tailing load on one node with one change. A backfill here reads 50 MB/s with read_committed.
`}
	prototypeSection = section{"## Beside what the machine must do\n", `The yardsticks are loops that do only what the machine must do (write and sync, read and sum, sendfile), and a prototype
(test/bench/prototype) that does only the data path: it checks checksums and stamps offsets, and has no validation of
records, no indexes, no recovery, no segments and no metrics. A ratio to it is what a broker costs beyond that.
`}
	kafkaSection = section{"## Beside Apache Kafka\n", `Both brokers run with the same server.properties, Apache Kafka's virtual machine with the flags of its own start script (1 GB
of heap, G1). Both are up and warm while their loads take turns, and before each load the free memory is filled with clean
page cache, whose place the load takes: new memory would cost it more than all that the brokers do. Clients run on the same
machine and take most of its time in the tests of throughput. Latency is counted from the moment when a record was due,
whether or not earlier ones were answered.
`}
)

// section returns the section that a row belongs in.
func (r row) section(beside kind) section {
	switch {
	case beside == prototypes:
		return prototypeSection
	case r.id == mixedID:
		return mixedSection
	case r.id == sweepID:
		return sweepSection
	default:
		return kafkaSection
	}
}

// sections returns the text of each section that has rows.
func (rs rows) sections(beside kind, command string) (texts []string) {
	for _, s := range []section{mixedSection, sweepSection, prototypeSection, kafkaSection} {
		var table strings.Builder
		for _, r := range rs {
			if r.section(beside) == s {
				fmt.Fprintf(&table, "| %s | %s | %s %s | %s | %s | %s | %s |\n",
					r.id, r.what, figure(r.kbroker), r.unit, r.yardstickText(), r.ratio(), r.goal(), r.verdict())
			}
		}
		if table.Len() > 0 {
			const head = "| | what | kbroker | yardstick | ratio | target | |\n|---|---|---|---|---|---|---|\n"
			texts = append(texts, fmt.Sprintf("%s\nMade by `%s` on %s.\n\n%s\n%s%s", s.heading, command, machine(), s.introduction, head, &table))
		}
	}
	return texts
}

// putInto replaces the section of a page that has the same heading, or adds it at the end.
func putInto(page, section string) string {
	heading, _, _ := strings.Cut(section, "\n")
	before, old, found := strings.Cut("\n"+page, "\n"+heading+"\n")
	if !found {
		return strings.TrimRight(page, "\n") + "\n\n" + section
	}
	rest := ""
	if i := strings.Index(old, "\n## "); i >= 0 {
		rest = old[i:]
	}
	return strings.TrimPrefix(before, "\n") + "\n" + section + rest
}

// updatePage writes a section into a file.
func updatePage(path, section string) error {
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return os.WriteFile(path, []byte(putInto(string(old), section)), 0o644)
}
