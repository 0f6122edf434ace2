package broker

import (
	"fmt"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/replication/isr"
)

var (
	partitionBound = fmt.Sprintf(" A broker reports at most %d partitions, the first by topic name.", maxOffsetSeries)

	descLogStart      = newDesc("kbroker_log_start_offset", "First offset of a partition led here."+partitionBound, "topic", "partition")
	descPartitionSize = newDesc("kbroker_partition_size_bytes",
		"Size of a replica on this broker."+partitionBound+" The rest of a topic is summed up as the partition (other).", "topic", "partition")
	descMissingReplicas = newDesc("kbroker_partition_missing_replicas",
		"Replicas that an under-replicated partition led here lacks, and whether its ISR is above, at or below min.insync.replicas."+partitionBound,
		"topic", "partition", "min_isr")
	descReassigning = newDesc("kbroker_reassigning_partitions", "Partitions led here with a reassignment under way.")
	descFollowerLag = newDesc("kbroker_follower_lag_offsets",
		"Offsets that a broker's replicas lack, summed over the partitions led here. A replica counts once it has fetched from this leader.", "broker")
	descOwnLag = newDesc("kbroker_replica_max_lag_offsets",
		"Largest distance of a follower on this broker from its leader's high watermark, as of its last fetch.")
)

// otherPartitionsLabel stands for the partitions of a topic that have no series of their own.
const otherPartitionsLabel = "(other)"

func newSyncTimes() *prometheus.HistogramVec {
	return prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "kbroker_log_sync_seconds", Help: "Time to sync a log or the journal. Writes with acks=all wait for it, unless their topic has opted out.",
		Buckets: []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30},
	}, []string{"dir"})
}

// collectSizes gives at most limit replicas a series of their own. The sums by topic are right beyond that too.
func (b *Broker) collectSizes(s scrape, limit int) {
	hosted := map[string]*hostedTopic{}
	for _, h := range b.topics() {
		hosted[h.name] = h
	}
	for _, topic := range lists.SortedKeys(hosted) {
		rest, hasRest := int64(0), false
		for _, r := range hosted[topic].all() {
			switch {
			case r == nil || r.Log() == nil:
			case limit > 0:
				s.gauge(descPartitionSize, r.Log().Size(), topic, strconv.Itoa(int(r.Name.Partition)))
				limit--
			default:
				rest, hasRest = rest+r.Log().Size(), true
			}
		}
		if hasRest {
			s.gauge(descPartitionSize, rest, topic, otherPartitionsLabel)
		}
	}
}

// collectLag reports replication from both sides, because a follower that hangs does not learn how far behind it is.
func (b *Broker) collectLag(s scrape) {
	own, followers, now := int64(0), map[int32]int64{}, time.Now()
	for r := range b.replicas {
		switch r.state() {
		case "follower":
			own = max(own, r.catchUpTo.Load()-r.Log().LogEndOffset())
		case "leader":
			r.addFollowerLag(followers, now)
		}
	}
	s.gauge(descOwnLag, own)
	for id, lag := range followers {
		s.gauge(descFollowerLag, lag, strconv.Itoa(int(id)))
	}
}

func (r *hosted) addFollowerLag(byBroker map[int32]int64, now time.Time) {
	r.EachFollower(now, func(f isr.Follower) {
		if f.LogEnd >= 0 {
			byBroker[f.ID] += max(0, r.Log().LogEndOffset()-f.LogEnd)
		}
	})
}
