package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/kbroker/kbroker/test/internal/loopdisk"
)

var useLoopDevices = flag.Bool("loop", true, "in the cases that count at the device, give each node a loop device where that is permitted, so that only its own writes are counted")

const (
	syncedID                      = "synced"
	fewPartitions, manyPartitions = 300, 3000
	lightlyLoaded                 = "three nodes, 100 records/s"
)

var syncedCases = []benchCase{
	{"synced writes on one node", func(e *env) (rows, error) { return e.synced(1, "one node") }},
	{"synced writes on three nodes", func(e *env) (rows, error) { return e.synced(clusterNodes, "three nodes") }},
	{"synced latency on three nodes", func(e *env) (rows, error) {
		e.keyedRate = lightRate
		return e.synced(clusterNodes, lightlyLoaded)
	}},
}

// contender is a cluster that takes the keyed load with or without flush.messages=1.
type contender struct {
	mixCluster
	software kind
	synced   bool
	// devices has one directory on each device of the cluster.
	devices []string
	// samples has the rounds by the number of partitions.
	samples map[int][]keyedSample
}

// syncedMeasure is one figure of a round. Its title is the one on the performance page.
type syncedMeasure struct {
	title, unit string
	of          func(keyedSample) float64
}

var (
	ackMedian  = syncedMeasure{"p50 produce latency", "ms", func(s keyedSample) float64 { return milliseconds(s.p50) }}
	ackTail    = syncedMeasure{"p99 produce latency", "ms", func(s keyedSample) float64 { return milliseconds(s.p99) }}
	brokerCPU  = syncedMeasure{"CPU time per record", "µs", keyedSample.cpuPerRecord}
	writtenNow = syncedMeasure{"written during the load", "MB", func(s keyedSample) float64 { return float64(s.during.Written) / 1e6 }}
	writtenAll = syncedMeasure{"written, with later writeback", "MB", func(s keyedSample) float64 { return float64(s.total.Written) / 1e6 }}
	flushesNow = syncedMeasure{"device flushes during the load", "", func(s keyedSample) float64 { return float64(s.during.Flushes) }}
	flushesAll = syncedMeasure{"device flushes, with later ones", "", func(s keyedSample) float64 { return float64(s.total.Flushes) }}
	coresUsed  = syncedMeasure{coresInUse, "%", keyedSample.busyPercent}

	syncedMeasures = []syncedMeasure{ackMedian, ackTail, coresUsed, brokerCPU, writtenNow, writtenAll, flushesNow, flushesAll}
)

func syncedCell(size string, partitions int) string {
	return fmt.Sprintf("%s, %d partitions", size, partitions)
}

func (m syncedMeasure) rowName(cell string, synced bool) string {
	if synced {
		return cell + ", synced: " + m.title
	}
	return cell + ", unsynced: " + m.title
}

// synced compares kbroker with and without syncs. Apache Kafka runs without them, and an older kbroker with them.
func (e *env) synced(nodes int, size string) (out rows, err error) {
	match, err := regexp.Compile(*onlyCells)
	if err != nil {
		return nil, fmt.Errorf("-cells: %w", err)
	}
	counts := slices.DeleteFunc([]int{fewPartitions, manyPartitions}, func(partitions int) bool {
		cell := syncedCell(size, partitions)
		return !match.MatchString(cell) || leftOut(cell+", synced")
	})
	if len(counts) == 0 {
		return nil, nil
	}
	e.warnOfSharedDisk()
	e.nodes = nodes
	synced, unsynced := &contender{software: kbrokers, synced: true}, &contender{software: kbrokers}
	yardstick := &contender{software: e.beside, synced: e.beside == baselines}
	all := []*contender{synced, unsynced, yardstick}[:1+len(e.brokers())]
	err = e.withContenders(all, func() error {
		for _, partitions := range counts {
			if err := e.keyedRounds(all, partitions); err != nil {
				return err
			}
			out = append(out, e.syncedRows(size, partitions, synced, unsynced, yardstick)...)
		}
		return nil
	})
	if err == nil && len(counts) > 1 {
		growth := series{synced.figures(manyPartitions, flushesAll), synced.figures(fewPartitions, flushesAll)}
		out = append(out, growth.in(row{id: syncedID, what: flushesAll.rowName(syncedCell(size, manyPartitions), true),
			yardstickName: fmt.Sprint(fewPartitions, " partitions"), lower: true, target: 1, kafkaTarget: 1}))
	}
	return out, err
}

