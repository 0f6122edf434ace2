package main

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

//go:generate go test . -run CompatibilityPage -rewrite

// The files that a run updates, relative to the module: the results, and the pages generated from them and clients.yaml.
const (
	resultsPath = "test/compat/matrix/results.yaml"
	pagePath    = "docs/reference/compatibility.md"
	detailsPath = "test/compat/matrix/results.md"
)

// tally is the result of a client's last run against one broker.
type tally struct {
	Passed int `yaml:"passed"`
	// Failed and Skipped name the cases that failed or were skipped unexpectedly.
	Failed  []string `yaml:"failed,omitempty"`
	Skipped []string `yaml:"skipped,omitempty"`
	// Repeated names those of the passed cases that had failed at their first attempt.
	Repeated []string `yaml:"repeated,omitempty"`
}

// results holds tallies by client and broker. It has no dates or durations, so an identical run leaves the file unchanged.
type results map[string]map[string]tally

const resultsHead = "# What the last run of each client saw, by broker. Runs of the matrix write this file; docs/reference/compatibility.md is made of it.\n\n"

func loadResults(b []byte) (results, error) {
	r := results{}
	if err := yaml.Unmarshal(b, &r); err != nil {
		return nil, fmt.Errorf("results.yaml: %w", err)
	}
	return r, nil
}

func (r results) encode() ([]byte, error) {
	var b bytes.Buffer
	b.WriteString(resultsHead)
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	err := errors.Join(e.Encode(r), e.Close())
	return b.Bytes(), err
}

// add records a client's run.
func (r results) add(broker string, v *verdict) {
	t := tally{Passed: v.count(passed), Repeated: slices.Sorted(slices.Values(v.repeated))}
	for _, c := range v.results {
		switch c.outcome {
		case failed:
			t.Failed = append(t.Failed, c.name)
		case skipped:
			t.Skipped = append(t.Skipped, c.name)
		case passed:
		}
	}
	slices.Sort(t.Failed)
	slices.Sort(t.Skipped)
	if r[v.client.Name] == nil {
		r[v.client.Name] = map[string]tally{}
	}
	r[v.client.Name][broker] = t
}

// kafkaName is the key of Apache Kafka's results.
const kafkaName = "Apache Kafka " + kafka.DefaultVersion

// secureSuffix marks the results of secure runs.
const secureSuffix = ", secure"

// recordResults updates the results and the page. Clients that did not run keep their rows. Runs against other versions of Apache
// Kafka than the default are not recorded.
func recordResults(verdicts []*verdict, o kafka.Options, secure bool) error {
	broker := "kbroker"
	if o.Software == kafka.ApacheKafka {
		if o.Version != kafka.DefaultVersion {
			return nil
		}
		broker = kafkaName
	}
	if secure {
		broker += secureSuffix
	}
	root, err := kafka.ModuleRoot()
	if err != nil {
		return err
	}
	old, err := os.ReadFile(filepath.Join(root, resultsPath))
	if err != nil {
		return err
	}
	r, err := loadResults(old)
	if err != nil {
		return err
	}
	for _, v := range verdicts {
		r.add(broker, v)
	}
	text, err := r.encode()
	if err != nil {
		return err
	}
	clients, err := loadClients(clientsFile)
	if err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(filepath.Join(root, resultsPath), text, 0o644),
		os.WriteFile(filepath.Join(root, pagePath), overview(clients, r), 0o644),
		os.WriteFile(filepath.Join(root, detailsPath), details(clients, r), 0o644))
}

const pageHead = `# Results of the client test suites

[Compatibility](../../../docs/reference/compatibility.md) is the summary. Third-party clients, most of them with their own test
suites, run against Apache Kafka and against kbroker, each on a fresh cluster. ` + "`make compat`" + ` runs them and writes
this page. Every figure is from that client's last run, so a suite may have gained cases since it last ran on Kafka.

`

