package monitoring

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/admin"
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

	descTopicLag     = lagFamily.add("kbroker_consumer_lag", "Offsets that a group has yet to read, summed over all partitions of a topic in which it has a commit."+lagBound, "group", "topic")
	descPartitionLag = lagFamily.add("kbroker_consumer_partition_lag", "Offsets that a group has yet to read in a partition. Without a commit there, the whole partition counts."+lagBound, "group", "topic", "partition")
	descCommitted    = lagFamily.add("kbroker_consumer_committed_offset", "Offset that a group has committed for a partition."+lagBound, "group", "topic", "partition")
	descSubscribed   = lagFamily.add("kbroker_consumer_subscribed", "1 if members of a group are subscribed to a topic in which it has a commit, and otherwise 0."+lagBound, "group", "topic")
	descOmitted      = lagFamily.add("kbroker_consumer_lag_omitted_partitions", "Partitions of groups whose lag is not reported, because the partition's leader gave no answer (unavailable) or there are too many series (limit).", "reason")
)

// Lag is a prometheus.Collector of the lag of the groups that one broker coordinates. Its functions are called concurrently.
type Lag struct {
	// Commits returns the offsets of those groups. Lag may reorder the slice.
	Commits func(context.Context) []offsets.TopicCommits
	// Ranges leaves out the partitions that are unavailable.
	Ranges func(context.Context, map[model.TopicPartition]struct{}) map[model.TopicPartition]Range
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
	wanted, topics := map[model.TopicPartition]struct{}{}, map[string]bool{}
	for i, c := range commits {
		if i >= maxLagSeries {
			overLimit += c.TopicPartitions
		} else if !topics[c.Topic] {
			topics[c.Topic] = true
			for p := range int32(c.TopicPartitions) {
				wanted[model.TopicPartition{Topic: c.Topic, Partition: p}] = struct{}{}
			}
		}
	}
	s, ranges, room := scrape(ch), l.Ranges(ctx, wanted), maxLagSeries
	for _, c := range commits[:min(len(commits), maxLagSeries)] {
		byPartition := c.TopicPartitions <= room
		if byPartition {
			room -= c.TopicPartitions
		} else {
			overLimit += c.TopicPartitions
		}
		unavailable += s.lag(c, ranges, byPartition)
	}
	s.gauge(descOmitted, int64(unavailable), "unavailable")
	s.gauge(descOmitted, int64(overLimit), "limit")
}

// lag reports one group's lag in one topic, and returns the number of partitions that ranges lacks.
func (s scrape) lag(c offsets.TopicCommits, ranges map[model.TopicPartition]Range, byPartition bool) (unavailable int) {
	group, commits := groupLabel(c.Group), slices.Repeat([]int64{-1}, c.TopicPartitions)
	for _, p := range c.Partitions {
		if int(p.Partition) < len(commits) {
			commits[p.Partition] = p.Offset
		}
	}
	var sum admin.Figure
	for p, committed := range commits {
		lag := int64(-1)
		if r, known := ranges[model.TopicPartition{Topic: c.Topic, Partition: int32(p)}]; known {
			lag = admin.Lag(committed, r.Start, r.RecordsEnd)
		}
		sum.Add(lag)
		if byPartition && committed >= 0 {
			s.gauge(descCommitted, committed, group, c.Topic, strconv.Itoa(p))
		}
		if byPartition && lag >= 0 {
			s.gauge(descPartitionLag, lag, group, c.Topic, strconv.Itoa(p))
		}
	}
	if sum.Unknown == 0 { // monitoring.O3
		s.gauge(descTopicLag, sum.Sum, group, c.Topic)
	}
	subscribed := int64(0)
	if c.Subscribed {
		subscribed = 1
	}
	s.gauge(descSubscribed, subscribed, group, c.Topic)
	return sum.Unknown
}

// groupLabel turns a group id into a label value. An id may be any 32 KiB of bytes, but Prometheus requires UTF-8. The checksum
// keeps altered ids apart.
func groupLabel(id string) string {
	if len(id) <= maxLabelBytes && utf8.ValidString(id) {
		return id
	}
	return fmt.Sprintf("%s#%08x", strings.ToValidUTF8(id[:min(len(id), maxLabelBytes)], "?"), crc32.ChecksumIEEE([]byte(id)))
}