func (e *env) warnOfSharedDisk() {
	if !e.loopDevices {
		fmt.Fprintln(os.Stderr, "without loop devices, the bytes and flushes include those of all other programs on the disk")
	}
}

func (c *contender) figures(partitions int, m syncedMeasure) (rounds []float64) {
	for _, s := range c.samples[partitions] {
		rounds = append(rounds, m.of(s))
	}
	return rounds
}

// syncedRows sets targets for one node with few partitions, and only reports the other cells.
func (e *env) syncedRows(size string, partitions int, synced, unsynced, yardstick *contender) (out rows) {
	add := func(m syncedMeasure, ours, theirs *contender, r row) {
		if e.nodes > 1 || partitions != fewPartitions {
			r = row{yardstickName: r.yardstickName}
		}
		r.id, r.what, r.unit, r.lower = syncedID, m.rowName(syncedCell(size, partitions), ours.synced), m.unit, true
		out = append(out, (&series{ours.figures(partitions, m), theirs.figures(partitions, m)}).in(r))
	}
	add(ackMedian, synced, unsynced, row{yardstickName: "kbroker, unsynced", target: 2, kafkaTarget: 2})
	targets := map[string]row{brokerCPU.title: {kafkaTarget: 1}, writtenAll.title: {limit: 250 * e.scale}}
	for _, m := range syncedMeasures {
		add(m, synced, yardstick, targets[m.title])
		add(m, unsynced, yardstick, row{})
	}
	return out
}

// withContenders calls fn while all contenders run.
func (e *env) withContenders(all []*contender, fn func() error) error {
	if len(all) == 0 {
		return fn()
	}
	dir, err := e.fresh()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	c := all[0]
	c.created, c.samples = map[string]bool{}, map[int][]keyedSample{}
	if !e.loopDevices {
		c.devices = []string{dir}
	}
	for id := 1; e.loopDevices && id <= e.nodes; id++ {
		disk, err := loopdisk.New(filepath.Join(dir, fmt.Sprint(id)), "defaults")
		if err != nil {
			return err
		}
		defer disk.Unmount()
		c.devices = append(c.devices, disk.Dir)
	}
	logDir := func(id string) string { return filepath.Join(dir, id, "data") }
	settings := []string{"log.dirs=" + logDir("{id}")}
	if !c.synced {
		settings = append(settings, "log.flush.interval.messages=9223372036854775807")
	}
	return e.withNewCluster(c.software, func(started *cluster) error {
		c.cluster = started
		for i, b := range c.nodes {
			b.data = logDir(fmt.Sprint(i + 1))
		}
		if err := c.start(e.ctx); err != nil {
			return err
		}
		return e.withContenders(all[1:], fn)
	}, settings...)
}

// keyedRounds warms the contenders up and lets them take turns.
func (e *env) keyedRounds(all []*contender, partitions int) (err error) {
	for _, c := range slices.Backward(all) {
		warmUp := time.Second
		if c.software == apacheKafka && len(c.samples) == 0 {
			warmUp = e.duration(time.Minute, 20*time.Second)
		}
		if _, err := e.runKeyed(c, keyedMix(partitions), warmUp, "warm-up"); err != nil {
			return fmt.Errorf("warm %s up: %w", c.software, err)
		}
	}
	m := keyedMix(partitions)
	m.rate = cmp.Or(e.keyedRate, m.rate)
	for round := range e.rounds {
		for turn := range all {
			c := all[(round+turn)%len(all)]
			if err := e.countLaterWrites(c, partitions); err != nil {
				return err
			}
			name := map[bool]string{true: "synced", false: "unsynced"}[c.synced]
			s, err := e.runKeyed(c, m, e.duration(keyedTime, keyedTime), name)
			if err != nil {
				return fmt.Errorf("%s, %s: %w", c.software, name, err)
			}
			c.samples[partitions] = append(c.samples[partitions], s)
		}
	}
	for _, c := range all {
		err = errors.Join(err, e.countLaterWrites(c, partitions))
	}
	return err
}

// countLaterWrites charges a contender's last round with what it has written while the others had their turn. On a shared device
// that cannot be told.
func (e *env) countLaterWrites(c *contender, partitions int) (err error) {
	if rounds := c.samples[partitions]; len(rounds) > 0 && e.loopDevices {
		last := &rounds[len(rounds)-1]
		last.total, err = c.countSince(last.before)
	}
	return err
}
