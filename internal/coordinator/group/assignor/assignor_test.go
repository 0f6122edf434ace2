package assignor

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
)

func randomGroup(rng *rand.Rand, subscriptions int) *Group {
	g := &Group{Subscriptions: make([][]Topic, subscriptions), Members: make([]Member, subscriptions+rng.IntN(12))}
	for id := range byte(5) {
		t := Topic{model.UUID{id}, 1 + rng.Int32N(20)}
		for s := range g.Subscriptions {
			if rng.IntN(3) > 0 {
				g.Subscriptions[s] = append(g.Subscriptions[s], t)
			}
		}
	}
	for i := range g.Members {
		g.Members[i].Subscription = i % subscriptions
		for range rng.IntN(20) { // Some are repeated, unsubscribed or out of range.
			g.Members[i].Previous = append(g.Members[i].Previous, model.PartitionID{Topic: model.UUID{byte(rng.IntN(6))}, Partition: rng.Int32N(22) - 1})
		}
	}
	return g
}

func (g *Group) subscribes(member int, p model.PartitionID) bool {
	return slices.ContainsFunc(g.Subscriptions[g.Members[member].Subscription], func(t Topic) bool { return t.ID == p.Topic })
}

// keep makes a result the previous target, and counts the partitions that left a member.
func (g *Group) keep(result [][]model.PartitionID) (moved int) {
	for i := range g.Members {
		for _, p := range g.Members[i].Previous {
			if !slices.Contains(result[i], p) {
				moved++
			}
		}
		g.Members[i].Previous = result[i]
	}
	return moved
}

// assignor.A1
func TestEveryPartitionGoesToOneSubscriber(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 200 {
		g, want := randomGroup(rng, 1+rng.IntN(5)), map[model.PartitionID]int{}
		for _, topic := range slices.Concat(g.Subscriptions...) {
			for i := range topic.Partitions {
				want[model.PartitionID{Topic: topic.ID, Partition: i}] = 1
			}
		}
		for _, result := range [][][]model.PartitionID{Uniform(g), Range(g)} {
			got := map[model.PartitionID]int{}
			for m, partitions := range result {
				for _, p := range partitions {
					require.True(t, g.subscribes(m, p))
					got[p]++
				}
			}
			require.Equal(t, want, got)
		}
	}
}

// assignor.A2
func TestUniformIsBalancedAndStable(t *testing.T) {
	rng := rand.New(rand.NewPCG(2, 2))
	for range 300 {
		g := randomGroup(rng, 1+rng.IntN(5))
		result := Uniform(g)
		for _, rich := range result {
			for m, poor := range result {
				require.False(t, len(rich) > len(poor)+1 && slices.ContainsFunc(rich, func(p model.PartitionID) bool { return g.subscribes(m, p) }))
			}
		}
		g.keep(result)
		require.Zero(t, g.keep(Uniform(g)))
	}
}

// assignor.A3
func TestUniformMovesTheMinimum(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 3))
	for range 200 {
		g := randomGroup(rng, 1)
		g.keep(Uniform(g))
		g.Members = slices.Insert(g.Members, rng.IntN(len(g.Members)), Member{})
		result := Uniform(g)
		require.Equal(t, len(slices.Concat(result...))/len(g.Members), g.keep(result), "only the newcomer's share moves")
		g.Members = g.Members[1:]
		require.Zero(t, g.keep(Uniform(g)), "the others lose nothing when a member leaves")
	}
}

// assignor.A4. The counts are those of Kafka 4.4.0.
func TestTwoTopicsForFourMembers(t *testing.T) {
	a, b := model.UUID{1}, model.UUID{2}
	g := &Group{Subscriptions: [][]Topic{{{a, 3}, {b, 3}}}, Members: make([]Member, 4)}
	require.Equal(t, [][]model.PartitionID{{at(a, 0), at(b, 0)}, {at(a, 1), at(b, 1)}, {at(a, 2), at(b, 2)}, nil}, Range(g))
	require.Equal(t, [][]model.PartitionID{{at(a, 0), at(b, 0)}, {at(a, 1), at(b, 1)}, {at(a, 2)}, {at(b, 2)}}, Uniform(g))
}

// BenchmarkUniform assigns 50,000 partitions of 1,000 topics to 10,000 members.
func BenchmarkUniform(b *testing.B) {
	for _, subscriptions := range []int{1, 100} {
		g := &Group{Subscriptions: make([][]Topic, subscriptions), Members: make([]Member, 10_000)}
		for i := range g.Members {
			g.Members[i].Subscription = i % subscriptions
		}
		for s := range subscriptions {
			for id := s * 10; id < 1000; id++ {
				g.Subscriptions[s] = append(g.Subscriptions[s], Topic{model.UUID{byte(id), byte(id >> 8)}, 50})
			}
		}
		b.Run(fmt.Sprint("subscriptions=", subscriptions), func(b *testing.B) {
			for b.Loop() {
				Uniform(g)
			}
		})
	}
}

func at(topic model.UUID, partition int32) model.PartitionID {
	return model.PartitionID{Topic: topic, Partition: partition}
}
