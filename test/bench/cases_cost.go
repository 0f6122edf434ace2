package main

import (
	"fmt"
	"math"
	"regexp"

	"github.com/kbroker/kbroker/test/bench/rawclient"
	"github.com/kbroker/kbroker/test/bench/yardsticks"
)

const (
	// costTarget bounds the CPU time of produce and fetch as a multiple of the older build's.
	costTarget = 1.03
	// costTurns is how often a cluster gets each load. Short turns see the same state of a shared machine.
	costTurns = 16
	// costPairs is the number of pairs of clusters in a round. Two clusters of the same build can differ by five percent for
	// as long as they run, so more turns on one pair would not resolve the target.
	costPairs = 4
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
	{"produce 1 KB batches", smallCostBatch, 2400, false},
	{"fetch 1 KB batches", smallCostBatch, 1000, true},
	{"produce 1 MB batches", largeBatch, 30, false},
	{"fetch 1 MB batches", largeBatch, 150, true},
}

// costBeside compares the CPU time of produce and fetch with another build's. Both clusters of a pair stay up and take
// many short turns at the same work.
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
		loads := costLoads[:last+1]
		spent := make([]series, len(loads))
		for range e.rounds * costPairs {
			if err := e.costOfPair(loads, spent); err != nil {
				return out, err
			}
		}
		for i, l := range loads {
			what := fmt.Sprintf("%s: CPU for each batch (standard error %.3f)", l.title(e.nodes), spent[i].ratioError())
			out = append(out, row{
				id: "cost", what: what, kbroker: mean(spent[i].ours), yardstick: mean(spent[i].theirs), unit: "µs", lower: true, target: costTarget,
			})
		}
	}
	return out, nil
}

// costOfPair starts a cluster of each build, and adds the cost of each load to its series. It takes the mean of the turns,
// because a median would leave out rare work such as a collection.
func (e *env) costOfPair(loads []costLoad, spent []series) error {
	return e.withBothClusters(func(both map[kind]*cluster) error {
		for i, l := range loads {
			turns, err := e.cost(both, l)
			if err != nil {
				return fmt.Errorf("%s: %w", l.name, err)
			}
			spent[i].add(kbrokers, mean(turns.ours))
			spent[i].add(e.beside, mean(turns.theirs))
		}
		return nil
	}, "log.retention.ms=-1", "log.segment.bytes=268435456") // the large batches roll a segment
}

// cost returns the microseconds of CPU time for each batch in every turn.
func (e *env) cost(both map[kind]*cluster, l costLoad) (series, error) {
	records, count := rawclient.Batch(l.batchBytes, 1000), e.scaled(l.count)
	if !l.fetch {
		count = max(1, count/e.nodes)
	}
	turn := func(c *cluster) (int64, error) {
		if l.fetch {
			return fetchRaw(c.leader.addr, c.topic, int32(len(records)), int64(count*len(records)))
		}
		return produceRaw(c.leader.addr, c.topic, records, count, rawclient.ClientWindow)
	}
	for _, c := range both {
		if !l.fetch {
			c.topic = fmt.Sprint("cost-", l.batchBytes)
			if err := c.createTopic(e.ctx, nil, 1); err != nil {
				return series{}, err
			}
			if err := c.awaitWritable(); err != nil {
				return series{}, err
			}
		}
		if _, err := turn(c); err != nil { // not measured: buffers and connections are new
			return series{}, err
		}
	}
	var spent series
	err := (&env{rounds: costTurns}).inTurn(e.brokers(), func(k kind) error {
		if !l.fetch {
			if err := yardsticks.TouchMemory(e.dir, int64(count*len(records)*e.nodes)); err != nil {
				return err
			}
		}
		s, err := e.measure(both[k], func() (int64, error) { return turn(both[k]) })
		spent.add(k, float64(s.cpu.Nanoseconds())/1e3/float64(count))
		return err
	})
	return spent, err
}

// ratioError returns the standard error of the ratio of the two means. The values must be paired.
func (s *series) ratioError() float64 {
	ratio, n, squares := mean(s.ours)/mean(s.theirs), float64(len(s.ours)), 0.0
	for i, ours := range s.ours {
		residual := ours - ratio*s.theirs[i]
		squares += residual * residual
	}
	return math.Sqrt(squares/(n-1)/n) / mean(s.theirs)
}

func mean(v []float64) (m float64) {
	for _, x := range v {
		m += x / float64(len(v))
	}
	return m
}
