package monitoring

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/protocol/private"
)

var (
	tombstoneFamily family

	descMissedTombstones = tombstoneFamily.add("kbroker_consumer_missed_tombstones_partitions",
		"Partitions in which tombstones were removed before a group had read them."+lagBound, "group", "topic")
	descStaleGroup = tombstoneFamily.add("kbroker_consumer_stale_partitions",
		"Partitions in which a group has missed tombstones and has read on, until that is acknowledged."+lagBound, "group", "topic")
	descStaleClients = tombstoneFamily.add("kbroker_compaction_stale_clients",
		"Clients that have read on below removed tombstones in partitions that this broker leads, until that is acknowledged.", "topic")
	descTombstoneHold = tombstoneFamily.add("kbroker_consumer_tombstone_hold_seconds",
		"How long a group in compaction.coordination.groups has kept a tombstone past its delete horizon."+lagBound, "group", "topic")
	descOmittedReaders = tombstoneFamily.add("kbroker_consumer_tombstone_omitted_series",
		"Pairs of a group and a topic that the metrics about tombstones leave out, because there are too many. They are the least urgent.")
)

// Tombstones is a prometheus.Collector of the tombstones that the groups of one broker have not read.
type Tombstones struct {
	// Readers lists those groups, the most urgent first.
	Readers func(context.Context, *private.DescribeReadersRequest) ([]private.Reader, error)
}

// Describe implements prometheus.Collector.
func (Tombstones) Describe(ch chan<- *prometheus.Desc) { tombstoneFamily.describe(ch) }

// Collect implements prometheus.Collector.
func (t Tombstones) Collect(ch chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), collectTimeout)
	defer cancel()
	found, _ := t.Readers(ctx, &private.DescribeReadersRequest{Clients: true}) // the groups of the other shards are still worth showing
	type pair struct{ group, topic string }
	type summary struct{ heldMs, missed, stale int64 }
	var order []pair
	summaries, nowMs := map[pair]summary{}, time.Now().UnixMilli()
	for _, r := range found {
		if r.Client.IsClient() || r.Grade == reading.Possible && r.DueMs == 0 {
			continue
		}
		key := pair{r.Group, r.Topic}
		sum, known := summaries[key]
		if !known {
			order = append(order, key)
		}
		if r.Held && r.DueMs != 0 {
			sum.heldMs = max(sum.heldMs, nowMs-r.DueMs)
		}
		if r.Grade == reading.Stale {
			sum.stale++
		}
		if r.Grade > reading.Possible {
			sum.missed++
		}
		summaries[key] = sum
	}
	s := scrape(ch)
	for _, key := range order[:min(len(order), maxLagSeries)] {
		sum, group := summaries[key], groupLabel(key.group)
		if sum.heldMs > 0 {
			s.gauge(descTombstoneHold, sum.heldMs/1000, group, key.topic)
		}
		if sum.stale > 0 {
			s.gauge(descStaleGroup, sum.stale, group, key.topic)
		}
		if sum.missed > 0 {
			s.gauge(descMissedTombstones, sum.missed, group, key.topic)
		}
	}
	s.gauge(descOmittedReaders, int64(max(len(order)-maxLagSeries, 0)))
	collectStaleClients(s, found)
}

// collectStaleClients has no label for the client, because client ids are often random.
func collectStaleClients(s scrape, found []private.Reader) {
	byTopic := map[string]map[reading.Reader]bool{}
	for _, r := range found {
		if r.Client.IsClient() && r.Grade >= reading.Skipped {
			if byTopic[r.Topic] == nil {
				byTopic[r.Topic] = map[reading.Reader]bool{}
			}
			byTopic[r.Topic][r.Client] = true
		}
	}
	for topic, clients := range byTopic {
		s.gauge(descStaleClients, int64(len(clients)), topic)
	}
}
