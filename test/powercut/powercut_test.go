package powercut

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/internal/kit"
	"github.com/kbroker/kbroker/test/internal/loopdisk"
)

var (
	enabled  = flag.Bool("powercut", false, "run the test, which mounts loop devices")
	cutCount = flag.Int("powercut.cuts", 30, "how often the power fails under load")
	override = flag.String("powercut.set", "", "further properties of the nodes, as key=value with spaces between them")
	binary   = flag.String("kbroker", "", "the binary to test; by default this tree is built")
)

// errNotIsolated is the reason why the test cannot mount its volumes, or nil.
var errNotIsolated error

func TestMain(m *testing.M) {
	if flag.Parse(); *enabled {
		errNotIsolated = loopdisk.Isolate()
	}
	m.Run()
}

// step is something that a client does. Each start of the nodes brings new clients.
type step func(context.Context, *kgo.Client) error

// workload is a client with its own topic, and with a record of what the cluster has acknowledged. It has a round, or a late or last step.
type workload struct {
	topic   *topic
	options []kgo.Opt
	// prepare runs once, after the topic was created.
	prepare step
	// round is repeated until the cut interrupts it.
	round step
	// late is for a last step that takes long. It precedes those, or a sync of the volume could save their writes meanwhile.
	late step
	// last ends just before the cut, so that no later write of the client can make up for a missing sync.
	last step
	// check runs after the restart.
	check step
	// syncsVolume is set if the rounds save all other clients' writes too. That could hide a missing sync, so they usually end early.
	syncsVolume bool
}

func TestPowerCuts(t *testing.T) {
	if !*enabled {
		t.Skip("make powercut runs this test")
	}
	if errNotIsolated != nil {
		t.Skip("inconclusive: no power was cut:", errNotIsolated)
	}
	workspace := kit.Workspace(t)
	if err := loopdisk.Available(workspace.Dir()); err != nil {
		t.Skip("inconclusive: no power was cut, because this machine cannot mount ext4 on a loop device:", err)
	}
	for name, nodes := range map[string]int{"one-node": 1, "three-nodes": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, workspace, nodes)
			groups := []workload{c.commits(), c.memberCommits(), c.shareGroup()}
			c.survivePowerCuts(slices.Concat(c.recordWorkloads(), groups, c.transactionWorkloads(), c.unsyncedTransactions()))
		})
	}
	t.Run("flush-interval", func(t *testing.T) {
		t.Parallel()
		c := newCluster(t, workspace, 1)
		// A flush interval matters only in a cluster that has opted out of syncing every write.
		require.NoError(t, c.Nodes()[0].Configure("log.flush.interval.messages="+kafkasDefault))
		c.survivePowerCuts(c.unsyncedTransactions("flush.ms=100"))
	})
	t.Run("durable-points", func(t *testing.T) {
		t.Parallel()
		newCluster(t, workspace, 3).cutWhilePointsAdvance()
	})
	t.Run("erasure", func(t *testing.T) {
		t.Parallel()
		newCluster(t, workspace, 1).cutAroundErasures()
	})
}

func (c *cluster) survivePowerCuts(workloads []workload) {
	unsynced := &control{topic: c.unsyncedTopic("unsynced", 1)}
	workloads = append(workloads, unsynced.workload())
	c.start()
	c.each(workloads, "at the start", func(w workload) step { return w.topic.create })
	c.each(workloads, "at the start", func(w workload) step { return w.prepare })
	for cut := 1; cut <= *cutCount; cut++ {
		what, wait := fmt.Sprint("cut ", cut), func() { time.Sleep(rand.N(2 * time.Second)) }
		if cut%10 == 3 { // this takes half a minute, so the short form ends before it
			what, wait = what+" following a checkpoint", c.awaitCheckpoint
		}
		whileRolling := cut%5 == 4
		if whileRolling {
			what += " during shared rolls"
		}
		if cut%5 == 2 && len(c.disks) > 1 {
			what, wait = what+" following a broker's return", c.restartOne
		}
		rounds := c.cutUnderLoad(workloads, wait, whileRolling)
		if cut%3 == 1 {
			what += " and another during the start"
			c.launch()
			time.Sleep(rand.N(time.Second >> rand.N(5)))
			c.cutPower()
		}
		if cut%2 == 0 && len(c.disks) > 1 {
			node := rand.N(len(c.disks))
			what += fmt.Sprintf(" and the loss of node %d's replicas", node+1)
			c.loseReplicas(node)
		}
		c.start()
		c.each(workloads, "after "+what, func(w workload) step { return w.check })
		c.t.Logf("%s: %d rounds of the clients are kept; the unsynced topic has lost %d records so far", what, rounds, unsynced.lost)
	}
	require.Positive(c.t, unsynced.lost, "the unsynced topic has lost nothing, so the cuts prove nothing")
}

// each takes one step of all workloads at once. If any fail, it reports them all and ends the test.
func (c *cluster) each(workloads []workload, when string, choose func(workload) step) {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	var running sync.WaitGroup
	for _, w := range workloads {
		if do := choose(w); do != nil {
			running.Go(func() {
				if err := do(ctx, c.connect(ctx, w.options...)); err != nil {
					c.t.Errorf("%s, %s: %s", w.topic.name, when, err)
				}
			})
		}
	}
	if running.Wait(); c.t.Failed() {
		c.t.FailNow()
	}
}

// cutUnderLoad cuts the power once every workload has had something acknowledged and wait has returned. It returns the number of
// finished rounds. Workloads that sync the volume go on until the cut only if whileRolling is set.
func (c *cluster) cutUnderLoad(workloads []workload, wait func(), whileRolling bool) int64 {
	const minRounds = 4
	var (
		running, warmingUp sync.WaitGroup
		rounds             atomic.Int64
		cut                atomic.Bool
	)
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*patience)
	defer func() {
		cut.Store(true)
		cancel()
		running.Wait()
	}()
	for _, w := range workloads {
		if w.round == nil {
			continue
		}
		warmingUp.Add(1)
		running.Go(func() {
			cl, warm := c.connect(ctx, w.options...), sync.OnceFunc(warmingUp.Done)
			defer warm()
			for n := 1; !cut.Load(); n++ {
				if err := w.round(ctx, cl); err != nil {
					if !cut.Load() {
						c.t.Errorf("%s, under load: %s", w.topic.name, err)
					}
					return
				}
				if rounds.Add(1); n == minRounds {
					warm()
				}
				if n == minRounds && w.syncsVolume && !whileRolling {
					return
				}
				time.Sleep(rand.N(20 * time.Millisecond))
			}
		})
	}
	warmingUp.Wait()
	wait()
	c.each(workloads, "before a cut", func(w workload) step { return w.late })
	c.each(workloads, "before a cut", func(w workload) step { return w.last })
	cut.Store(true)
	c.cutPower()
	return rounds.Load()
}
