package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// resultsFile holds all rows of the run that the performance page shows. The path is relative to the module.
	resultsFile = "test/bench/results.json"
	// pageRounds is the least number of rounds from which a page is written.
	pageRounds = 3
)

// results is one run against kbroker and Apache Kafka.
type results struct {
	Command string `json:"command"`
	Machine string `json:"machine"`
	Kbroker string `json:"kbroker"`
	Kafka   string `json:"kafka"`
	// LoopDevices is set if each node of the synced case had its own.
	LoopDevices bool     `json:"loopDevices"`
	Rows        []result `json:"rows"`
}

// result has a figure of each round for both brokers.
type result struct {
	Case    string    `json:"case"`
	What    string    `json:"what"`
	Unit    string    `json:"unit"`
	Kbroker []float64 `json:"kbroker"`
	Kafka   []float64 `json:"kafka"`
}

// leads returns the factor by which kbroker was better in each round. Below 1, Kafka was better.
func (r result) leads() (factors []float64) {
	for i, ours := range r.Kbroker {
		factor := r.Kafka[i] / ours
		if r.Unit == "MB/s" {
			factor = 1 / factor
		}
		factors = append(factors, factor)
	}
	return factors
}

// supported formats the median of some rounds with as many digits as they agree on. Rounds that are far apart give their range.
func supported(rounds []float64) string {
	v, lowest, highest := median(rounds), slices.Min(rounds), slices.Max(rounds)
	switch firstDigit := math.Pow(10, math.Floor(math.Log10(v))); {
	case highest > 2*lowest:
		return withDigits(lowest, 2) + "–" + withDigits(highest, 2)
	case highest-lowest >= firstDigit:
		return withDigits(v, 1)
	case highest-lowest >= firstDigit/100:
		return withDigits(v, 2)
	}
	return withDigits(v, 3)
}

// withDigits rounds to significant digits, and writes no exponent.
func withDigits(v float64, digits int) string {
	rounded, _ := strconv.ParseFloat(fmt.Sprintf("%.*g", digits, v), 64) // it is a number
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}

// unequalWork matches the remark that measureCell adds when a backfill did not reach its rate.
var unequalWork = regexp.MustCompile(` \(unequal work: .*\)`)

// find returns the first row of each name that the run has.
func (run results) find(names ...string) (found []result) {
	for _, name := range names {
		if i := slices.IndexFunc(run.Rows, func(r result) bool { return unequalWork.ReplaceAllString(r.What, "") == name }); i >= 0 {
			found = append(found, run.Rows[i])
		}
	}
	return found
}

// with adds the rows that compare both brokers in enough rounds. The worst row of the sweep only repeats another one.
func (run results) with(table rows) results {
	for _, r := range table {
		if r.yardstickName == run.Kafka && len(r.rounds.theirs) >= pageRounds && !strings.HasPrefix(r.what, "the worst of") {
			run.Rows = append(run.Rows, result{r.id, r.what, r.unit, r.rounds.ours, r.rounds.theirs})
		}
	}
	return run
}

// write stores the results and the page that is made from them. It changes neither if the run is incomplete.
func (run results) write(resultsPath, pagePath string) error {
	for _, name := range allShown() {
		if len(run.find(name)) == 0 {
			return fmt.Errorf("the page needs %d rounds of %q, which this run lacks", pageRounds, name)
		}
	}
	text, err := json.MarshalIndent(run, "", "\t")
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(resultsPath, append(text, '\n'), 0o644), os.WriteFile(pagePath, []byte(run.page()), 0o644))
}

// identify returns the version and the commit of a binary. For one that was just built without its commit, it asks git.
func identify(ctx context.Context, binary string, builtHere bool) (string, error) {
	out, err := exec.CommandContext(ctx, binary, "version").Output()
	if err != nil {
		return "", fmt.Errorf("%s version: %w", binary, err)
	}
	var version, commit string
	if _, err := fmt.Sscanf(string(out), "kbroker %s commit %8s", &version, &commit); err != nil {
		if !builtHere {
			return "", fmt.Errorf("the page names the commit, which %s does not know; build it with make build", binary)
		}
		if out, err = exec.CommandContext(ctx, "git", "describe", "--always", "--exclude=*", "--abbrev=8", "--dirty= (changed)").Output(); err != nil {
			return "", fmt.Errorf("ask git for the commit: %w", err)
		}
		commit = strings.Fields(string(out))[0]
	}
	if strings.Contains(string(out), "(changed)") {
		commit += " with changes"
	}
	return fmt.Sprintf("kbroker %s (commit %s)", version, commit), nil
}
