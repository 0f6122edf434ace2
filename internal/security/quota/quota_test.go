package quota

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
)

const ms = time.Millisecond

var start = time.Unix(1_700_000_000, 0)

// set returns a record for an entity such as "user=alice client-id", in which a type without a name is the default.
func set(entity string, key metadata.QuotaKey, limit float64) metadata.Record {
	r := &metadata.ClientQuotaRecord{Key: key, Value: limit}
	for _, part := range strings.Fields(entity) {
		entityType, name, hasName := strings.Cut(part, "=")
		if *Component(&r.Entity, entityType) = Name(nil); hasName {
			*Component(&r.Entity, entityType) = Name(&name)
		}
	}
	return r
}

func quotasOf(t testing.TB, records ...metadata.Record) metadata.Quotas {
	t.Helper()
	img, _, err := metadata.Empty().Apply(records)
	require.NoError(t, err)
	return img.Quotas()
}

func newManager() *Manager { return New(Options{Config: config.Default().Quotas}) }

func limitedClient(t *testing.T, key metadata.QuotaKey, limit float64) *Client {
	t.Helper()
	return new(newManager().Client(quotasOf(t, set("user", key, limit)), "alice", "app"))
}

type outcome struct {
	throttle time.Duration
	admitted bool
}

func outcomeOf(throttle time.Duration, admitted bool) outcome { return outcome{throttle, admitted} }

// quota.Q2
func TestPrecedenceIsPerKey(t *testing.T) {
	var records []metadata.Record
	for i, entity := range []string{
		"client-id", "client-id=app", "user", "user client-id", "user client-id=app", "user=alice", "user=alice client-id", "user=alice client-id=app",
	} {
		records = append(records, set(entity, metadata.ProducerByteRate, float64(i+1)), set("client-id", metadata.ConsumerByteRate, 99))
		require.Equal(t, metadata.QuotaLimits{float64(i + 1), 99}, newManager().Client(quotasOf(t, records...), "alice", "app").limits, entity)
	}
	c := newManager().Client(quotasOf(t, set("user=<default>", metadata.ProducerByteRate, 1)), "alice", "app")
	require.False(t, c.Limited(), "a user named <default> is not the default")
}

// quota.Q2
func TestBudgetSharing(t *testing.T) {
	for entity, want := range map[string][2]bool{ // whether alice/other and bob/app share the budget of alice/app
		"user=alice": {true, false}, "user": {true, false}, "client-id=app": {false, true}, "client-id": {false, true},
		"user client-id": {false, false}, "user=alice client-id": {false, false}, "user client-id=app": {false, false},
	} {
		m, q := newManager(), quotasOf(t, set(entity, metadata.ProducerByteRate, 10))
		throttled := func(user, id string, bytes int) bool {
			return new(m.Client(q, user, id)).RecordProduce(bytes, start) > 0
		}
		require.True(t, throttled("alice", "app", 1000))
		require.Equal(t, want, [2]bool{throttled("alice", "other", 1), throttled("bob", "app", 1)}, entity)
	}
}

// Apache Kafka 4.4.0 throttles 130 kB at 10 kB/s for about 2.9 s, and again for each request until the burst is 11 s old.
func TestProduceThrottleTime(t *testing.T) {
	c := limitedClient(t, metadata.ProducerByteRate, 10_000)
	require.Zero(t, c.RecordProduce(100_000, start))
	require.Equal(t, 2934*ms, c.RecordProduce(30_000, start.Add(66*ms)))
	require.Equal(t, 2924*ms, c.RecordProduce(10, start.Add(3077*ms)))
	raised := c.m.Client(quotasOf(t, set("user", metadata.ProducerByteRate, 13_000)), "alice", "app")
	require.Equal(t, time.Second, raised.RecordProduce(12_990, start.Add(4*time.Second)), "quota.Q3")
	require.Zero(t, c.RecordProduce(10, start.Add(11066*ms)))
}

