package balancer

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
)

const (
	gib    = 1 << 30
	plenty = 1 << 60
)

// openBrokers numbers one broker for each rack from 1.
func openBrokers(racks ...string) (c Cluster) {
	for i, rack := range racks {
		c.Brokers = append(c.Brokers, Broker{int32(i + 1), rack, Open, plenty, false})
	}
	return c
}

func (c *Cluster) add(topic string, count int, size, rate int64, replicas ...int32) {
	for range count {
		tp := model.TopicPartition{Topic: topic, Partition: int32(len(c.Partitions))}
		c.Partitions = append(c.Partitions, Partition{TopicPartition: tp, Replicas: replicas, Bytes: size, Rate: rate})
	}
}

func (c *Cluster) racks(replicas []int32) int {
	racks := map[string]bool{}
	for _, id := range replicas {
		racks[c.Brokers[id-1].Rack] = true
	}
	return len(racks)
}

func randomReplicas(r *rand.Rand, brokers, factor int) (ids []int32) {
	for _, i := range r.Perm(brokers)[:min(factor, brokers)] {
		ids = append(ids, int32(i+1))
	}
	return ids
}

func randomCluster(r *rand.Rand) (c Cluster) {
	brokers, racks := 1+r.IntN(9), 1+r.IntN(4)
	for i := range brokers {
		mode := []Mode{Open, Open, Open, Open, Closed, Draining}[r.IntN(6)]
		c.Brokers = append(c.Brokers, Broker{int32(i + 1), fmt.Sprint(r.IntN(racks)), mode, plenty, r.IntN(8) == 0})
	}
	used := 1 + r.IntN(brokers)
	for i := range r.IntN(60) {
		c.add(fmt.Sprint("t", r.IntN(5)), 1, r.Int64N(1<<r.IntN(36)), r.Int64N(1<<r.IntN(26)), randomReplicas(r, used, 1+r.IntN(4))...)
		c.Partitions[i].Pinned, c.Partitions[i].Degraded = r.IntN(10) == 0, r.IntN(10) == 0
	}
	return c
}

func TestPlansAreSafe(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 1))
		c := randomCluster(r)
		for i := range c.Brokers {
			c.Brokers[i].Room = r.Int64N(1 << (25 + r.IntN(20)))
		}
		o := Options{r.IntN(30), r.IntN(2) * r.IntN(10), r.IntN(2) * r.IntN(4), r.IntN(5) == 0}
		moves, stuck := Plan(c, o)
		draining := func(id int32) bool { return c.Brokers[id-1].Mode == Draining }
		copied, optional := map[int32]int64{}, 0
		for _, m := range moves {
			p := c.Partitions[m.Partition]
			require.False(t, p.Pinned, seed)
			require.Len(t, slices.Compact(slices.Sorted(slices.Values(m.To))), len(m.To), seed)
			for _, id := range m.Added() {
				copied[id] += p.Bytes
				require.Equal(t, Open, c.Brokers[id-1].Mode, seed)
				require.LessOrEqual(t, copied[id], c.Brokers[id-1].Room, seed)
			}
			if len(m.From) == len(m.To) && !slices.ContainsFunc(m.From, draining) {
				optional++
				require.False(t, p.Degraded || o.OnlyRequired, seed)
				require.GreaterOrEqual(t, c.racks(m.To), c.racks(m.From), seed)
			}
		}
		require.LessOrEqual(t, optional, cmp.Or(o.MaxMoves, optional), seed)
		for i, p := range c.After(moves).Partitions {
			done := len(p.Replicas) == cmp.Or(o.ReplicationFactor, len(c.Partitions[i].Replicas)) && !slices.ContainsFunc(p.Replicas, draining)
			require.Equal(t, !done && !p.Pinned, slices.Contains(stuck, p.TopicPartition), seed)
		}
	}
}

func TestPlansAreStable(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 2))
		c, o := randomCluster(r), Options{TolerancePercent: r.IntN(30)}
		before := fmt.Sprint(c)
		moves, _ := Plan(c, o)
		require.Equal(t, before, fmt.Sprint(c), seed)
		again, _ := Plan(c.After(moves), o)
		require.Empty(t, again, seed)
		slices.Reverse(c.Brokers)
		slices.Reverse(c.Partitions)
		again, _ = Plan(c, o)
		require.Equal(t, moves, again, seed)
	}
}

