package broker

import (
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/stragglers"
	"github.com/kbroker/kbroker/internal/tier/reader"
	"github.com/kbroker/kbroker/replication/isr"
)

// stats holds the counters of the hot paths. The other metrics are computed for each scrape.
type stats struct {
	bytesIn, bytesOut, bytesReplicated atomic.Int64
	parkedProduces, parkedFetches      atomic.Int64
	isrShrinks, isrExpands             atomic.Int64
	// trackedTopics counts the topics with their own traffic counters. The rest share otherTopics.
	trackedTopics atomic.Int32
	otherTopics   traffic
	syncTimes     *prometheus.HistogramVec
	stragglers    stragglers.Tally
}

// descs lists the metrics of this package. docs/reference/metrics.md is generated from their descriptions.
var descs []*prometheus.Desc

func newDesc(name, help string, labels ...string) *prometheus.Desc {
	d := prometheus.NewDesc(name, help, labels, nil)
	descs = append(descs, d)
	return d
}

var (
	descBytesIn    = newDesc("kbroker_produced_bytes_total", "Record bytes received by Produce, before validation.")
	descBytesOut   = newDesc("kbroker_fetched_bytes_total", "Record bytes in Fetch responses to consumers and followers.")
	descReplicated = newDesc("kbroker_replicated_bytes_total", "Record bytes that this broker has fetched from leaders.")
	descPaused     = newDesc("kbroker_background_pause_seconds_total", "Pauses of background transfers in favor of small writes; see background.io.bytes.per.second.")
	descParked     = newDesc("kbroker_purgatory_requests", "Requests that wait for data or for replication, by kind.", "kind")

	descPartitions      = newDesc("kbroker_partitions", "Replicas on this broker: leader, follower or offline.", "state")
	descUnderReplicated = newDesc("kbroker_under_replicated_partitions", "Partitions led here with fewer in-sync replicas than their replication factor. Replicas that a reassignment is adding do not raise the factor.")
	descUnderMinISR     = newDesc("kbroker_under_min_isr_partitions", "Partitions led here with fewer in-sync replicas than min.insync.replicas. They refuse writes with acks=all.")
	descAtMinISR        = newDesc("kbroker_at_min_isr_partitions", "Partitions led here with exactly min.insync.replicas in sync.")
	descOffline         = newDesc("kbroker_offline_partitions", "Partitions of the whole cluster without a leader. Every broker reports it, so aggregate with max.")
	descISRShrinks      = newDesc("kbroker_isr_shrinks_total", "Replicas that left the ISR of a partition led here.")
	descISRExpands      = newDesc("kbroker_isr_expands_total", "Replicas that joined the ISR of a partition led here.")
	descUncommitted     = newDesc("kbroker_partitions_waiting_for_replication", "Partitions led here with uncommitted records, by what their high watermark waits for. A value that persists explains slow writes with acks=all.", "broker", "reason")
	descLateTxns        = newDesc("kbroker_partitions_with_late_transactions", "Partitions led here with a transaction open for longer than transaction.max.timeout.ms. It blocks read_committed consumers; kafka-transactions can abort it.")

	descLogSize    = newDesc("kbroker_log_size_bytes", "Size of a topic's logs on this broker.", "topic")
	descLogEnd     = newDesc("kbroker_log_end_offset", "Next offset of a partition led here."+partitionBound, "topic", "partition")
	descFilesOpen  = newDesc("kbroker_open_log_files", "Open segment files, and the limit of their cache.", "what")
	descTailCache  = newDesc("kbroker_tail_cache_bytes", "Memory used for recent batches, and its limit, which is log.tail.cache.bytes.", "what")
	descDirOffline = newDesc("kbroker_log_dir_offline", "1 if the log directory has failed.", "dir")
	descDirFree    = newDesc("kbroker_log_dir_free_bytes", "Usable space on the volume of an online log directory.", "dir")
	descDirFull    = newDesc("kbroker_log_dir_full", "1 while an online log directory refuses records for lack of space.", "dir")
	descDirReserve = newDesc("kbroker_log_dir_reserve_bytes", "Free space below which an online log directory is full.", "dir")
	descDirTotal   = newDesc("kbroker_log_dir_capacity_bytes", "Size of the volume of an online log directory.", "dir")
)

// lateTransactionBuffer is the time beyond transaction.max.timeout.ms that a coordinator gets to abort a transaction before it counts as late.
const lateTransactionBuffer = 5 * time.Minute

// maxOffsetSeries bounds the series of each metric that has one for every partition.
const maxOffsetSeries = 5000

// scrape receives the samples of one collection.
type scrape chan<- prometheus.Metric

func (s scrape) gauge(d *prometheus.Desc, v int64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(v), labels...)
}

func (s scrape) counter(d *prometheus.Desc, v *atomic.Int64, labels ...string) {
	s.total(d, v.Load(), labels...)
}

func (s scrape) total(d *prometheus.Desc, v int64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
}