func TestSustainedRatesApproachTheLimit(t *testing.T) {
	for _, key := range []metadata.QuotaKey{metadata.ProducerByteRate, metadata.ConsumerByteRate} {
		c, sent, rng := limitedClient(t, key, 100_000), 0, rand.New(rand.NewPCG(1, 2))
		for end, now := start.Add(1000*time.Second), start; now.Before(end); {
			bytes := rng.IntN(20_000)
			throttle, admitted := c.AdmitFetch(bytes, now)
			if now = now.Add(ms + throttle + c.RecordProduce(bytes, now)); admitted {
				sent += bytes
			}
		}
		require.InEpsilon(t, 100_000, sent/1000, 0.05, key)
	}
}

// The samples are compared with a list of all events. Samples expire whole, so the total may include one sample's time more.
func TestSampledRateAgainstEventList(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	for _, w := range []window{{1, 1}, {11, 1}, {100, 2}} {
		var r sampledRate
		var events []time.Time
		now := start
		within := func(seconds float64) (n float64) {
			for i := len(events) - 1; i >= 0 && now.Sub(events[i]).Seconds() < seconds; i-- {
				n++
			}
			return n
		}
		for i := range 2000 {
			now = now.Add(time.Duration(rng.IntN([]int{100, 3000, 30_000}[i/200%3])) * ms)
			r.record(w, 1, 1, now)
			events = append(events, now)
			require.GreaterOrEqual(t, r.total(w, now), within(w.span()))
			require.LessOrEqual(t, r.total(w, now), within(w.span()+w.size))
			require.LessOrEqual(t, len(r.samples), int(w.count)+2)
		}
	}
}

func TestFetchAdmission(t *testing.T) {
	c := limitedClient(t, metadata.ConsumerByteRate, 1000)
	require.EqualValues(t, 10_000, c.MaxFetchBytes(math.MaxInt32))
	require.Equal(t, outcome{0, true}, outcomeOf(c.AdmitFetch(6000, start)))
	require.Equal(t, outcome{2 * time.Second, false}, outcomeOf(c.AdmitFetch(6000, start)))
	require.Equal(t, outcome{0, true}, outcomeOf(c.AdmitFetch(4000, start)), "refused bytes do not count")
	require.Equal(t, outcome{40 * time.Second, true}, outcomeOf(c.AdmitFetch(50_000, start.Add(time.Minute))), "quota.Q6")
}

func TestRequestTimeThrottleIsCapped(t *testing.T) {
	c := limitedClient(t, metadata.RequestPercentage, 1)
	require.Equal(t, 500*ms, c.RecordRequestTime(105*ms, start))
	require.Equal(t, time.Second, c.RecordRequestTime(time.Minute, start))
}

func TestMutationBucket(t *testing.T) {
	c := limitedClient(t, metadata.ControllerMutationRate, 1)
	require.Equal(t, outcome{0, true}, outcomeOf(c.AdmitMutation(12, true, start)))
	require.Equal(t, outcome{915 * ms, false}, outcomeOf(c.AdmitMutation(1, true, start.Add(85*ms))))
	require.Equal(t, outcome{2897 * ms, true}, outcomeOf(c.AdmitMutation(2, false, start.Add(103*ms))))
	require.Equal(t, outcome{0, true}, outcomeOf(c.AdmitMutation(1, true, start.Add(3*time.Second))))
	require.Equal(t, outcome{time.Second, true}, outcomeOf(c.AdmitMutation(12, false, start.Add(time.Hour))), "the bucket holds 11 s")

	tiny := limitedClient(t, metadata.ControllerMutationRate, math.SmallestNonzeroFloat64)
	require.Equal(t, outcome{maxThrottle, true}, outcomeOf(tiny.AdmitMutation(1, false, start)))
}