// details is test/compat/matrix/results.md.
func details(clients []client, r results) []byte {
	var b bytes.Buffer
	b.WriteString(pageHead)
	fmt.Fprintf(&b, "| client | brokers | cases | %s | kbroker |\n|---|--:|--:|---|---|\n", kafkaName)
	for _, c := range clients {
		onKafka := cell(r[c.Name], kafkaName, 0)
		if c.Readers != nil || c.erasesRecords() {
			onKafka = "does not produce [these logs](../../../docs/internals/log-shapes.md)"
		} else if c.Legacy {
			onKafka = "does not serve its [request versions](../../../docs/internals/old-clients.md)"
		} else if c.needsRegistry() {
			onKafka = "has no schema registry"
		} else if c.Config["compaction.coordination.reset.clients"] != "" {
			onKafka = "does not reset readers"
		}
		fmt.Fprintf(&b, "| %s | %d | %d | %s | %s |\n", c.About, max(1, c.Nodes), c.Cases, onKafka, cell(r[c.Name], "kbroker", c.later()))
	}
	writeSecureRuns(&b, clients, r)
	if slices.ContainsFunc(clients, func(c client) bool { return len(c.Later) > 0 }) {
		b.WriteString("\n## Not served yet\n\nCases that pass on Apache Kafka and wait for something that kbroker does not have.\n\n")
		writeReasons(&b, clients, func(c client) map[string]string { return c.Later })
	}
	b.WriteString("\n## Not run\n\nThese cases are left out, for the reason given, and are not counted above.\n\n")
	writeReasons(&b, clients, casesNotRun)
	return b.Bytes()
}

// casesNotRun returns the skipped cases of a client and the skipped shapes of its readers, with the reasons.
func casesNotRun(c client) map[string]string {
	reasons := map[string]string{}
	maps.Copy(reasons, c.Skips)
	for name, r := range c.Readers {
		for topic, fault := range r.Skips {
			reasons[name+"/"+topic] = fault
		}
	}
	return reasons
}

func writeSecureRuns(b *bytes.Buffer, clients []client, r results) {
	b.WriteString("\n## With TLS, SCRAM and ACLs\n\n`make compat SECURE=1` runs the clients against a SASL_SSL listener with SCRAM-SHA-512, " +
		"as a user that is not a super user.\nIt adds the cases that need authentication or an authorizer. Old clients authenticate with PLAIN.\n\n| client | cases | kbroker |\n|---|--:|---|\n")
	for _, c := range clients {
		if c.Secure.Never != "" {
			fmt.Fprintf(b, "| %s | | %s |\n", c.About, c.Secure.Never)
		} else {
			fmt.Fprintf(b, "| %s | %d | %s |\n", c.About, c.secured().Cases, cell(r[c.Name], "kbroker"+secureSuffix, c.later()))
		}
	}
	b.WriteString("\nThese cases run only in plaintext:\n\n")
	writeReasons(b, clients, func(c client) map[string]string { return c.Secure.Skips })
}

// cell formats a client's result against one broker. later is the number of cases that were left out.
func cell(tallies map[string]tally, broker string, later int) string {
	t, ran := tallies[broker]
	if !ran {
		return "not run"
	}
	parts := []string{fmt.Sprintf("%d passed", t.Passed)}
	if len(t.Repeated) > 0 {
		parts = append(parts, "only at the second attempt: "+strings.Join(t.Repeated, ", "))
	}
	if later > 0 {
		parts = append(parts, fmt.Sprintf("%d not served yet", later))
	}
	if len(t.Failed) > 0 {
		parts = append(parts, "failed: "+strings.Join(t.Failed, ", "))
	}
	if len(t.Skipped) > 0 {
		parts = append(parts, "skipped: "+strings.Join(t.Skipped, ", "))
	}
	return strings.Join(parts, "; ")
}

// writeReasons lists cases by client and reason.
func writeReasons(b *bytes.Buffer, clients []client, of func(client) map[string]string) {
	b.WriteString("| client | why | cases |\n|---|---|---|\n")
	for _, c := range clients {
		cases := map[string][]string{}
		for name, why := range of(c) {
			cases[why] = append(cases[why], name)
		}
		for _, why := range slices.Sorted(maps.Keys(cases)) {
			slices.Sort(cases[why])
			fmt.Fprintf(b, "| %s | %s | %s |\n", c.Name, why, strings.Join(cases[why], ", "))
		}
	}
}
