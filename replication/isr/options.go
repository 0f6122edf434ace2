package isr

import "time"

// UnknownBrokerEpoch is the broker epoch of a fetch that carries none (versions before 15).
const UnknownBrokerEpoch int64 = -1

// Broker is the state of a broker in the cluster image.
type Broker struct {
	Epoch int64
	// Alive means registered and not fenced.
	Alive        bool
	ShuttingDown bool
	// Kafka is set for an Apache Kafka broker, whose fetches carry no incarnation.
	Kafka bool
}

// Cluster looks up brokers in the owner's newest image. It is called under the owner's locks on every advance of the high watermark, so it
// must be fast and must not call back.
type Cluster interface {
	Broker(id int32) Broker
}

// Options are shared by all partitions that a broker leads.
type Options struct {
	// Self is this broker, the leader. SelfEpoch returns its broker epoch, for proposals.
	Self      int32
	SelfEpoch func() int64
	Cluster   Cluster
	// Barred reports whether a replica in a log directory of a live broker must stay out of the ISR (isr.R13). It is called like
	// Cluster and may be nil.
	Barred func(broker int32, directory [16]byte, belowMinInSync bool) bool
	// Slow reports whether a broker may join only an ISR that is too small or has a single member. It is called like Cluster and
	// may be nil.
	Slow func(broker int32) bool
	// Lag is replica.lag.time.max.ms.
	Lag time.Duration
	// Base is earlier than every time passed in, for example the start of the process. Times are stored relative to it.
	Base time.Time
}

// Replica is a member of the assignment.
type Replica struct {
	ID int32
	// Incarnation is the number that the controller gave this copy (isr.R9).
	Incarnation int64
	// Released is set while compaction no longer waits for the replica. It must not fetch then (isr.R11).
	Released bool
	// Directory is the id of its log directory, for Options.Barred.
	Directory [16]byte
}

// Assignment is the state of the partition in the cluster image.
type Assignment struct {
	LeaderEpoch, PartitionEpoch int32
	// Replicas is the whole assignment, those being added and removed and the leader included.
	Replicas []Replica
	// ISR includes the leader.
	ISR []int32
}
