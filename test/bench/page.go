package main

import (
	"fmt"
	"os"
	"strings"
)

// headings are the sections of docs/performance.md, by yardstick. Each ends with a table.
var headings = map[kind]string{
	prototypes:  "## Beside what the machine must do\n",
	apacheKafka: "## Beside Apache Kafka\n",
}

var introductions = map[kind]string{
	prototypes: `The yardsticks are loops that do only what the machine must do (write and sync, read and sum, sendfile), and a prototype
(test/bench/prototype) that does only the data path: it checks checksums and stamps offsets, and has no validation of
records, no indexes, no recovery, no segments and no metrics. A ratio to it is what a broker costs beyond that.
`,
	apacheKafka: `Both brokers run with the same server.properties, Apache Kafka's virtual machine with the flags of its own start script (1 GB
of heap, G1). Both are up and warm while their loads take turns, and before each load the free memory is filled with clean
page cache, whose place the load takes: new memory would cost it more than all that the brokers do. Clients run on the same
machine and take most of its time in the tests of throughput. Latency is counted from the moment when a record was due,
whether or not earlier ones were answered.
`,
}

// section is the part of docs/performance.md that the table belongs in.
func (rs rows) section(beside kind, command string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\nMade by `%s` on %s.\n\n%s\n", headings[beside], command, machine(), introductions[beside])
	b.WriteString("| | what | kbroker | yardstick | ratio | target | |\n|---|---|---|---|---|---|---|\n")
	for _, r := range rs {
		fmt.Fprintf(&b, "| %s | %s | %s %s | %s | %s | %s | %s |\n", r.id, r.what, figure(r.kbroker), r.unit, r.yardstickText(), r.ratio(), r.goal(), r.verdict())
	}
	return b.String()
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
