package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/kbroker/kbroker/test/bench/javatool"
	"github.com/kbroker/kbroker/test/bench/kcat"
	"github.com/kbroker/kbroker/test/internal/loopdisk"
	"github.com/kbroker/kbroker/test/internal/slowdisk"
)

// These cases show what it costs that kbroker syncs every write by default. Kafka runs with its default, which syncs nothing, and with
// flush.messages=1. An older kbroker runs only with that setting.

const (
	durableID          = "durable"
	durableRecordBytes = 1000
	durableRound       = 5 * time.Second
	// A round writes at least durableProbe records, and at most maxDurableRecords.
	durableProbe, maxDurableRecords = 2000, 1_500_000
	slowSync                        = 4 * time.Millisecond

	syncedRateMeasure  = ": rate, if Kafka syncs too"
	writeToReadLoad    = "1,000 records a second"
	writeToReadMeasure = ": write to read, p50"
)

// durableSetup is a cluster on one kind of disk.
type durableSetup struct {
	nodes int
	slow  bool
}

func (s durableSetup) name() string {
	name := "Fast disk"
	if s.slow {
		name = "Syncs of 4 ms"
	}
	if s.nodes > 1 {
		name += ", three nodes"
	}
	return name
}

// target chooses the one of two ratios that is for this disk. Three nodes have none.
func (s durableSetup) target(fast, slow float64) float64 {
	switch {
	case s.nodes > 1:
		return 0
	case s.slow:
		return slow
	}
	return fast
}

var shownDurableSetups = []durableSetup{{1, false}, {1, true}}

var durableCases = []benchCase{
	{"durable writes on a fast disk", shownDurableSetups[0].run},
	{"durable writes on a slow disk", shownDurableSetups[1].run},
	{"durable writes of three nodes on a fast disk", durableSetup{clusterNodes, false}.run},
	{"durable writes of three nodes on slow disks", durableSetup{clusterNodes, true}.run},
}

// durableLoad is one producer with its defaults, at full speed.
type durableLoad struct {
	name       string
	partitions int
	java       bool
	// The targets are shares of the rate of Kafka's default on each disk, and a multiple of that with flush.messages=1.
	onFast, onSlow, ofSynced float64
}

var durableLoads = []durableLoad{
	{"Java, 1 partition", 1, true, 0.8, 0.11, 5},
	{"Java, 12 partitions", 12, true, 0.5, 0.27, 5},
	{"librdkafka, 48 partitions", 48, false, 1, 0.85, 2},
}

func shownDurable() (names []string) {
	for _, s := range shownDurableSetups {
		for _, l := range durableLoads {
			names = append(names, s.name()+", "+l.name+rateMeasure, s.name()+", "+l.name+syncedRateMeasure)
		}
		names = append(names, s.name()+", "+writeToReadLoad+writeToReadMeasure, s.name()+", "+writeToReadLoad+perRecordMeasure)
	}
	return names
}

func (s durableSetup) run(e *env) (out rows, err error) {
	match, err := regexp.Compile(*onlyCells)
	if err != nil {
		return nil, fmt.Errorf("-cells: %w", err)
	}
	t := &durableTrial{env: e, setup: s, keyed: filepath.Join(e.dir, "keyed records")}
	if t.tool, err = javatool.Start(e.ctx, e.dir, "ProducerPerformance"); err != nil {
		return nil, err
	}
	defer t.tool.Stop()
	if err := errors.Join(kcat.Install(e.ctx), kcat.WriteRecords(t.keyed, durableRecordBytes, e.scaled(maxDurableRecords))); err != nil {
		return nil, err
	}
	defer os.Remove(t.keyed)
	e.nodes = s.nodes
	err = t.withClusters(e.brokers(), map[kind]*cluster{}, func() error {
		for _, l := range slices.DeleteFunc(slices.Clone(durableLoads), func(l durableLoad) bool { return !match.MatchString(l.name) }) {
			measured, err := t.rates(l)
			out = append(out, measured...)
			if err != nil {
				return fmt.Errorf("%s: %w", l.name, err)
			}
		}
		if !match.MatchString(writeToReadLoad) {
			return nil
		}
		measured, err := t.writeToRead()
		out = append(out, measured...)
		return err
	})
	return out, err
}

type durableTrial struct {
	env   *env
	setup durableSetup
	tool  *javatool.Repeated
	// keyed is the file with kcat's records.
	keyed string
	on    map[kind]*mixCluster
}

// withClusters calls fn while a cluster of each kind runs. On slow disks, each node has its own.
func (t *durableTrial) withClusters(kinds []kind, started map[kind]*cluster, fn func() error) error {
	e := t.env
	if len(kinds) == 0 {
		t.on = forMixes(started, nil)
		return fn()
	}
	dir, err := e.fresh()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	disks := filepath.Join(dir, "disks")
	if t.setup.slow {
		if !e.loopDevices {
			return errors.New("a slow disk needs loop devices, and so root")
		}
		unmount, err := slowdisk.Mount(disks, slowSync)
		if err != nil {
			return err
		}
		defer unmount()
		for id := 1; id <= e.nodes; id++ {
			disk, err := loopdisk.New(filepath.Join(disks, fmt.Sprint(id)), "defaults")
			if err != nil {
				return err
			}
			defer disk.Unmount()
		}
	}
	logDir := func(id string) string { return filepath.Join(disks, id, "data") }
	return e.withNewCluster(kinds[0], func(c *cluster) error {
		for i, b := range c.nodes {
			b.data = logDir(fmt.Sprint(i + 1))
		}
		if err := c.start(e.ctx); err != nil {
			return err
		}
		started[kinds[0]] = c
		return t.withClusters(kinds[1:], started, fn)
	}, "log.dirs="+logDir("{id}"), "log.segment.delete.delay.ms=100", "log.initial.task.delay.ms=100")
}