func TestDemotedBrokerCountsForNoLeadersAndKeepsItsPlace(t *testing.T) {
	c := openBrokers("", "", "")
	c.Brokers[2].Demoted = true
	c.add("others", 10, gib, 0, 1, 3, 2)
	c.add("its own", 2, gib, 0, 3, 1, 2)
	require.Equal(t, 12, c.Usage()[1].Leaders)
	moves, _ := Plan(c, Options{})
	after := c.After(moves)
	usage := after.Usage()
	require.Equal(t, []int{6, 6, 0}, []int{usage[1].Leaders, usage[2].Leaders, usage[3].Leaders})
	for _, p := range after.Partitions {
		require.Equal(t, p.Topic == "its own", p.Replicas[0] == 3, p)
	}
}

// grownCluster has partitions of many sizes on the first two thirds of its brokers.
func grownCluster(r *rand.Rand, brokers, partitions int) Cluster {
	c := openBrokers(make([]string, brokers)...)
	for i := range partitions {
		c.add(fmt.Sprint("t", i/12), 1, int64(r.ExpFloat64()*gib), int64(r.ExpFloat64()*1e6), randomReplicas(r, brokers*2/3, 3)...)
	}
	return c
}

func TestPlansEvenOutEveryMeasureAndCopyLittle(t *testing.T) {
	for seed := range uint64(20) {
		c := grownCluster(rand.New(rand.NewPCG(seed, 3)), 9, 450)
		moves, _ := Plan(c, Options{TolerancePercent: 10})
		var size, rate int64
		for _, p := range c.Partitions {
			size, rate = size+3*p.Bytes, rate+3*p.Rate
		}
		usage := c.After(moves).Usage()
		require.Len(t, usage, 9)
		for _, u := range usage {
			require.InEpsilon(t, 150, u.Replicas, 0.1, seed)
			require.InEpsilon(t, 50, u.Leaders, 0.1, seed)
			require.InEpsilon(t, size/9, u.Bytes, 0.1, seed)
			require.InEpsilon(t, rate/9, u.Rate, 0.1, seed)
		}
		require.Less(t, CostOf(moves, 0).Bytes, size/3*11/10, "the new brokers need a third; seed %d", seed)
	}
}

// evenZones is a balanced cluster in three racks, with topics of mixed sizes.
func evenZones(r *rand.Rand, brokers int, writes bool) Cluster {
	c := openBrokers(slices.Repeat([]string{"a", "b", "c"}, brokers/3)...)
	for topic := 0; len(c.Partitions) < 40*brokers; topic++ {
		size := r.ExpFloat64() * float64(int64(gib)>>r.IntN(6))
		rate := 0.0
		if writes {
			rate = size * r.Float64() / 1000
		}
		for range []int{1, 3, 6, 12, 24, 48}[r.IntN(6)] {
			var replicas []int32
			for _, rack := range r.Perm(3) {
				replicas = append(replicas, int32(3*r.IntN(brokers/3)+rack+1))
			}
			c.add(fmt.Sprint("t", topic), 1, int64(size*(0.8+0.4*r.Float64())), int64(rate), replicas...)
		}
	}
	moves, _ := Plan(c, Options{TolerancePercent: 10})
	return c.After(moves)
}

func TestGrowingCopiesLittleMoreThanTheShareOfTheNewBrokers(t *testing.T) {
	for _, old := range []int{12, 48} {
		for seed := range uint64(2) {
			c := evenZones(rand.New(rand.NewPCG(seed, 4)), old, seed%2 == 1)
			c.Brokers = openBrokers(slices.Repeat([]string{"a", "b", "c"}, old/3+1)...).Brokers
			var total int64
			for _, p := range c.Partitions {
				total += 3 * p.Bytes
			}
			share := float64(total) / float64(len(c.Brokers))
			moves, _ := Plan(c, Options{TolerancePercent: 10})
			require.LessOrEqual(t, float64(CostOf(moves, 0).Bytes)/(3*share), 1.2, "%d brokers, seed %d", old, seed)
			usage := c.After(moves).Usage()
			for _, b := range c.Brokers {
				require.InEpsilon(t, share, usage[b.ID].Bytes, 0.1, "%d brokers, seed %d", old, seed)
				require.InEpsilon(t, 3*len(c.Partitions)/len(c.Brokers), usage[b.ID].Replicas, 0.1, "%d brokers, seed %d", old, seed)
			}
		}
	}
}

