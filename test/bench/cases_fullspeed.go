package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kbroker/kbroker/test/bench/javatool"
)

// These cases run kafka-producer-perf-test as fast as it can against kbroker, the yardstick and the prototype, which take turns.
// The prototype only receives, decodes, checksums and writes, so it shows what is left to gain.

const (
	fullSpeedID         = "full speed"
	fullSpeedPartitions = 6
	fullSpeedRound      = 10 * time.Second
	// probeBytes is the size of a cell's first round, which finds out how many records fill the later ones. None is smaller.
	probeBytes = 20_000_000
	// maxRoundBytes bounds what a round writes to each replica on a fast machine.
	maxRoundBytes = 4e9
	// Apache Kafka is warm once steadyRounds in a row have not beaten the earlier ones by the factor steadyGain.
	steadyRounds, steadyGain = 2, 1.03
	maxWarmUpRounds          = 36
	stillWarming             = " (not warm: Kafka was still getting faster)"
	// A cell meets its target with either share of the CPU time.
	shareOfKafka, shareOfBare = 0.7, 1.25
	uncompressed              = "none"
)

var fullSpeedCases = []benchCase{
	{"full speed on one node", func(e *env) (rows, error) { return e.atFullSpeed(1) }},
	{"full speed on three nodes", func(e *env) (rows, error) { return e.atFullSpeed(clusterNodes) }},
}

// speedCell is one load of the tool. size is that of a record in bytes.
type speedCell struct {
	nodes, size int
	codec       string
	tls         bool
	// topicCodec is the topic's compression.type, if the broker has to convert the batches. The prototype cannot do that.
	topicCodec string
}

var codecChange = speedCell{nodes: 1, size: 1000, codec: "gzip", topicCodec: "lz4"}

func speedCells() (cells []speedCell) {
	for _, nodes := range []int{1, clusterNodes} {
		for _, size := range []int{100, 1000} {
			for _, codec := range []string{uncompressed, "lz4", "zstd"} {
				cells = append(cells, speedCell{nodes: nodes, size: size, codec: codec})
			}
		}
		cells = append(cells, speedCell{nodes: nodes, size: 1000, codec: uncompressed, tls: true})
	}
	return cells
}

// name is what -cells matches, such as "one node, 1 KB, lz4".
func (c speedCell) name() string {
	nodes, size, form := "one node", fmt.Sprint(c.size, " B"), c.codec
	if c.nodes > 1 {
		nodes = "three nodes"
	}
	if c.size == 1000 {
		size = "1 KB"
	}
	if c.tls {
		form = "TLS"
	} else if c.codec == uncompressed {
		form = "plain"
	}
	if c.topicCodec != "" {
		form += " to " + c.topicCodec
	}
	return nodes + ", " + size + ", " + form
}

// arguments are those of the tool that distinguish the cell. The performance page prints the same ones.
func (c speedCell) arguments(payloads, trustStore string) []string {
	args := []string{"--record-size", fmt.Sprint(c.size)}
	if c.codec != uncompressed {
		args = []string{"--payload-file", payloads}
	}
	args = append(args, "--command-property", "compression.type="+c.codec)
	if c.tls {
		args = append(args, "security.protocol=SSL", "ssl.truststore.type=PEM", "ssl.truststore.location="+trustStore)
	}
	return args
}

// speedRound is the result of one run of the tool.
type speedRound struct {
	javatool.Summary
	cpuPerGB float64
}

// The rows of a cell have these names after that of the cell.
const (
	rateMeasure = ": rate"
	cpuMeasure  = ": CPU time"
	meanMeasure = ": mean latency"
	p99Measure  = ": p99 latency"
)

// speedRows turns the rounds of a cell into its rows.
func speedRows(name string, rounds map[kind][]speedRound) rows {
	complete := func(r row, figure func(speedRound) float64) row {
		var both series
		for k, ofKind := range rounds {
			for _, round := range ofKind {
				if k == prototypes {
					r.bare = append(r.bare, figure(round))
				} else {
					both.add(k, figure(round))
				}
			}
		}
		r.id, r.what = fullSpeedID, name+r.what
		return both.in(r)
	}
	target, bareTarget := shareOfKafka, shareOfBare
	if name == codecChange.name() { // Both brokers run the same two codecs, so any lead will do.
		target, bareTarget = 1, 0
	}
	if strings.HasSuffix(name, stillWarming) { // A lead over a JVM that is still compiling proves nothing.
		target = 0
	}
	return rows{
		complete(row{what: rateMeasure, unit: "records/s"}, func(r speedRound) float64 { return r.Rate }),
		complete(row{what: cpuMeasure, unit: "CPU-s/GB", lower: true, kafkaTarget: target, bareTarget: bareTarget},
			func(r speedRound) float64 { return r.cpuPerGB }),
		complete(row{what: meanMeasure, unit: "ms", lower: true}, func(r speedRound) float64 { return r.MeanLatency }),
		complete(row{what: p99Measure, unit: "ms", lower: true}, func(r speedRound) float64 { return r.P99Latency }),
	}
}

