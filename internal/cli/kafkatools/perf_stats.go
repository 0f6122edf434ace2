package kafkatools

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// tally counts records since a point in time. Latencies are in milliseconds.
type tally struct {
	start                  time.Time
	records, bytes         int64
	latencySum, latencyMax int64
	// byLatency counts the records of each latency, which gives exact percentiles in little memory.
	byLatency map[int64]int64
}

func newTally(start time.Time) tally { return tally{start: start, byLatency: map[int64]int64{}} }

func (t *tally) add(bytes int, latency int64) {
	t.records++
	t.bytes += int64(bytes)
	t.latencySum += latency
	t.latencyMax = max(t.latencyMax, latency)
	t.byLatency[latency]++
}

func (t *tally) meanLatency() float64 { return float64(t.latencySum) / float64(max(t.records, 1)) }

func (t *tally) percentile(share float64) (latency int64) {
	rank := int64(share * float64(t.records))
	for _, latency = range lists.SortedKeys(t.byLatency) {
		rank -= t.byLatency[latency]
		if rank < 0 {
			break
		}
	}
	return latency
}

// megabytes is in the unit that Kafka's tools call MB.
func megabytes(bytes int64) float64 { return float64(bytes) / (1 << 20) }

// perSecond counts a time below a millisecond as one.
func perSecond(amount float64, elapsed time.Duration) float64 {
	return amount / max(elapsed, time.Millisecond).Seconds()
}

// sendStats measures a producer and prints its progress. It is safe for concurrent use.
type sendStats struct {
	session  *session
	interval time.Duration
	warmup   int64

	mu                  sync.Mutex
	all, window, steady tally
	announced           bool // of the steady state
	failures            int64
	failure             error // the first one
}

func newSendStats(s *session, warmup int64) *sendStats {
	now := time.Now()
	return &sendStats{
		session: s, interval: millis(int(s.longOr("reporting-interval", 5000))), warmup: warmup,
		all: newTally(now), window: newTally(now), steady: newTally(now),
	}
}

// record takes the outcome of the record with number i. Only acknowledged records count.
func (s *sendStats) record(i int64, sent time.Time, bytes int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.failures++
		s.failure = cmp.Or(s.failure, err)
		return
	}
	now := time.Now()
	latency := now.Sub(sent).Milliseconds()
	s.all.add(bytes, latency)
	s.window.add(bytes, latency)
	if s.warmup > 0 && i >= s.warmup {
		if i == s.warmup {
			s.steady.start = sent
		}
		s.steady.add(bytes, latency)
	}
	if elapsed := now.Sub(s.window.start); elapsed >= s.interval {
		if s.steady.records > 0 && !s.announced {
			s.announced = true
			s.session.printf("In steady state.")
		}
		w := &s.window
		s.session.printf("%d records sent, %.1f records/sec (%.2f MB/sec), %.1f ms avg latency, %.1f ms max latency.", w.records,
			perSecond(float64(w.records), elapsed), perSecond(megabytes(w.bytes), elapsed), w.meanLatency(), float64(w.latencyMax))
		_ = s.session.flush() // Run reports a failure
		s.window = newTally(now)
	}
}

func (s *sendStats) firstFailure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failure
}

// printTotals fails if a record was lost, so that a script does not take the rest for a result.
func (s *sendStats) printTotals(clientID string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	summary := func(t *tally, label string) {
		elapsed := time.Since(t.start)
		s.session.printf("%d%s records sent, %f records/sec (%.2f MB/sec), %.2f ms avg latency, %.2f ms max latency, "+
			"%d ms 50th, %d ms 95th, %d ms 99th, %d ms 99.9th.", t.records, label, perSecond(float64(t.records), elapsed),
			perSecond(megabytes(t.bytes), elapsed), t.meanLatency(), float64(t.latencyMax),
			t.percentile(0.5), t.percentile(0.95), t.percentile(0.99), t.percentile(0.999))
	}
	summary(&s.all, "")
	if s.warmup > 0 {
		summary(&s.steady, " steady state")
	}
	if s.session.has("print-metrics") {
		s.session.printMetrics("producer-metrics", clientID, map[string]float64{
			"record-send-total": float64(s.all.records), "record-error-total": float64(s.failures),
			"record-send-rate": perSecond(float64(s.all.records), time.Since(s.all.start)),
		})
	}
	if s.failure != nil {
		return throw(kafkaException, "%d records were not sent", s.failures).causedBy(s.failure)
	}
	return nil
}

// printMetrics prints those of the Java client's metrics that have a meaning here, in the form of Kafka's tools.
func (s *session) printMetrics(group, clientID string, values map[string]float64) {
	fullName := func(name string) string { return fmt.Sprintf("%s:%s:{client-id=%s}", group, name, clientID) }
	width := slices.Max(mapped(lists.SortedKeys(values), func(name string) int { return len(fullName(name)) }))
	s.printf("\n%-*s   Value", width, "Metric Name")
	for _, name := range lists.SortedKeys(values) {
		s.printf("%-*s : %.3f", width, fullName(name), values[name])
	}
}