// durableRunner is a broker that takes a load, with or without flush.messages=1.
type durableRunner struct {
	software kind
	flush    bool
	// rate is in records per second, as of the last round. rounds has the megabytes per second of those that count.
	rate   float64
	rounds []float64
}

// rates lets the brokers take turns with a load.
func (t *durableTrial) rates(l durableLoad) (rows, error) {
	e := t.env
	runners := []*durableRunner{{software: kbrokers}, {software: e.beside, flush: e.beside != apacheKafka}, {software: apacheKafka, flush: true}}
	if e.beside != apacheKafka {
		runners = runners[:len(e.brokers())]
	}
	name := t.setup.name() + ", " + l.name
	for _, r := range slices.Backward(runners) {
		warm, err := t.warmUp(l, r)
		if err != nil {
			return nil, fmt.Errorf("warm %s up: %w", r.software, err)
		}
		if !warm {
			name += stillWarming
		}
	}
	for round := range e.rounds {
		for turn := range runners {
			r := runners[(round+turn)%len(runners)]
			if _, err := t.round(l, r, "measured", durableRound); err != nil {
				return nil, fmt.Errorf("%s: %w", r.software, err)
			}
			r.rounds = append(r.rounds, r.rate*durableRecordBytes/1e6)
		}
	}
	beside := func(i int, r row) row {
		both := series{ours: runners[0].rounds}
		if i < len(runners) {
			both.theirs = runners[i].rounds
		}
		r.id, r.unit = durableID, "MB/s"
		return both.in(r)
	}
	out := rows{beside(1, row{what: name + rateMeasure, target: 1, kafkaTarget: t.setup.target(l.onFast, l.onSlow)})}
	if e.beside == apacheKafka {
		out = append(out, beside(2, row{what: name + syncedRateMeasure, kafkaTarget: t.setup.target(l.ofSynced, l.ofSynced)}))
	}
	return out, nil
}

// warmUp finds a runner's rate, and reports false if Kafka is still getting faster. Both of Kafka's runners are one process.
func (t *durableTrial) warmUp(l durableLoad, r *durableRunner) (bool, error) {
	for _, length := range []time.Duration{0, durableRound / 5, durableRound} {
		if _, err := t.round(l, r, "probe", length); err != nil {
			return false, err
		}
	}
	if r.software != apacheKafka || r.flush {
		return true, nil
	}
	return t.env.repeatUntilWarm(t.on[apacheKafka], func() (speedRound, error) { return t.round(l, r, "warm-up", durableRound) })
}

// round sends records to a new topic for about the given time.
func (t *durableTrial) round(l durableLoad, r *durableRunner, purpose string, length time.Duration) (result speedRound, err error) {
	e := t.env
	records := e.scaled(min(max(durableProbe, int(r.rate*length.Seconds())), maxDurableRecords))
	configs := map[string]*string{}
	if r.flush {
		configs["flush.messages"] = new("1")
	}
	if e.scale >= 1 { // This takes longer than a round of a reduced run.
		e.writes = int64(records) * durableRecordBytes * int64(e.nodes)
		if err := e.warmMemory(); err != nil {
			return result, err
		}
	}
	err = e.withEmptyTopic(t.on[r.software], l.partitions, configs, func(c *cluster) error {
		s, err := e.measure(c, func() (int64, error) { return int64(records) * durableRecordBytes, t.send(l, c, records) })
		r.rate = float64(records) / s.wall.Seconds()
		result.Rate, result.cpuPerGB = r.rate, s.cpuPerGB()
		fmt.Fprintf(os.Stderr, "%s, %s, %s, flush.messages=1 %t, %s: %.1f MB/s and %.2f CPU-s/GB in %.1fs\n", t.setup.name(), l.name,
			r.software, r.flush, purpose, s.mbPerSecond(), s.cpuPerGB(), s.wall.Seconds())
		return err
	})
	return result, err
}

func (t *durableTrial) send(l durableLoad, c *cluster, records int) error {
	if !l.java {
		return kcat.ProduceFile(t.env.ctx, c.leader.addr, c.topic, t.keyed, records)
	}
	printed, err := t.tool.Run(producerArguments(c.leader.addr, c.topic, records, []string{"--record-size", fmt.Sprint(durableRecordBytes)}))
	if err == nil {
		_, err = javatool.ParseSummary(printed, records)
	}
	return err
}

// writeToRead measures the base load.
func (t *durableTrial) writeToRead() (rows, error) {
	e := t.env
	run := func(k kind, length time.Duration) (mixSample, error) {
		m := tailing
		m.synced = k == baselines
		return e.runMix(t.on[k], m, length)
	}
	for _, k := range e.brokers() {
		if _, err := run(k, 2*e.warmUpTime(t.on[k])); err != nil {
			return nil, fmt.Errorf("warm %s up: %w", k, err)
		}
	}
	var delay, cpu series
	err := e.inTurn(e.brokers(), func(k kind) error {
		s, err := run(k, e.roundTime())
		delay.add(k, milliseconds(s.readP50))
		cpu.add(k, s.cpuPerRecord())
		return err
	})
	name := t.setup.name() + ", " + writeToReadLoad
	return rows{
		delay.in(row{id: durableID, what: name + writeToReadMeasure, unit: "ms", lower: true, target: 1, kafkaTarget: t.setup.target(1, 2.2)}),
		cpu.in(row{id: durableID, what: name + perRecordMeasure, unit: "µs", lower: true, kafkaTarget: t.setup.target(0.33, 0.33)}),
	}, err
}
