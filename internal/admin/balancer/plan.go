package balancer

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
)

// Mode is what may happen to the replicas of a broker.
type Mode int

const (
	// Closed brokers keep their replicas and get no new ones.
	Closed Mode = iota
	// Open brokers share the load equally.
	Open
	// Draining brokers give up all their replicas.
	Draining
)

// Broker is a place for replicas. Brokers without a rack count as one rack.
type Broker struct {
	ID   int32
	Rack string
	Mode Mode
	// Room is the number of bytes that the plan may copy to the broker.
	Room int64
	// A demoted broker leads only where all replicas are demoted.
	Demoted bool
}

// Partition is the present assignment of a partition and the load of one of its replicas.
type Partition struct {
	model.TopicPartition
	// Replicas is not empty and begins with the preferred leader. A broker that Cluster does not list counts as closed.
	Replicas []int32
	Bytes    int64
	Rate     int64 // bytes written per second
	// A pinned partition never moves. A degraded one makes only required moves. Both count as load.
	Pinned, Degraded bool
}

// Cluster is the input of a plan.
type Cluster struct {
	Brokers    []Broker
	Partitions []Partition
}

// Options steers a plan. The zero value balances as evenly as possible.
type Options struct {
	// TolerancePercent is the difference between two brokers that is left alone, in percent of the mean.
	TolerancePercent int
	// MaxMoves bounds the number of partitions that change. It does not hold back required moves. 0 means no bound.
	MaxMoves int
	// ReplicationFactor is the number of replicas for the partitions that are not pinned. 0 keeps the present one.
	ReplicationFactor int
	// OnlyRequired leaves alone the partitions that do not have to move.
	OnlyRequired bool
}

// Reasons for a move.
const (
	ReasonDrain   = "drain"
	ReasonFactor  = "replication factor"
	ReasonRacks   = "racks"
	ReasonLoad    = "load"
	ReasonLeaders = "leaders"
)

// Move is a new assignment. Its JSON is an entry of the file that kafka-reassign-partitions reads.
type Move struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from"`
	To        []int32 `json:"replicas"`
	Bytes     int64   `json:"bytes"`          // of one replica
	Rate      int64   `json:"bytesPerSecond"` // written to the partition
	Reason    string  `json:"reason,omitempty"`
	// ReadTwice are the added brokers that may read the log a second time, to verify their copy.
	ReadTwice []int32 `json:"readTwice,omitempty"`
	// InSync are the replicas that get new records, beginning with the leader. If it is empty, From stands for them.
	InSync []int32 `json:"-"`
	// Queued is set while the move waits for its turn.
	Queued bool `json:"-"`
}

func (m *Move) sources() []int32 {
	if len(m.InSync) == 0 {
		return m.From
	}
	return m.InSync
}

// Key returns the partition.
func (m *Move) Key() model.TopicPartition {
	return model.TopicPartition{Topic: m.Topic, Partition: m.Partition}
}

// Added returns the brokers that have to copy the partition.
func (m *Move) Added() []int32 {
	return slices.DeleteFunc(slices.Clone(m.To), func(id int32) bool { return slices.Contains(m.From, id) })
}

// Plan returns the moves in order of topic and partition. stuck lists the partitions with a required move that no broker can
// take.
func Plan(c Cluster, o Options) (moves []Move, stuck []model.TopicPartition) {
	s := newSearch(c, o)
	for _, p := range s.movable {
		if !s.makeRequiredMoves(p) {
			stuck = append(stuck, p.TopicPartition)
		}
	}
	if !o.OnlyRequired {
		s.repeat(s.spreadOverRacks)
		s.rescale()
		s.fillUnderloaded()
		s.repeat(func(p *partition) bool { return s.shiftReplica(p, s.open, s.isDirect) })
		s.repeat(func(p *partition) bool { return s.shiftReplica(p, s.open, nil) })
	}
	s.countLeaders()
	s.repeat(s.shiftLeader)

	moves = []Move{}
	for _, p := range s.movable {
		to := make([]int32, len(p.on))
		for i, b := range p.on {
			to[i] = b.ID
		}
		if !slices.Equal(to, p.Replicas) {
			moves = append(moves, Move{Topic: p.Topic, Partition: p.TopicPartition.Partition, From: p.Replicas, To: to,
				Bytes: p.Bytes, Rate: p.Rate, Reason: p.reason})
		}
	}
	lists.SortFunc(moves, func(a, b Move) int { return a.Key().Compare(b.Key()) })
	lists.SortFunc(stuck, model.TopicPartition.Compare)
	return moves, stuck
}