// stoppedImproving reports whether the last rounds have neither a clearly higher rate nor a clearly lower CPU time than the best before them.
func stoppedImproving(rounds []speedRound) bool {
	split := len(rounds) - steadyRounds
	if split < 1 {
		return false
	}
	best := rounds[0]
	for _, r := range rounds[:split] {
		best.Rate, best.cpuPerGB = max(best.Rate, r.Rate), min(best.cpuPerGB, r.cpuPerGB)
	}
	return !slices.ContainsFunc(rounds[split:], func(r speedRound) bool {
		return r.Rate > best.Rate*steadyGain || r.cpuPerGB*steadyGain < best.cpuPerGB
	})
}

// atFullSpeed measures the selected cells of one cluster size. It stores each at once, because a long run may be interrupted.
func (e *env) atFullSpeed(nodes int) (out rows, err error) {
	match, err := regexp.Compile(*onlyCells)
	if err != nil {
		return nil, fmt.Errorf("-cells: %w", err)
	}
	cells := slices.DeleteFunc(append(speedCells(), codecChange), func(c speedCell) bool {
		return c.nodes != nodes || !match.MatchString(c.name()) || leftOut(c.name())
	})
	if len(cells) == 0 {
		return nil, nil
	}
	client, err := e.addTLSListener()
	if err != nil {
		return nil, err
	}
	e.nodes, e.prototypeFlags = nodes, []string{"-decode", "-partitions", fmt.Sprint(fullSpeedPartitions)}
	tool, err := javatool.Start(e.ctx, e.dir, "ProducerPerformance")
	if err != nil {
		return nil, err
	}
	defer tool.Stop()
	err = e.withBothClusters(func(both map[kind]*cluster) error {
		on := forMixes(both, client)
		for _, c := range cells {
			trial := speedTrial{env: e, cell: c, tool: tool, on: on, payloads: filepath.Join(e.dir, "payloads"), rates: map[kind]float64{}}
			measured, err := trial.run()
			if err == nil && e.store != nil {
				err = e.store(measured.against(e.beside))
			}
			if err != nil {
				return fmt.Errorf("%s: %w", c.name(), err)
			}
			out = append(out, measured...)
		}
		return nil
	}, "log.segment.delete.delay.ms=100", "log.initial.task.delay.ms=100") // Each round waits for the deletion of its topic.
	return out, err
}

// speedTrial measures one cell.
type speedTrial struct {
	env      *env
	cell     speedCell
	tool     *javatool.Repeated
	on       map[kind]*mixCluster
	payloads string
	// rates has the records per second of each kind's last round.
	rates map[kind]float64
}

func (t *speedTrial) run() (rows, error) {
	if err := os.WriteFile(t.payloads, javatool.JSONPayloads(t.cell.size), 0o644); err != nil {
		return nil, err
	}
	name := t.cell.name()
	kinds := t.env.brokers()
	if t.cell.topicCodec == "" && !*onlySummary {
		kinds = append([]kind{prototypes}, kinds...)
	}
	for _, k := range slices.Backward(kinds) { // Apache Kafka comes first, because its long warm-up also warms the client.
		warm, err := t.warmUp(k)
		if err != nil {
			return nil, fmt.Errorf("warm %s up: %w", k, err)
		}
		if !warm {
			name += stillWarming
		}
	}
	rounds := map[kind][]speedRound{}
	err := t.env.inTurn(kinds, func(k kind) error {
		r, err := t.round(k, "measured", fullSpeedRound)
		rounds[k] = append(rounds[k], r)
		return err
	})
	return speedRows(name, rounds), err
}