func TestBoundedPlanGivesANewBrokerLargeReplicasFirst(t *testing.T) {
	c := openBrokers("", "", "", "")
	c.add("large", 40, gib, 0, 1, 2, 3)
	c.add("tiny", 400, 1000, 0, 1, 2, 3)
	moves, _ := Plan(c, Options{TolerancePercent: 10, MaxMoves: 20})
	require.Len(t, moves, 20)
	require.EqualValues(t, 20*gib, c.After(moves).Usage()[4].Bytes)
}

func TestBusyPartitionsAreSpreadWhereBrokersHoldAlmostNoData(t *testing.T) {
	for _, idle := range []int{12, 30, 60} {
		c := openBrokers("", "", "")
		c.add("t", 3, 30_000, 3000, 1)
		c.add("t", idle, 2000, 0, 1)
		moves, _ := Plan(c, Options{TolerancePercent: 10, MaxMoves: 2})
		for _, b := range c.Brokers {
			require.EqualValues(t, 3000, c.After(moves).Usage()[b.ID].Rate, "broker %d, beside %d idle partitions", b.ID, idle)
		}
	}
}

func TestNewBrokerGetsItsShareOfEachTopic(t *testing.T) {
	c := openBrokers("", "", "", "")
	c.add("a", 8, gib, 0, 1, 2, 3)
	c.add("b", 8, gib, 0, 1, 2, 3)
	moves, _ := Plan(c, Options{})
	added := map[string]int{}
	for _, m := range moves {
		added[m.Topic] += len(m.Added())
	}
	require.Equal(t, map[string]int{"a": 6, "b": 6}, added)
	for _, u := range c.After(moves).Usage() {
		require.Equal(t, Usage{12, 4, 12 * gib, 0}, u)
	}
}

func TestEqualCountsAreBalancedBySizeAndRate(t *testing.T) {
	for _, heavy := range []Usage{{2, 2, gib, 0}, {2, 2, 0, 10 << 20}} {
		c := openBrokers("", "")
		c.add("heavy", 2, heavy.Bytes, heavy.Rate, 1)
		c.add("light", 2, 0, 0, 2)
		moves, _ := Plan(c, Options{TolerancePercent: 10})
		require.Equal(t, map[int32]Usage{1: heavy, 2: heavy}, c.After(moves).Usage())
	}
}

func TestSmallDifferencesMoveNothing(t *testing.T) {
	c := openBrokers("", "")
	c.add("a", 52, 1000, 100, 1)
	c.add("b", 48, 0, 0, 2)
	moves, _ := Plan(c, Options{TolerancePercent: 10})
	require.Empty(t, moves)
}

func TestRacksComeBeforeLoad(t *testing.T) {
	c := openBrokers("a", "a", "a", "b")
	c.add("t", 6, gib, 0, 1, 2)
	moves, _ := Plan(c, Options{})
	for id, want := range map[int32]int{1: 2, 2: 2, 3: 2, 4: 6} {
		require.Equal(t, want, c.After(moves).Usage()[id].Replicas)
	}
}

func TestCostFollowsTheBusiestBroker(t *testing.T) {
	moves := []Move{
		{From: []int32{1}, To: []int32{3}, Bytes: 600, Rate: 10},
		{From: []int32{2}, To: []int32{2, 3}, Bytes: 400, Rate: 10},
		{From: []int32{1, 2}, To: []int32{2, 1}, Bytes: 9000, Rate: 9000},
	}
	require.Equal(t, Cost{2, 1000, 2, 0, 10}, CostOf(moves, 120))
	require.Equal(t, Cost{2, 1000, 2, 0, -1}, CostOf(moves, 20))
	require.Equal(t, Cost{2, 1000, 2, 0, 0}, CostOf(moves, 0))
	for i := range moves {
		moves[i].ReadTwice = moves[i].Added()
	}
	require.Equal(t, Cost{2, 1000, 2, 1000, 20}, CostOf(moves, 120))
}

func BenchmarkPlan(b *testing.B) {
	for _, partitions := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(partitions), func(b *testing.B) {
			c := grownCluster(rand.New(rand.NewPCG(1, 1)), 30, partitions)
			for b.Loop() {
				Plan(c, Options{TolerancePercent: 10})
			}
		})
	}
}
