package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

// logChange is a load on a log that has been compacted before.
type logChange struct {
	name  string
	log   logLayout
	apply func(context.Context, *keyedLog) error
	// read and written hold the targets.
	read, written row
}

func (c logChange) title() string {
	return fmt.Sprintf("%s in a log of %d MB", c.name, c.log.keys/1000)
}

func logChanges() []logChange {
	large := logLayout{keys: 208_000, valueBytes: kilobyteValue}
	// The removal of that tombstone must not begin a chain of passes, each of which sets the next delete horizon.
	withTombstone := large
	withTombstone.deleteRetention = 15 * time.Second
	segmented := func(keys int) logLayout {
		return logLayout{keys: keys, valueBytes: kilobyteValue, segmentBytes: 4 << 20}
	}
	updates := trickle{records: 49_000, over: 120 * time.Second, tombstoneEvery: 100, newestShare: 1,
		timers: map[string]time.Duration{"segment.ms": 5 * time.Second}}
	random := trickle{records: 640, over: 150 * time.Second, tombstoneEvery: 10, newestShare: 1,
		timers: map[string]time.Duration{"delete.retention.ms": 30 * time.Second, "max.compaction.lag.ms": 20 * time.Second}}
	recent := random
	recent.newestShare = 0.01
	return []logChange{
		{"a trickle of random keys", large, random.apply, row{kafkaTarget: 1}, row{kafkaTarget: 1}},
		{"a trickle of recent keys", large, recent.apply, row{kafkaTarget: 0.1}, row{kafkaTarget: 0.1}},
		{"49 MB of updates with 1% tombstones", withTombstone, updates.apply, row{}, row{limit: 208}},
		{"one deleted key", segmented(100_000), deleteOneKey, row{limit: 20}, row{limit: 20}},
		{"one deleted key", segmented(1_000_000), deleteOneKey, row{limit: 50}, row{limit: 20}},
	}
}

// cleanerSettings keep the cleaner from sleeping, and replaced segments from filling the disk.
var cleanerSettings = []string{"log.cleaner.backoff.ms=500", "log.segment.delete.delay.ms=1000"}

// compactionOfChanges counts the bytes that a broker reads and writes for each change. The kernel counts them by process, so
// every change and round gets its own brokers. They are prepared one at a time, and then wait side by side.
func compactionOfChanges(e *env) (out rows, err error) {
	match, err := regexp.Compile(*onlyCells)
	if err != nil {
		return nil, fmt.Errorf("-cells: %w", err)
	}
	changes := slices.DeleteFunc(logChanges(), func(c logChange) bool { return !match.MatchString(c.name) || leftOut(c.title()) })
	read, written := make([]series, len(changes)), make([]series, len(changes))
	var running errgroup.Group
	var adding sync.Mutex
	for turn := range e.rounds * len(changes) {
		i := turn % len(changes)
		change := changes[i]
		for _, k := range e.brokers() {
			prepared := make(chan struct{})
			next := sync.OnceFunc(func() { close(prepared) })
			running.Go(func() error {
				defer next()
				cost, err := e.measureChange(k, change, next)
				if err != nil {
					return fmt.Errorf("%s, %s: %w", k, change.name, err)
				}
				adding.Lock()
				defer adding.Unlock()
				read[i].add(k, float64(cost.read)/1e6)
				written[i].add(k, float64(cost.written)/1e6)
				return nil
			})
			<-prepared
		}
	}
	err = running.Wait()
	for i, change := range changes {
		named := func(r row, verb string) row {
			r.id, r.what, r.unit, r.lower = "T8", change.title()+": "+verb, "MB", true
			return r
		}
		out = append(out, read[i].in(named(change.read, "read")), written[i].in(named(change.written, "written")))
	}
	return out, err
}

// measureChange calls prepared before it applies the change.
func (e *env) measureChange(k kind, change logChange, prepared func()) (cost transferred, err error) {
	err = e.withCompactedLog(k, change.log, func(l *keyedLog) error {
		prepared()
		before, err := l.overhead()
		if err != nil {
			return err
		}
		if err := change.apply(e.ctx, l); err != nil {
			return err
		}
		after, err := l.awaitQuiet(e.ctx)
		cost = transferred{after.read - before.read, after.written - before.written}
		return err
	})
	return cost, err
}

// deleteOneKey deletes a key in the middle of the log and waits until the tombstone is gone. Apache Kafka begins a pass only
// after a write, so a new key follows whenever the broker has nothing left to do.
func deleteOneKey(ctx context.Context, l *keyedLog) error {
	tombstone := l.record(l.keys / 2)
	tombstone.Value = nil
	if err := l.write(ctx, tombstone, l.newKey()); err != nil {
		return err
	}
	if err := l.setTimers(ctx, map[string]time.Duration{"delete.retention.ms": quietTime / 2, "max.compaction.lag.ms": quietTime / 4}); err != nil {
		return err
	}
	return l.awaitRemoved(ctx, tombstone.Offset, func() error { return l.write(ctx, l.newKey()) })
}

// trickle updates and deletes existing keys at a steady rate.
type trickle struct {
	records, tombstoneEvery int
	over                    time.Duration
	// newestShare is the part of the keys, counted from the end of the log, that the keys are drawn from.
	newestShare float64
	timers      map[string]time.Duration
}

func (t trickle) apply(ctx context.Context, l *keyedLog) error {
	if err := l.setTimers(ctx, t.timers); err != nil {
		return err
	}
	random, begin := rand.New(rand.NewPCG(1, 2)), time.Now()
	for sent := 0; sent < t.records; time.Sleep(250 * time.Millisecond) {
		var due []*kgo.Record
		for ; sent < t.records && t.over*time.Duration(sent) <= time.Since(begin)*time.Duration(t.records); sent++ {
			r := l.record(l.keys - 1 - random.IntN(int(t.newestShare*float64(l.keys))))
			if sent%t.tombstoneEvery == 0 {
				r.Value = nil
			}
			due = append(due, r)
		}
		if err := l.write(ctx, due...); err != nil {
			return err
		}
	}
	return nil
}

// compactionMemory compacts about twice as many keys as the default log.cleaner.dedupe.buffer.size holds.
func compactionMemory(e *env) (rows, error) {
	const keys, bufferMegabytes = 14_000_000, 134
	var peak series
	e.rounds = 1
	err := e.inTurn(e.brokers(), func(k kind) error {
		return e.withCompactedLog(k, logLayout{keys: keys, valueBytes: 1}, func(l *keyedLog) error {
			bytes, err := l.leader.status("VmHWM:")
			peak.add(k, float64(bytes)/1e6)
			return err
		})
	})
	what := fmt.Sprintf("peak resident memory with %d million keys and a buffer of %d MB", keys/1_000_000, bufferMegabytes)
	return rows{peak.in(row{id: "T8", what: what, unit: "MB", lower: true, limit: bufferMegabytes + 64})}, err
}
