package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kbroker/kbroker/test/bench/host"
	"github.com/kbroker/kbroker/test/bench/rawclient"
)

var (
	onlyWhile = flag.String("while", "", "regular expression: only these disturbances in the case of tails")
	patience  = flag.Duration("patience", 0, "time that the case of tails may spend, for each broker, on waiting for a calm host and on repeating what the host has disturbed")
)

// tailWindow is how long a state without an end of its own is measured, at full scale.
const tailWindow = 20 * time.Second

var (
	tailRates       = [...]string{"500/s", "60 % of full rate"}
	tailPercentiles = [...]float64{50, 99, 99.9}
)

// tailFigures holds what was measured under one disturbance at each rate, in ms.
type tailFigures [len(tailRates)]struct {
	latency [len(tailPercentiles)]series
	// timer is the p99.9 of a bare timer's lateness meanwhile. It shows how much of a tail is the machine's own.
	timer series
	// seconds is how long the disturbance took. Work that gives way to the writer takes longer.
	seconds series
	// stolen is the percentage of that time in which the host of a virtual machine withheld the cores.
	stolen series
}

// tailSample is one measurement under a disturbance.
type tailSample struct {
	latencies, timer []time.Duration
	took, stolen     time.Duration
}

func (s tailSample) stolenShare() float64 { return s.stolen.Seconds() / s.took.Seconds() }

// tails times the acknowledgements of a steady writer while something else goes on in the cluster.
func tails(e *env) (rows, error) {
	match, err := regexp.Compile(*onlyWhile)
	if err != nil {
		return nil, fmt.Errorf("-while: %w", err)
	}
	e.nodes = clusterNodes
	e.once()
	// A goroutine keeps its processor while it sleeps in the kernel. The writer and the timer would hold up this process's other
	// goroutines, and each other, for 20 ms at a time.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + 4))
	list := slices.DeleteFunc(e.disturbances(), func(d disturbance) bool { return d.name != undisturbed && !match.MatchString(d.name) })
	figures := make([]tailFigures, len(list))
	var full series
	err = e.inTurn(e.brokers(), func(k kind) error {
		return e.withNewCluster(k, func(c *cluster) error {
			shared := &host.Shared{Patience: *patience}
			rate, err := e.startAndMeasureFullRate(c, shared)
			if err != nil {
				return err
			}
			full.add(k, rate)
			for i, d := range list {
				for r, perSecond := range []float64{steadyRate, 0.6 * rate} {
					s, err := host.Calmest(shared, tailSample.stolenShare, func() (tailSample, error) {
						return e.disturb(c, d, time.Duration(float64(time.Second)/perSecond), shared)
					})
					if err != nil {
						return fmt.Errorf("%s: %w", d.name, err)
					}
					var ms [len(tailPercentiles)]float64
					for p, percent := range tailPercentiles {
						ms[p] = milliseconds(percentile(s.latencies, percent/100))
						figures[i][r].latency[p].add(k, ms[p])
					}
					late, stolen := milliseconds(percentile(s.timer, 0.999)), 100*s.stolenShare()
					figures[i][r].timer.add(k, late)
					figures[i][r].seconds.add(k, s.took.Seconds())
					figures[i][r].stolen.add(k, stolen)
					fmt.Fprintf(os.Stderr, "%s, %.0f/s, %s: %d writes, %.2f ms, timer %.2f ms, %.1f %% stolen\n", k, perSecond, d.name, len(s.latencies), ms, late, stolen)
				}
			}
			return nil
		}, "log.retention.ms=-1", "log.cleaner.backoff.ms=100", "log.segment.delete.delay.ms=100", "log.initial.task.delay.ms=100")
	})
	head := full.in(row{id: "tail", what: "full rate of 1 KB requests, RF=3 acks=all, five in flight", unit: "requests/s"})
	return append(rows{head}, tailRows(list, figures)...), err
}