// Describe implements prometheus.Collector.
func (b *Broker) Describe(ch chan<- *prometheus.Desc) {
	b.compactor.Status().Describe(ch)
	b.tiered.Tiers.Describe(ch)
	reader.Describe(ch)
	b.stats.syncTimes.Describe(ch)
	for _, d := range descs {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (b *Broker) Collect(ch chan<- prometheus.Metric) {
	s := scrape(ch)
	s.counter(descBytesIn, &b.stats.bytesIn)
	s.counter(descBytesOut, &b.stats.bytesOut)
	s.counter(descReplicated, &b.stats.bytesReplicated)
	s.counter(descISRShrinks, &b.stats.isrShrinks)
	s.counter(descISRExpands, &b.stats.isrExpands)
	s <- prometheus.MustNewConstMetric(descPaused, prometheus.CounterValue, b.background.Paused().Seconds())
	s.gauge(descParked, b.stats.parkedProduces.Load(), "produce")
	s.gauge(descParked, b.stats.parkedFetches.Load(), "fetch")
	used, limit := b.store.TailCacheUsage()
	s.gauge(descTailCache, used, "used")
	s.gauge(descTailCache, limit, "limit")
	b.collectReplicas(s)
	b.collectISRs(s)
	b.collectEndOffsets(s, maxOffsetSeries)
	b.collectSizes(s, maxOffsetSeries)
	b.collectLag(s)
	b.stats.syncTimes.Collect(ch)
	b.collectSyncs(s)
	b.collectTraffic(s)
	b.collectDisks(s)
	b.collectDamage(s)
	b.collectBacklogs(s)
	b.compactor.Status().Collect(ch)
	b.tiered.Tiers.Collect(ch)
	if b.tiered.Reader != nil {
		b.tiered.Reader.Collect(ch)
	}
}

func (b *Broker) collectReplicas(s scrape) {
	late, now, longest := int64(0), time.Now(), b.Config().Transactions.MaxTimeout+lateTransactionBuffer
	states, sizes, waiting := map[string]int64{"leader": 0, "follower": 0, "offline": 0}, map[string]int64{}, map[isr.WatermarkBound]int64{}
	for r := range b.replicas {
		state := r.state()
		states[state]++
		if r.Log() != nil {
			sizes[r.Name.Topic] += r.Log().Size()
		}
		if state != "leader" {
			continue
		}
		if r.Log().HasLateTransaction(now, longest) {
			late++
		}
		if bound, ok := r.CommitBlocker(); ok {
			waiting[isr.WatermarkBound{Why: bound.Why, Replica: bound.Replica}]++
		}
	}
	for state, n := range states {
		s.gauge(descPartitions, n, state)
	}
	for topic, n := range sizes {
		s.gauge(descLogSize, n, topic)
	}
	for bound, n := range waiting {
		s.gauge(descUncommitted, n, strconv.Itoa(int(bound.Replica)), bound.Why.String())
	}
	s.gauge(descLateTxns, late)
}

// collectISRs reports the health of partitions according to the applied image.
func (b *Broker) collectISRs(s scrape) {
	var offline, underReplicated, underMin, atMin, reassigning int64
	for t := range b.Image().AllTopics() {
		for i, p := range t.Partitions {
			if p.Leader == model.NoLeader {
				offline++
			}
			if p.Leader != b.o.NodeID {
				continue
			}
			if len(p.Adding)+len(p.Removing) > 0 {
				reassigning++
			}
			missing := len(p.Replicas) - len(p.Adding) - len(p.ISR)
			if missing > 0 {
				underReplicated++
			}
			r, err := b.lookup(TopicRef{ID: t.ID}, int32(i))
			if err != nil {
				continue
			}
			minISR := "above"
			switch required := min(int(r.Log().Config().MinInsyncReplicas), len(p.Replicas)); {
			case len(p.ISR) < required:
				underMin++
				minISR = "below"
			case len(p.ISR) == required:
				atMin++
				minISR = "at"
			}
			if missing > 0 && underReplicated <= maxOffsetSeries {
				s.gauge(descMissingReplicas, int64(missing), t.Name, strconv.Itoa(i), minISR)
			}
		}
	}
	s.gauge(descOffline, offline)
	s.gauge(descUnderReplicated, underReplicated)
	s.gauge(descUnderMinISR, underMin)
	s.gauge(descAtMinISR, atMin)
	s.gauge(descReassigning, reassigning)
}

// collectEndOffsets reports both ends of at most limit partitions. It goes by name, so that successive scrapes have the same series.
func (b *Broker) collectEndOffsets(s scrape, limit int) {
	for t := range b.Image().AllTopics() {
		for i, p := range t.Partitions {
			if limit == 0 {
				return
			}
			if p.Leader != b.o.NodeID {
				continue
			}
			if r, err := b.lookup(TopicRef{ID: t.ID}, int32(i)); err == nil {
				offsets, partition := r.Log().Offsets(), strconv.Itoa(i)
				s.gauge(descLogStart, offsets.LogStart, t.Name, partition)
				s.gauge(descLogEnd, offsets.LogEnd, t.Name, partition)
				limit--
			}
		}
	}
}

// countISRChange counts the members that left and joined between two images. That includes the controller's own removals of fenced brokers.
func (s *stats) countISRChange(before, after []int32) {
	stayed := 0
	for _, id := range after {
		if slices.Contains(before, id) {
			stayed++
		}
	}
	s.isrShrinks.Add(int64(len(before) - stayed))
	s.isrExpands.Add(int64(len(after) - stayed))
}

func (b *Broker) collectDisks(s scrape) {
	open, limit := b.o.Files.Usage()
	s.gauge(descFilesOpen, int64(open), "open")
	s.gauge(descFilesOpen, int64(limit), "limit")
	for _, d := range b.o.Dirs {
		if d.Err() != nil {
			s.gauge(descDirOffline, 1, d.Path())
			continue
		}
		s.gauge(descDirOffline, 0, d.Path())
		var full int64
		if d.Full() {
			full = 1
		}
		s.gauge(descDirFull, full, d.Path())
		s.gauge(descDirReserve, d.Reserve(), d.Path())
		if total, free := d.LastUsage(); total > 0 {
			s.gauge(descDirTotal, total, d.Path())
			s.gauge(descDirFree, free, d.Path())
		}
	}
}

// state returns the replica's label in kbroker_partitions.
func (r *hosted) state() string {
	if r.Log() == nil || r.Log().Err() != nil {
		return "offline"
	}
	if r.Role().Kind.Leads() {
		return "leader"
	}
	return "follower"
}
