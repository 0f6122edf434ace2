package monitoring

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator/group/offsets"
)

// These constants bound each lag metric on one broker (monitoring.O4).
const (
	maxLagSeries  = 10_000
	maxLabelBytes = 255
)

var (
	lagFamily family
	lagBound  = fmt.Sprintf(" The group's coordinator reports it, with at most %d series per broker.", maxLagSeries)

	descTopicLag     = lagFamily.add("kbroker_consumer_lag", "Offsets between a group's commits and the high watermarks, summed over a topic's partitions."+lagBound, "group", "topic")
	descPartitionLag = lagFamily.add("kbroker_consumer_partition_lag", "Offsets between a group's commit and the high watermark of a partition."+lagBound, "group", "topic", "partition")
	descCommitted    = lagFamily.add("kbroker_consumer_committed_offset", "Offset that a group has committed for a partition."+lagBound, "group", "topic", "partition")
	descOmitted      = lagFamily.add("kbroker_consumer_lag_omitted_partitions", "Committed offsets whose lag is not reported by partition, because the partition's leader gave no answer (unavailable) or there are too many series (limit).", "reason")
)

// Lag is a prometheus.Collector of the lag of the groups that one broker coordinates. Its functions are called concurrently.
type Lag struct {
	// Commits returns the offsets of those groups. Lag may reorder the slice.
	Commits func(context.Context) []offsets.TopicCommits
	// HighWatermarks leaves out the partitions that are unavailable.
	HighWatermarks func(context.Context, map[model.TopicPartition]struct{}) map[model.TopicPartition]int64
}

// Describe implements prometheus.Collector.
func (*Lag) Describe(ch chan<- *prometheus.Desc) { lagFamily.describe(ch) }

// Collect implements prometheus.Collector. It reads the commits first, so that they cannot overtake the high watermarks.
func (l *Lag) Collect(ch chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), collectTimeout)
	defer cancel()
	commits := l.Commits(ctx)
	// A fixed order keeps the same series within the bound from scrape to scrape.
	lists.SortFunc(commits, func(a, b offsets.TopicCommits) int {
		return cmp.Or(strings.Compare(a.Group, b.Group), strings.Compare(a.Topic, b.Topic))
	})
	var unavailable, overLimit int
	wanted := map[model.TopicPartition]struct{}{}
	for i, c := range commits {
		if i >= maxLagSeries {
			overLimit += len(c.Partitions)
			continue
		}
		for _, p := range c.Partitions {
			wanted[model.TopicPartition{Topic: c.Topic, Partition: p.Partition}] = struct{}{}
		}
	}
	s, ends, room := scrape(ch), l.HighWatermarks(ctx, wanted), maxLagSeries
	for _, c := range commits[:min(len(commits), maxLagSeries)] {
		byPartition := len(c.Partitions) <= room
		if byPartition {
			room -= len(c.Partitions)
		} else {
			overLimit += len(c.Partitions)
		}
		unavailable += s.lag(c, ends, byPartition)
	}
	s.gauge(descOmitted, int64(unavailable), "unavailable")
	s.gauge(descOmitted, int64(overLimit), "limit")
}

// lag reports one group's lag in one topic, and returns the number of partitions that ends lacks.
func (s scrape) lag(c offsets.TopicCommits, ends map[model.TopicPartition]int64, byPartition bool) (unavailable int) {
	group, sum := groupLabel(c.Group), int64(0)
	for _, p := range c.Partitions {
		end, known := ends[model.TopicPartition{Topic: c.Topic, Partition: p.Partition}]
		if !known {
			unavailable++
		}
		lag := max(0, end-p.Offset) // a client may commit any offset
		sum += lag
		if !byPartition {
			continue
		}
		partition := strconv.Itoa(int(p.Partition))
		s.gauge(descCommitted, p.Offset, group, c.Topic, partition)
		if known {
			s.gauge(descPartitionLag, lag, group, c.Topic, partition)
		}
	}
	if unavailable == 0 { // monitoring.O3
		s.gauge(descTopicLag, sum, group, c.Topic)
	}
	return unavailable
}

// groupLabel turns a group id into a label value. An id may be any 32 KiB of bytes, but Prometheus requires UTF-8. The checksum
// keeps altered ids apart.
func groupLabel(id string) string {
	if len(id) <= maxLabelBytes && utf8.ValidString(id) {
		return id
	}
	return fmt.Sprintf("%s#%08x", strings.ToValidUTF8(id[:min(len(id), maxLabelBytes)], "?"), crc32.ChecksumIEEE([]byte(id)))
}