// warmUp finds a kind's rate, and repeats the load on Apache Kafka until that has stopped getting faster. It reports whether it has.
func (t *speedTrial) warmUp(k kind) (bool, error) {
	for range 2 { // The first round is too short to tell the rate.
		if _, err := t.round(k, "probe", fullSpeedRound/5); err != nil {
			return false, err
		}
	}
	if k != apacheKafka {
		return true, nil
	}
	return t.env.repeatUntilWarm(t.on[k], func() (speedRound, error) { return t.round(k, "warm-up", fullSpeedRound) })
}

// repeatUntilWarm repeats a round until it has stopped getting faster, and reports whether it has.
func (e *env) repeatUntilWarm(c *mixCluster, round func() (speedRound, error)) (bool, error) {
	var rounds []speedRound
	earliest := time.Now().Add(e.warmUpTime(c)) // Two unlucky rounds must not end the warm-up of a new JVM.
	for time.Now().Before(earliest) || !stoppedImproving(rounds) {
		if len(rounds) >= e.scaled(maxWarmUpRounds) {
			return stoppedImproving(rounds), nil
		}
		r, err := round()
		if err != nil {
			return false, err
		}
		rounds = append(rounds, r)
	}
	return true, nil
}

// round runs the tool for about the given time.
func (t *speedTrial) round(k kind, purpose string, length time.Duration) (r speedRound, err error) {
	e, size := t.env, t.cell.size
	records := min(e.scaled(max(probeBytes/size, int(t.rates[k]*length.Seconds()))), int(maxRoundBytes/float64(size)))
	bytes := int64(records) * int64(size)
	if e.scale >= 1 { // This takes longer than a round of a reduced run.
		e.writes = bytes * int64(t.cell.nodes)
		if err := e.warmMemory(); err != nil {
			return r, err
		}
	}
	err = t.withEmptyTopic(k, func(c *cluster) error {
		address := c.leader.addr
		if t.cell.tls {
			address = c.leader.tlsAddr
		}
		s, err := e.measure(c, func() (int64, error) {
			printed, err := t.tool.Run(producerArguments(address, c.topic, records, t.cell.arguments(t.payloads, e.trustStore())))
			if err == nil {
				r.Summary, err = javatool.ParseSummary(printed, records)
			}
			return bytes, err
		})
		r.cpuPerGB, t.rates[k] = s.cpuPerGB(), r.Rate
		fmt.Fprintf(os.Stderr, "%s, %s, %s: %.0f records/s and %.2f CPU-s/GB in %.1fs\n", t.cell.name(), k, purpose, r.Rate, r.cpuPerGB, s.wall.Seconds())
		return err
	})
	return r, err
}

func (t *speedTrial) withEmptyTopic(k kind, fn func(*cluster) error) error {
	e := t.env
	if k == prototypes { // It cannot delete a topic, and needs no warm-up.
		return e.withNewCluster(k, func(c *cluster) error {
			if err := c.start(e.ctx); err != nil {
				return err
			}
			return fn(c)
		})
	}
	configs := map[string]*string{"compression.type": new(cmp.Or(t.cell.topicCodec, "producer"))}
	return e.withEmptyTopic(t.on[k], fullSpeedPartitions, configs, fn)
}

// withEmptyTopic returns once the topic's files are gone again, so that the next round does not share the machine with their deletion.
func (e *env) withEmptyTopic(on *mixCluster, partitions int, configs map[string]*string, fn func(*cluster) error) error {
	c, err := e.ensureTopic(on, on.newName(), partitions, configs)
	if err != nil {
		return err
	}
	if err := c.writeToEachPartition(e.ctx, int32(partitions)); err != nil {
		return err
	}
	if err := errors.Join(fn(c), c.deleteTopic(e.ctx)); err != nil {
		return err
	}
	return every(50*time.Millisecond).For(e.ctx, "the deletion of "+c.topic, func(context.Context) error {
		for _, node := range c.nodes {
			left, err := filepath.Glob(filepath.Join(node.data, c.topic+"-*"))
			if err != nil || len(left) > 0 {
				return errors.Join(err, fmt.Errorf("%v are left", left))
			}
		}
		return nil
	})
}

// payloadsName, as the first argument, makes this program print the records of the compressed cells.
const payloadsName = "payloads"

func printPayloads(args []string) error {
	size, err := strconv.Atoi(strings.Join(args, " "))
	if err != nil || size < 100 || size > 10_000 {
		return errors.New("payloads takes the size of a record, from 100 to 10000 bytes")
	}
	_, err = os.Stdout.Write(javatool.JSONPayloads(size))
	return err
}
