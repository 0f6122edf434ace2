package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// resultsFile holds all rows of the runs that resultsPage shows. The paths are relative to the module.
	resultsFile = "test/bench/results.json"
	resultsPage = "test/bench/results.md"
	// pageRounds is the least number of rounds from which a page is written.
	pageRounds = 3
)

// results has the latest measurement of each row. They may come from several runs.
type results struct {
	Runs []origin `json:"runs"`
	Rows []result `json:"rows"`
}

// origin describes one run against kbroker and Apache Kafka.
type origin struct {
	Command string `json:"command"`
	Machine string `json:"machine"`
	Kbroker string `json:"kbroker"`
	Kafka   string `json:"kafka"`
	// LoopDevices is set if each node of the synced case had its own.
	LoopDevices bool `json:"loopDevices"`
}

// commit returns the commit that identify has named.
func (o origin) commit() string {
	_, commit, _ := strings.Cut(o.Kbroker, "(commit ")
	return strings.TrimSuffix(commit, ")")
}

func (o origin) describe() string {
	return fmt.Sprintf("%s and %s, on %s", o.Kbroker, o.Kafka, o.Machine)
}

// result has a figure of each round for both brokers.
type result struct {
	// Run is an index into results.Runs.
	Run     int       `json:"run"`
	Case    string    `json:"case"`
	What    string    `json:"what"`
	Unit    string    `json:"unit"`
	Kbroker []float64 `json:"kbroker"`
	Kafka   []float64 `json:"kafka"`
	// Bare has the figures of the prototype, in the cases that run it too.
	Bare []float64 `json:"bare,omitempty"`
}

// leads returns the factor by which kbroker was better in each round. Below 1, Kafka was better.
func (r result) leads() (factors []float64) {
	for i, ours := range r.Kbroker {
		factor := r.Kafka[i] / ours
		if strings.HasSuffix(r.Unit, "/s") {
			factor = 1 / factor
		}
		factors = append(factors, factor)
	}
	return factors
}

// supported formats the median of some rounds with as many digits as they agree on. Rounds that are far apart give their range.
func supported(rounds []float64) string {
	if lowest, highest := slices.Min(rounds), slices.Max(rounds); highest > 2*lowest {
		return withDigits(lowest, 2) + "–" + withDigits(highest, 2)
	}
	return withDigits(median(rounds), supportedDigits(rounds))
}

// supportedDigits returns the number of digits of the median on which the rounds agree.
func supportedDigits(rounds []float64) int {
	spread := slices.Max(rounds) - slices.Min(rounds)
	switch firstDigit := math.Pow(10, math.Floor(math.Log10(median(rounds)))); {
	case spread >= firstDigit:
		return 1
	case spread >= firstDigit/100:
		return 2
	}
	return 3
}

// withDigits rounds to significant digits, and writes no exponent.
func withDigits(v float64, digits int) string {
	rounded, _ := strconv.ParseFloat(fmt.Sprintf("%.*g", digits, v), 64) // it is a number
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}

// remark matches what a run adds to the name of a row if a backfill did not reach its rate, the cores were saturated or Kafka was not warm.
var remark = regexp.MustCompile(` \((unequal work|saturated|not warm): .*\)`)

// name is the same in every run.
func (r result) name() string { return remark.ReplaceAllString(r.What, "") }

// find returns the first row of each name that has been measured.
func (all results) find(names ...string) (found []result) {
	for _, name := range names {
		if i := slices.IndexFunc(all.Rows, func(r result) bool { return r.name() == name }); i >= 0 {
			found = append(found, all.Rows[i])
		}
	}
	return found
}

// results returns the rows that compare both brokers in enough rounds. The worst row of the sweep only repeats another one.
func (rs rows) results() (measured []result) {
	for _, r := range rs {
		if r.yardstickName == string(apacheKafka) && min(len(r.rounds.ours), len(r.rounds.theirs)) >= pageRounds &&
			!strings.HasPrefix(r.what, "the worst of") {
			measured = append(measured, result{Case: r.id, What: r.what, Unit: r.unit, Kbroker: r.rounds.ours, Kafka: r.rounds.theirs, Bare: r.bare})
		}
	}
	return measured
}

// with replaces the rows that a run has measured again, be they better or worse. It drops the runs of which no row is left.
func (all results) with(from origin, measured []result) (next results) {
	for _, old := range all.Rows {
		if !slices.ContainsFunc(measured, func(r result) bool { return r.Case == old.Case && r.name() == old.name() }) {
			next.add(all.Runs[old.Run], old)
		}
	}
	for _, r := range measured {
		next.add(from, r)
	}
	return next
}

func (all *results) add(from origin, r result) {
	if !slices.Contains(all.Runs, from) {
		all.Runs = append(all.Runs, from)
	}
	r.Run = slices.Index(all.Runs, from)
	all.Rows = append(all.Rows, r)
}

// readResults takes a missing file for an empty one.
func readResults(path string) (all results, err error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return all, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &all)
	}
	if err == nil && slices.ContainsFunc(all.Rows, func(r result) bool { return r.Run < 0 || r.Run >= len(all.Runs) }) {
		err = errors.New("a row names a run that is not listed")
	}
	if err != nil {
		return all, fmt.Errorf("read %s: %w", path, err)
	}
	return all, nil
}

var errNoRows = fmt.Errorf("the page is unchanged, because no row has %d rounds beside Apache Kafka; check -run and -cells", pageRounds)

// updateResults stores the rows of a run in the module at root, and writes the page from all stored rows.
func updateResults(root string, from origin, table rows) error {
	measured := table.results()
	if len(measured) == 0 {
		return errNoRows
	}
	all, err := readResults(filepath.Join(root, resultsFile))
	if err != nil {
		return err
	}
	all = all.with(from, measured)
	return errors.Join(all.store(filepath.Join(root, resultsFile)), all.writeResultsPage(root))
}

func (all results) store(path string) error {
	text, err := json.MarshalIndent(all, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(text, '\n'), 0o644)
}

func (all results) writeResultsPage(root string) error {
	return os.WriteFile(filepath.Join(root, resultsPage), []byte(all.page()), 0o644)
}

// identify returns the version and the commit of a binary. For one that was just built, it asks git.
func identify(ctx context.Context, binary string, builtHere bool) (string, error) {
	out, err := exec.CommandContext(ctx, binary, "version").Output()
	if err != nil {
		return "", fmt.Errorf("%s version: %w", binary, err)
	}
	var version, commit string
	_, err = fmt.Sscanf(string(out), "kbroker %s commit %8s", &version, &commit)
	changed := strings.Contains(string(out), "(changed)")
	if builtHere {
		if commit, changed, err = checkedOut(ctx); err != nil {
			return "", fmt.Errorf("ask git for the commit: %w", err)
		}
	} else if err != nil {
		return "", fmt.Errorf("the page names the commit, which %s does not know; build it with make build", binary)
	}
	if changed {
		commit += " with changes"
	}
	return fmt.Sprintf("kbroker %s (commit %s)", version, commit), nil
}

// checkedOut returns the commit of the working tree. What an earlier run has written does not count as a change.
func checkedOut(ctx context.Context) (commit string, changed bool, err error) {
	head, err := exec.CommandContext(ctx, "git", "rev-parse", "--short=8", "HEAD").Output()
	if err != nil {
		return "", false, err
	}
	files, err := exec.CommandContext(ctx, "git", "status", "--porcelain", "--", ".", ":!*.md", ":!"+resultsFile, ":!"+summaryFile).Output()
	return strings.TrimSpace(string(head)), len(files) > 0, err
}