func TestConnectionRateByAddress(t *testing.T) {
	const key = metadata.ConnectionCreationRate
	addrs, lookupErr := []string{"127.0.10.3"}, error(nil)
	m := New(Options{Config: config.Default().Quotas, LookupHost: func(context.Context, string) ([]string, error) { return addrs, lookupErr }})
	q := quotasOf(t, set("ip", key, 1), set("ip=[0:0:0:0:0:0:0:1]", key, 2), set("ip=app.invalid", key, 3), set("ip=127.0.10.4", key, 4))
	burst := func(host string, at time.Duration) (admitted int) {
		for range 100 {
			delay, ok := m.AdmitConnection(q, host, start.Add(at))
			require.LessOrEqual(t, delay, time.Second)
			if ok {
				admitted++
			}
		}
		return admitted
	}
	for host, want := range map[string]int{"127.0.10.1": 10, "127.0.10.2": 10, "::1": 20, "127.0.10.3": 30, "127.0.10.4": 40} {
		require.Equal(t, want, burst(host, 0), host)
	}
	addrs = []string{"127.0.10.5"}
	require.Equal(t, 30, burst("127.0.10.5", addressTTL), "the host has moved")
	addrs, lookupErr = nil, errors.New("the resolver is down")
	require.Equal(t, 30, burst("127.0.10.5", 2*addressTTL))
	q = quotasOf(t, set("ip=127.0.10.4", key, 4))
	require.Equal(t, 100, burst("127.0.10.5", 2*addressTTL))
}

// quota.Q4
func TestSensorMemoryIsBounded(t *testing.T) {
	m, q := newManager(), quotasOf(t, set("client-id", metadata.ProducerByteRate, 10))
	produce := func(id string, now time.Time) time.Duration { return new(m.Client(q, "", id)).RecordProduce(100, now) }
	for i := range 2000 {
		require.Zero(t, produce(fmt.Sprint("early", i), start))
	}
	for i := range m.shards {
		m.shards[i].bytes = shardBytes // filling the table for real takes 128 MiB
	}
	require.Zero(t, produce("a", start))
	require.Positive(t, produce("b", start), "new clients share a budget")
	_, total := m.mostThrottled(start)
	require.Equal(t, 2001, total)
	later := start.Add(11 * time.Second)
	require.Zero(t, produce("a", later)+produce("b", later), "idle sensors make room")
	_, total = m.mostThrottled(later.Add(sensorRetention))
	require.Zero(t, total)
}

// quota.Q5
func TestMetricsAreBoundedAndShowThrottledClients(t *testing.T) {
	m, q, now := newManager(), quotasOf(t, set("user client-id", metadata.ProducerByteRate, 10)), time.Now()
	for i := range 2 * maxReported {
		new(m.Client(q, "alice", fmt.Sprint(i))).RecordProduce(1, now)
	}
	for _, id := range []string{"bad\xff", "bad\xfe"} {
		new(m.Client(q, "bob", id)).RecordProduce(130, now)
	}
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(m)
	families, err := registry.Gather()
	require.NoError(t, err)
	ofBob := map[string]float64{}
	for _, f := range families {
		require.LessOrEqual(t, len(f.GetMetric()), maxReported)
		for _, series := range f.GetMetric() {
			if l := series.GetLabel(); len(l) > 0 && l[3].GetValue() == "bob" {
				ofBob[strings.TrimPrefix(f.GetName(), "kbroker_quota_")] = series.GetCounter().GetValue() + series.GetGauge().GetValue()
			}
		}
	}
	require.Equal(t, map[string]float64{"limit": 10, "used_total": 130, "throttled_total": 1, "throttle_seconds_total": 3}, ofBob)
}

func BenchmarkRecordProduce(b *testing.B) {
	for _, n := range []int{0, 1, 10_000} {
		var records []metadata.Record
		for i := range n {
			records = append(records, set(fmt.Sprint("user=u", i), metadata.ProducerByteRate, 1e18))
		}
		m, q := newManager(), quotasOf(b, records...)
		b.Run(fmt.Sprint("quotas=", n), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				c := m.Client(q, "u0", "app")
				c.RecordProduce(1000, start)
			}
		})
	}
}