// tailRows compares each figure with the undisturbed one, which comes first, and with that of the other broker if there is one.
func tailRows(list []disturbance, figures []tailFigures) (out rows) {
	for i, d := range list {
		for r, rate := range tailRates {
			for p, percent := range tailPercentiles {
				other := figures[i][r].latency[p].in(row{id: "tail", what: fmt.Sprintf("%s, %s, p%g", rate, d.name, percent), unit: "ms", lower: true})
				calm := other
				calm.yardstick, calm.yardstickName = median(figures[0][r].latency[p].ours), "undisturbed"
				if i > 0 {
					out = append(out, calm)
				}
				if i == 0 || other.yardstick > 0 {
					out = append(out, other)
				}
			}
			out = append(out, figures[i][r].timer.in(row{id: "tail", what: "lateness of a bare timer meanwhile, p99.9", unit: "ms", lower: true}),
				figures[i][r].stolen.in(row{id: "tail", what: "time stolen by the host meanwhile", unit: "%", lower: true}),
				figures[i][r].seconds.in(row{id: "tail", what: "duration", unit: "s", lower: true}))
		}
	}
	return out
}

// startAndMeasureFullRate returns the requests per second of one client. It repeats the load until the rate stops rising, which warms a JVM up.
func (e *env) startAndMeasureFullRate(c *cluster, shared *host.Shared) (rate float64, err error) {
	if err := c.start(e.ctx); err != nil {
		return 0, err
	}
	t := &trial{env: e, cluster: c}
	if err := t.begin(); err != nil {
		return 0, err
	}
	count := max(5000, e.scaled(50_000))
	for before := -1.0; rate > 1.1*before; {
		shared.AwaitCalm()
		begin := time.Now()
		if _, err := produceRaw(t.leader.addr, t.topic, rawclient.Batch(replicatedRecord, replicatedRecord), count, rawclient.ClientWindow); err != nil {
			return 0, err
		}
		before, rate = rate, max(rate, float64(count)/time.Since(begin).Seconds())
	}
	return rate, t.end()
}

// trial is one measurement. Its cluster names the topic of the steady writer.
type trial struct {
	*env
	*cluster
	// follower is a node that is not the active controller.
	follower *broker
	// undo restores the cluster, last step first.
	undo []func() error
}

func (t *trial) begin() (err error) {
	if t.follower, err = t.pick(false); err != nil {
		return err
	}
	if t.cluster, err = t.newTopic(clusterNodes, nil); err != nil {
		return err
	}
	return t.awaitWritable()
}

// newTopic creates a topic for the time of the trial. All have the same leader, so they share its process and its followers' connections.
func (t *trial) newTopic(replicas int, configs map[string]string) (*cluster, error) {
	t.n++
	on, err := t.placeTopic(fmt.Sprint("tail-", t.n), t.after(t.follower), replicas, configs)
	if err == nil {
		t.undo = append(t.undo, func() error { return on.deleteTopic(t.ctx) })
	}
	return on, err
}

// end restores the cluster and waits for the removal of the trial's files, which would disturb the next one.
func (t *trial) end() (err error) {
	for _, undo := range slices.Backward(t.undo) {
		err = errors.Join(err, undo())
	}
	hasFiles := func(b *broker) bool {
		left, _ := filepath.Glob(filepath.Join(b.data, "tail-*"))
		return len(left) > 0
	}
	for begin := time.Now(); err == nil && slices.ContainsFunc(t.cluster.nodes, hasFiles); time.Sleep(retryPause) {
		if time.Since(begin) > startLimit {
			return fmt.Errorf("the folders of deleted topics are still there after %s", startLimit)
		}
	}
	return err
}

// disturb measures the writes that are due while a disturbance lasts.
func (e *env) disturb(c *cluster, d disturbance, every time.Duration, shared *host.Shared) (s tailSample, err error) {
	t := &trial{env: e, cluster: c}
	if err := t.begin(); err != nil {
		return s, err
	}
	run, err := d.prepare(t)
	if err != nil {
		return s, err
	}
	syscall.Sync()
	if err := e.warmMemory(); err != nil {
		return s, err
	}
	shared.AwaitCalm()
	var over atomic.Bool
	ended, late := make(chan error, 1), make(chan []time.Duration, 1)
	go func() {
		time.Sleep(steadyWarm * every)
		go func() { late <- host.TimerLateness(&over) }()
		begin, stolen := time.Now(), host.StolenTime()
		err := run()
		s.took, s.stolen = time.Since(begin), host.StolenTime()-stolen
		ended <- err
		over.Store(true)
	}()
	latencies, err := rawclient.ProduceWhile(t.leader.addr, t.topic, every, func(i int) bool { return i <= steadyWarm || !over.Load() })
	if err = errors.Join(err, <-ended); err != nil {
		return s, err
	}
	s.latencies, s.timer = latencies[steadyWarm:], <-late
	return s, t.end()
}
