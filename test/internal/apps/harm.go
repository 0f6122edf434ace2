package apps

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// HarmKind is something that an application can notice.
type HarmKind string

// The kinds of harm.
const (
	// Error means that the client has returned an error to the application.
	Error HarmKind = "errors"
	// Crash means that the client has given up, and has to start over.
	Crash HarmKind = "crashes"
	// Silence means that a writer, or a group in one of its partitions, has not worked again after the event.
	Silence HarmKind = "silence"
	// Pause means that it has worked again, but had stood still for more than longPause.
	Pause HarmKind = "pauses"
	// Reset means that a group has skipped records, or has gone back to before the first that it read.
	Reset HarmKind = "resets"
	// Duplicate means that a group has got a record again, or that a writer's topic has one twice.
	Duplicate HarmKind = "duplicates"
	// Loss means that a writer's topic lacks a record that its client has reported as written.
	Loss HarmKind = "losses"
)

// HarmKinds lists all kinds.
var HarmKinds = []HarmKind{Error, Crash, Silence, Pause, Reset, Duplicate, Loss}

const (
	// longPause is above the usual backoffs and fetch waits of all libraries, and below their timeouts.
	longPause = 10 * time.Second
	// recoveryTime is above the longest session of the libraries, for which a group may wait for a member that has crashed.
	recoveryTime = 75 * time.Second
)

// Harm is what the applications of one library have seen during an event.
type Harm struct {
	// Victims has an example for each writer or group that has suffered a kind of harm.
	Victims map[HarmKind][]string
	// WriterPause is the longest pause of a writer that has worked again, and GroupPause that of a group.
	WriterPause, GroupPause time.Duration
}

// Add adds the harm of another run.
func (h *Harm) Add(other *Harm) {
	for kind, examples := range other.Victims {
		h.addVictims(kind, examples...)
	}
	h.WriterPause = max(h.WriterPause, other.WriterPause)
	h.GroupPause = max(h.GroupPause, other.GroupPause)
}

func (h *Harm) addVictims(kind HarmKind, examples ...string) {
	if h.Victims == nil {
		h.Victims = map[HarmKind][]string{}
	}
	h.Victims[kind] = append(h.Victims[kind], examples...)
}

// history is what a writer, or all members of a group, have reported.
type history struct {
	launched
	successes []success
	readings  []reading
	failures  []failure
}

// histories returns those of all writers and groups, each in the order of time.
func (r *Run) histories() (all []*history) {
	r.mu.Lock()
	defer r.mu.Unlock()
	byName := map[string]*history{}
	for _, a := range r.launched {
		name := cmp.Or(a.Group, a.Name)
		h := byName[name]
		if h == nil {
			h = &history{launched: a}
			byName[name] = h
			all = append(all, h)
		}
		h.successes = append(h.successes, r.successes[a.Name]...)
		h.readings = append(h.readings, r.readings[a.Name]...)
		h.failures = append(h.failures, r.failures[a.Name]...)
	}
	for _, h := range all {
		slices.SortStableFunc(h.successes, func(a, b success) int { return a.at.Compare(b.at) })
		slices.SortStableFunc(h.readings, func(a, b reading) int { return a.at.Compare(b.at) })
	}
	return all
}

// timelines returns when it has had its successes, and for a group of Feed also when it has read each partition.
func (h *history) timelines() [][]time.Time {
	all := make([][]time.Time, 1)
	for _, s := range h.successes {
		all[0] = append(all[0], s.at)
	}
	if h.Group == "" || h.Topic != Feed {
		return all
	}
	partitions := make([][]time.Time, CrowdPartitions)
	for _, read := range h.readings {
		if read.partition < CrowdPartitions { // Most clients notice an added partition only after five minutes.
			partitions[read.partition] = append(partitions[read.partition], read.at)
		}
	}
	return append(all, partitions...)
}

// isSilent asks for two successes since a time, because one could have been under way.
func (h *history) isSilent(since time.Time) bool {
	return slices.ContainsFunc(h.timelines(), func(times []time.Time) bool { return len(times) < 2 || !times[len(times)-2].After(since) })
}

// longestPause returns the longest wait for a success that has ended after a time, without the application's own pace.
func (h *history) longestPause(since time.Time) (longest time.Duration) {
	for _, times := range h.timelines() {
		previous := h.at
		for _, at := range times {
			if at.After(since) {
				longest = max(longest, at.Sub(previous)-h.Pace)
			}
			previous = at
		}
	}
	return longest
}

// findJumps reports the first time since a given one that a group did not get the next record of a partition.
func (h *history) findJumps(since time.Time, report func(HarmKind, string)) {
	first, next := map[int32]int64{}, map[int32]int64{}
	for _, read := range h.readings {
		want, known := next[read.partition]
		next[read.partition] = max(want, read.offset+1)
		if !known {
			first[read.partition] = read.offset
		}
		if !known || read.offset == want || read.at.Before(since) {
			continue
		}
		kind := Duplicate
		if read.offset > want || read.offset < first[read.partition] {
			kind = Reset
		}
		report(kind, fmt.Sprintf("partition %d went on at offset %d instead of %d", read.partition, read.offset, want))
	}
}

// findSilent returns an error if a writer or a group has not worked since a time.
func (r *Run) findSilent(since time.Time) (err error) {
	for _, h := range r.histories() {
		if h.isSilent(since) {
			err = errors.Join(err, fmt.Errorf("%s is silent", h.Name))
		}
	}
	return err
}

// Harm gives the applications time to recover from an event that has just ended, and stops them. It returns what they have seen since
// the event began, by the names of their libraries.
func (r *Run) Harm(began time.Time) map[string]*Harm {
	// A client may still work on what it knew before the event, and fail at its next heartbeat or commit.
	r.Idle(commitInterval)
	ended := time.Now()
	r.waitAtMost(recoveryTime, func() bool { return r.findSilent(ended) == nil })
	r.stop()
	all := map[string]*Harm{}
	for _, h := range r.histories() {
		if all[h.Library] == nil {
			all[h.Library] = &Harm{}
		}
		r.addHarm(all[h.Library], h, began, ended)
	}
	return all
}

// addHarm counts a writer or a group once for each kind of harm that it has suffered.
func (r *Run) addHarm(sum *Harm, h *history, began, ended time.Time) {
	reported := map[HarmKind]bool{}
	report := func(kind HarmKind, example string) {
		if !reported[kind] {
			reported[kind] = true
			sum.addVictims(kind, h.Name+": "+example)
		}
	}
	for _, f := range h.failures {
		if f.at.After(began) {
			report(f.kind, fmt.Sprintf("after %.1f s, %s", f.at.Sub(began).Seconds(), f.text))
		}
	}
	pause := h.longestPause(began)
	switch {
	case h.isSilent(ended):
		report(Silence, "it has not worked again")
	case pause > longPause:
		report(Pause, fmt.Sprintf("%.0f s", pause.Seconds()))
	}
	if h.Group != "" {
		sum.GroupPause = max(sum.GroupPause, pause)
		h.findJumps(began, report)
		return
	}
	sum.WriterPause = max(sum.WriterPause, pause)
	copies := r.copiesIn(h.Topic)
	if err := r.findLost(h.Name, copies); err != nil {
		report(Loss, err.Error())
	}
	for number, n := range copies {
		if n > 1 {
			report(Duplicate, fmt.Sprintf("record %s was written %d times", number, n))
		}
	}
}
