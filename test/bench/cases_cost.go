package main

import (
	"errors"
	"fmt"
	"regexp"
)

const (
	// costTarget bounds the CPU time of produce and fetch as a multiple of the older build's.
	costTarget = 1.03
	// costTurns is how often each build gets each load. Short turns see the same state of a shared machine.
	costTurns = 16
	// smallCostBatch is the size in bytes of a batch with one record.
	smallCostBatch = 1000
)

// costLoad is the work of one turn on one node. Three nodes get a third of each produce.
type costLoad struct {
	name string
	// batchBytes is the size of a batch, and count the number of batches that are written, or read.
	batchBytes, count int
	fetch             bool
}

func (l costLoad) title(nodes int) string { return fmt.Sprintf("%s, RF=%d", l.name, nodes) }

// costLoads puts each fetch behind the produce that writes its log.
var costLoads = []costLoad{
	{"produce 1 KB batches", smallCostBatch, 9000, false},
	{"fetch 1 KB batches", smallCostBatch, 4000, true},
	{"produce 1 MB batches", largeBatch, 120, false},
	{"fetch 1 MB batches", largeBatch, 500, true},
}

// costBeside compares the CPU time of produce and fetch with another build's. Both clusters stay up and take many short
// turns at the same work.
func costBeside(e *env) (out rows, err error) {
	match, err := regexp.Compile(*onlyCells)
	if err != nil {
		return nil, fmt.Errorf("-cells: %w", err)
	}
	for _, e.nodes = range []int{1, clusterNodes} {
		last := -1 // a fetch needs the loads before it
		for i, l := range costLoads {
			if match.MatchString(l.title(e.nodes)) {
				last = i
			}
		}
		if last < 0 {
			continue
		}
		err = errors.Join(err, e.withBothClusters(func(both map[kind]*cluster) error {
			for _, l := range costLoads[:last+1] {
				r, err := e.cost(both, l)
				if err != nil {
					return fmt.Errorf("%s: %w", l.name, err)
				}
				out = append(out, r)
			}
			return nil
		}, "log.retention.ms=-1"))
	}
	return out, err
}

// cost compares the sums of all turns, because a median would leave out rare work such as a collection.
func (e *env) cost(both map[kind]*cluster, l costLoad) (row, error) {
	records, count := batch(l.batchBytes, 1000), e.scaled(l.count)
	if !l.fetch {
		count = max(1, count/e.nodes)
	}
	turn := func(c *cluster) (int64, error) {
		if l.fetch {
			return fetchRaw(c.leader.addr, c.topic, int32(len(records)), int64(count*len(records)))
		}
		return produceRaw(c.leader.addr, c.topic, records, count, clientWindow)
	}
	for _, c := range both {
		if !l.fetch {
			c.topic = fmt.Sprint("cost-", l.batchBytes)
			if err := c.createTopic(e.ctx, nil, 1); err != nil {
				return row{}, err
			}
			if err := c.awaitWritable(); err != nil {
				return row{}, err
			}
		}
		if _, err := turn(c); err != nil { // not measured: buffers and connections are new
			return row{}, err
		}
	}
	var spent series
	err := (&env{rounds: costTurns}).inTurn(e.brokers(), func(k kind) error {
		if !l.fetch {
			if err := touchMemory(e.dir, int64(count*len(records)*e.nodes)); err != nil {
				return err
			}
		}
		s, err := e.measure(both[k], func() (int64, error) { return turn(both[k]) })
		spent.add(k, float64(s.cpu.Nanoseconds())/1e3/float64(count))
		return err
	})
	what := l.title(e.nodes) + ": CPU for each batch"
	return row{id: "cost", what: what, kbroker: mean(spent.ours), yardstick: mean(spent.theirs), unit: "µs", lower: true, target: costTarget}, err
}

func mean(v []float64) (m float64) {
	for _, x := range v {
		m += x / float64(len(v))
	}
	return m
}
