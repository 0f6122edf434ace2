package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
)

const resultsHeading = `# Results of the nightly suites

Each row is the last time that a [nightly suite](../suites.md#nightly-suites) passed as a whole. ` + "`make nightly`" + ` writes this table, and
` + "`make nightly FOR=0`" + ` says which results are older than a change to the product. The times are those of a machine with two cores, on which
two suites run at once.

| Suite | Passed on commit | Date | Minutes | Remark |
|---|---|---|---|---|
`

// A result has one of these remarks if its last run was no pass. A person writes cannotRun, followed by the reason.
const (
	notPassed = "The last run did not pass, on %s."
	stopped   = "The last run was stopped after %d minutes."
	cannotRun = "Cannot run here: "
)

// result is a row of the table.
type result struct {
	// commit, date and minutes describe the last pass. They are empty if there was none.
	commit, date string
	minutes      int
	remark       string
}

// results has the rows by the names of their suites.
type results map[string]result

func readResults(path string) (results, error) {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	all := results{}
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "| `") {
			continue
		}
		name, r, err := parseRow(line)
		if _, isRepeated := all[name]; isRepeated {
			err = errors.New("the suite has another row")
		}
		if err != nil {
			return nil, fmt.Errorf("%s: correct or delete the row %q: %w", path, strings.TrimSpace(line), err)
		}
		all[name] = r
	}
	return all, nil
}

func parseRow(line string) (name string, r result, err error) {
	cells := strings.Split(line, "|")
	if len(cells) != 7 { // There is an empty cell at each end.
		return "", r, errors.New("it needs five cells")
	}
	for i := range cells {
		cells[i] = strings.TrimSpace(cells[i])
	}
	r = result{commit: cells[2], date: cells[3], remark: cells[5]}
	if strings.Trim(r.commit, "0123456789abcdef") != "" { // A name such as main would always be the latest commit.
		return "", r, errors.New("the commit must be given by its hash")
	}
	if r.commit != "" {
		r.minutes, err = strconv.Atoi(cells[4])
	}
	return strings.Trim(cells[1], "`"), r, err
}

// write gives each suite a row, also one that has never run, and drops those of suites that are no longer listed.
func (all results) write(path string, suites []suite) error {
	rows := map[string]string{}
	for _, s := range suites {
		r, minutes := all[s.name], ""
		if r.commit != "" {
			minutes = strconv.Itoa(r.minutes)
		}
		rows[s.name] = fmt.Sprintf("| `%s` | %s | %s | %s | %s |\n", s.name, r.commit, r.date, minutes, r.remark)
	}
	text := resultsHeading
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		text += rows[name]
	}
	temporary := path + ".new"
	if err := os.WriteFile(temporary, []byte(text), 0o644); err != nil {
		return err
	}
	return os.Rename(temporary, path)
}

func (r result) cannotRun() bool { return strings.HasPrefix(r.remark, cannotRun) }

// hasFailed takes any unknown remark for a failure, so that one in other words still counts.
func (r result) hasFailed() bool {
	_, wasStopped := r.stoppedAfter()
	return r.remark != "" && !wasStopped && !r.cannotRun()
}

func (r result) stoppedAfter() (minutes int, wasStopped bool) {
	_, err := fmt.Sscanf(r.remark, stopped, &minutes)
	return minutes, err == nil
}

// expectedMinutes is above the time of a run that was stopped, so that the next one of the same length does not stop at the same point.
func (r result) expectedMinutes() int {
	ran, _ := r.stoppedAfter()
	return max(r.minutes, ran+ran/4)
}

func (r result) String() string {
	text := "It has never passed."
	if r.commit != "" {
		text = fmt.Sprintf("It last passed on %s (%s), in %d minutes.", r.commit, r.date, r.minutes)
	}
	return strings.TrimSpace(text + " " + r.remark)
}
