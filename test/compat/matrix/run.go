package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// outcome is how a case ended.
type outcome string

const (
	passed  outcome = "ok"
	failed  outcome = "not ok"
	skipped outcome = "skip"
)

// result is one case of a client.
type result struct {
	name    string
	outcome outcome
	detail  string
}

// job is a runner's input: the client and its cluster.
type job struct {
	client  client
	cluster *kafka.Cluster
	// workspace builds the kbroker binary, unless binary names one.
	workspace *kafka.Workspace
	binary    string
	// secure is set if the client uses TLS and SCRAM.
	secure bool
	// advertised holds the brokers' advertised addresses, if they differ from the real ones.
	advertised []string
	// env is added to the client's environment.
	env []string
	// dir is an empty folder for the runner's files.
	dir string
	// leave lists the cases to skip.
	leave []string
	// only lists the cases to run. Empty means all.
	only []string
	// log takes the output of what is run.
	log io.Writer
}

// leaves reports whether a case is not to be run.
func (j *job) leaves(name string) bool {
	return slices.Contains(j.leave, name) || len(j.only) > 0 && !slices.Contains(j.only, name)
}

// kbroker returns the path of the kbroker binary.
func (j *job) kbroker() (string, error) {
	if j.binary != "" {
		return j.binary, nil
	}
	return j.workspace.Broker("")
}

// verdict is the judged result of a client's run.
type verdict struct {
	client client
	// log takes what the client prints.
	log     io.WriteCloser
	results []result
	faults  []string
	// repeated names the cases that have passed only at their second attempt.
	repeated []string
	// notes are remarks that do not fail the run.
	notes []string
	// took excludes the installation and the cluster's start.
	took time.Duration
}

func (v *verdict) count(o outcome) int {
	n := 0
	for _, r := range v.results {
		if r.outcome == o {
			n++
		}
	}
	return n
}

// fault records an error of the run, unless it is nil.
func (v *verdict) fault(err error) {
	if err != nil {
		v.faults = append(v.faults, fmt.Sprintf("%s: %v", v.client.Name, err))
	}
}

// judge records failed, skipped and missing cases as faults. fewer is the number of cases that were left out on purpose.
func (v *verdict) judge(fewer int) {
	c := v.client
	for _, r := range v.results {
		switch r.outcome {
		case failed:
			v.faults = append(v.faults, fmt.Sprintf("%s: %s failed: %s", c.Name, r.name, r.detail))
		case skipped:
			v.faults = append(v.faults, fmt.Sprintf("%s: %s skipped itself: %s", c.Name, r.name, r.detail))
		case passed:
		}
	}
	if want := c.Cases - fewer; len(v.results) != want {
		v.faults = append(v.faults, fmt.Sprintf("%s: %d cases ran, clients.yaml says %d", c.Name, len(v.results), want))
	}
}

// parseLines reads what a client program prints: "ok NAME", "not ok NAME: why" and "skip NAME: why".
func parseLines(out []byte) []result {
	var rs []result
	for sc := bufio.NewScanner(bytes.NewReader(out)); sc.Scan(); {
		for _, o := range []outcome{failed, passed, skipped} {
			if rest, ok := strings.CutPrefix(sc.Text(), string(o)+" "); ok {
				name, why, _ := strings.Cut(rest, ": ")
				rs = append(rs, result{name: name, outcome: o, detail: why})
				break
			}
		}
	}
	return rs
}

// check is a case written in this package.
type check struct {
	name string
	run  func(ctx context.Context) error
}

// caseLimit bounds one check.
const caseLimit = 2 * time.Minute

// runChecks runs cases one after the other.
func runChecks(ctx context.Context, j *job, list []check) []result {
	return runChecksWithin(ctx, j, caseLimit, list)
}

func runChecksWithin(ctx context.Context, j *job, limit time.Duration, list []check) []result {
	var rs []result
	for _, c := range list {
		if j.leaves(c.name) {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, limit)
		begin := time.Now()
		err := c.run(limited)
		if limited.Err() != nil {
			err = errors.Join(limited.Err(), err)
		}
		cancel()
		r := result{name: c.name, outcome: passed}
		if err != nil {
			r.outcome, r.detail = failed, err.Error()
		}
		fmt.Fprintf(j.log, "== %s %s (%.1fs) %s\n", r.outcome, c.name, time.Since(begin).Seconds(), r.detail)
		rs = append(rs, r)
	}
	return rs
}
