package clientmetrics

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/record"
)

// The encoders spell out OTLP's field numbers, so that they do not share a mistake with the decoder.

func nested(id protowire.Number, parts ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, id, protowire.BytesType), slices.Concat(parts...))
}

func varint(id protowire.Number, v uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(nil, id, protowire.VarintType), v)
}

func fixed(id protowire.Number, v uint64) []byte {
	return protowire.AppendFixed64(protowire.AppendTag(nil, id, protowire.Fixed64Type), v)
}

func pair(key, value string) []byte {
	return slices.Concat(nested(1, []byte(key)), nested(2, nested(1, []byte(value))))
}

func dataPoint(value float64, attributes ...string) []byte {
	b := fixed(4, math.Float64bits(value))
	for kv := range slices.Chunk(attributes, 2) {
		b = append(b, nested(7, pair(kv[0], kv[1]))...)
	}
	return nested(1, b)
}

func gauge(name string, points ...[]byte) []byte {
	return nested(2, nested(1, []byte(name)), nested(5, points...))
}

func counter(name string, temporality uint64, point []byte) []byte {
	return nested(2, nested(1, []byte(name)), nested(7, point, varint(2, temporality), varint(3, 1)))
}

func payload(metrics ...[]byte) []byte { return nested(1, nested(2, metrics...)) }

func gauges(n int) []byte {
	var points [][]byte
	for i := range n {
		points = append(points, dataPoint(1, "n", fmt.Sprint(i)))
	}
	return payload(gauge("g", points...))
}

type rig struct {
	*testing.T
	*Receiver
	img      *metadata.Image
	registry *prometheus.Registry
}

func newRig(t *testing.T, maxSeries int32) *rig {
	r := &rig{T: t, img: metadata.Empty(), registry: prometheus.NewRegistry()}
	r.Receiver = NewReceiver(config.Telemetry{MaxBytes: 1 << 20, MaxSeries: maxSeries}, zap.NewNop())
	r.registry.MustRegister(r.Receiver, r.Pushed())
	return r
}

func (r *rig) subscribe(name string, settings ...string) {
	b := metadata.NewBuilder(r.img)
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		res := metadata.ConfigResource{Type: metadata.ResourceClientMetrics, Name: name}
		require.NoError(r, b.Apply(&metadata.ConfigRecord{Resource: res, Key: key, Value: &value}))
	}
	r.img, _ = b.Build()
}

func client(n byte) *Client {
	return &Client{
		Instance: model.UUID{15: n}, ID: "app", User: "alice", SoftwareName: "java", SoftwareVersion: "4.1", Host: "10.0.0.1", Port: fmt.Sprint(n),
	}
}

func (r *rig) send(c *Client, req kmsg.PushTelemetryRequest) error {
	req.SubscriptionID += r.Subscription(r.img, c).ID
	return r.Push(r.Context(), r.img, c, &req)
}

func (r *rig) push(c *Client, metrics []byte) error {
	return r.send(c, kmsg.PushTelemetryRequest{Metrics: metrics})
}

// scrape returns the lines that begin with a prefix. It fails if the registry refuses a series.
func (r *rig) scrape(prefix string) (lines []string) {
	w := httptest.NewRecorder()
	promhttp.HandlerFor(r.registry, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
	require.Equal(r, http.StatusOK, w.Code, w.Body.String())
	for line := range strings.SplitSeq(w.Body.String(), "\n") {
		if strings.HasPrefix(line, prefix) {
			lines = append(lines, strings.ReplaceAll(line, `client_id="app",client_instance_id="AAAAAAAAAAAAAAAAAAAAAQ"`, "1"))
		}
	}
	return lines
}

func TestSubscriptionsOfAClientAreMerged(t *testing.T) {
	r, c := newRig(t, 10), client(1)
	require.False(t, Subscribed(r.img))
	idle := r.Subscription(r.img, c)
	require.Equal(t, Subscription{idle.ID, []string{}, 5 * time.Minute}, idle)
	require.NoError(t, r.push(c, gauges(1)))
	require.Equal(t, []string{`kbroker_client_telemetry_series{what="used"} 0`}, r.scrape(`kbroker_client_telemetry_series{what="u`), "CM1")

	r.subscribe("part of a name", "metrics=no", "match=client_id=ap|pp")
	r.subscribe("one of two", "metrics=no", "match=client_id=app,client_source_port=2")
	r.subscribe("only for Java", "metrics=no", "match=client_id=(?!x).*")
	require.True(t, Subscribed(r.img))
	require.Equal(t, idle, r.Subscription(r.img, c))

	r.subscribe("a", "metrics=b.,a.", "interval.ms=600000", "match=client_software_name=java,client_software_version=4.*")
	require.Equal(t, 10*time.Minute, r.Subscription(r.img, c).Interval)
	r.subscribe("b", "metrics=b.,c.", "interval.ms=1000",
		"match=client_source_address=10.*,client_source_port=1,client_instance_id="+c.Instance.String())
	merged := r.Subscription(r.img, c)
	require.Equal(t, Subscription{merged.ID, []string{"a.", "b.", "c."}, time.Second}, merged)
	require.NotEqual(t, idle.ID, merged.ID)
	r.subscribe("b", "metrics=*")
	require.Equal(t, []string{"*"}, r.Subscription(r.img, c).Prefixes)
}

func TestPushedMetricsAppearAndEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 100)
		r.subscribe("s", "metrics=org.apache.kafka.", "interval.ms=30000")
		const std = "org.apache.kafka.consumer."
		require.NoError(t, r.push(client(1), nested(1, nested(1, nested(1, pair("group_id", "g"))), nested(2,
			gauge(std+"lag", dataPoint(1.5, "topic", "a"), nested(1, fixed(6, math.MaxUint64))),
			counter(std+"polls", 2, dataPoint(7)),
			counter(std+"delta", 1, dataPoint(7)),
			nested(2, nested(1, []byte(std+"histogram")), nested(9)),
			gauge("not.subscribed", dataPoint(1)),
		))))
		require.ElementsMatch(t, []string{
			`kafka_client_consumer_lag{1,group_id="g"} -1`, `kafka_client_consumer_lag{1,group_id="g",topic="a"} 1.5`,
			`kafka_client_consumer_polls_total{1,group_id="g"} 7`,
		}, r.scrape(namePrefix))
		require.Contains(t, r.scrape("# TYPE"), "# TYPE kafka_client_consumer_polls_total counter")
		require.Subset(t, r.scrape("kbroker_"), []string{
			`kbroker_client_telemetry_info{1,software_name="java",software_version="4.1",user="alice"} 1`,
			`kbroker_client_telemetry_omitted_points_total{reason="unsupported"} 2`,
		})
		time.Sleep(89 * time.Second)
		require.Len(t, r.scrape(namePrefix), 3)
		time.Sleep(time.Second)
		require.Empty(t, r.scrape(namePrefix))
	})
}

func TestPushesThatAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, c := newRig(t, 100), client(1)
		r.subscribe("s", "metrics=*", "interval.ms=10000")
		require.ErrorIs(t, r.push(client(0), nil), kerr.InvalidRequest)
		require.ErrorIs(t, r.send(c, kmsg.PushTelemetryRequest{SubscriptionID: 1}), kerr.UnknownSubscriptionID)
		require.ErrorIs(t, r.send(c, kmsg.PushTelemetryRequest{CompressionType: 9}), kerr.UnsupportedCompressionType)
		require.ErrorIs(t, r.push(c, make([]byte, 1<<20+1)), kerr.TelemetryTooLarge)
		require.ErrorIs(t, r.push(c, gauges(3)[:20]), kerr.InvalidRecord)
		hugeWindow := []byte{0x28, 0xb5, 0x2f, 0xfd, 0, 16 << 3, 1, 0, 0} // an empty zstd frame with a window of 64 MiB
		require.ErrorIs(t, r.send(c, kmsg.PushTelemetryRequest{CompressionType: 4, Metrics: hugeWindow}), kerr.InvalidRecord)

		require.NoError(t, r.push(c, gauges(1)))
		require.ErrorIs(t, r.push(c, gauges(2)), kerr.ThrottlingQuotaExceeded)
		time.Sleep(5 * time.Second)
		thief := client(1)
		thief.User = "mallory"
		require.ErrorIs(t, r.push(thief, nil), kerr.InvalidRequest, "CM4")
		require.NoError(t, r.push(c, gauges(2)))
		require.NoError(t, r.send(c, kmsg.PushTelemetryRequest{Terminating: true, Metrics: gauges(3)}))
		time.Sleep(10 * time.Second)
		require.ErrorIs(t, r.push(c, nil), kerr.InvalidRequest)
		require.Len(t, r.scrape(namePrefix), 3)
	})
}

// clientmetrics.CM2
func TestDecompressionIsBounded(t *testing.T) {
	r := newRig(t, 100)
	r.subscribe("s", "metrics=*")
	for i, codec := range Codecs() {
		send := func(plain []byte) error {
			packed, err := record.Compress(nil, record.Codec(codec), record.DefaultLevel, plain)
			require.NoError(t, err)
			return r.send(client(byte(i+1)), kmsg.PushTelemetryRequest{CompressionType: codec, Metrics: packed})
		}
		require.ErrorIs(t, send(make([]byte, 1<<20+1)), kerr.TelemetryTooLarge)
		require.NoError(t, send(gauges(1)))
		require.Len(t, r.scrape(namePrefix), i+1)
	}
}

// clientmetrics.CM2, clientmetrics.CM4
func TestSeriesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, maxClientSeries+10)
		r.subscribe("s", "metrics=*", "interval.ms=100")
		require.NoError(t, r.push(client(1), gauges(maxClientSeries+1)))
		require.NoError(t, r.push(client(2), gauges(10)))
		require.NoError(t, r.push(client(3), gauges(10)))
		time.Sleep(time.Second)
		require.NoError(t, r.push(client(2), gauges(8)), "it keeps its room")
		require.Len(t, r.scrape(namePrefix), maxClientSeries+8)
		require.Contains(t, r.scrape("kbroker_"), `kbroker_client_telemetry_omitted_points_total{reason="limit"} 13`)

		for id := range byte(20) {
			c := client(100 + id)
			c.Port = client(1).Port
			require.NoError(t, r.push(c, gauges(1)))
		}
		require.Len(t, r.scrape(namePrefix), 1+8, "one connection cannot pile up instances")
	})
}

// clientmetrics.CM3
func TestHostileNamesAndLabels(t *testing.T) {
	r := newRig(t, 100)
	r.subscribe("s", "metrics=*")
	require.NoError(t, r.push(client(1), payload(
		gauge("kbroker_groups", dataPoint(1)),
		gauge("a\n{\xff", dataPoint(1, "__name__", "x", "client_id", "y", "", "\"\n\xff", "1", "z")),
		gauge("b.c", dataPoint(1), dataPoint(2, "empty", "")),
		gauge("b-c", dataPoint(3)),
		gauge("d", dataPoint(1, "k.1", "x", "k-1", "y")),
		gauge("e.total", dataPoint(1)),
		counter("e", 2, dataPoint(2, "k", "v")),
		gauge("", dataPoint(1)),
		gauge("long", dataPoint(1, "k", strings.Repeat("v", maxSeriesBytes))),
		gauge("wide", dataPoint(1, slices.Repeat([]string{"k", "v"}, maxLabels+1)...)),
	)))
	require.ElementsMatch(t, []string{
		`kafka_client_kbroker_groups{1} 1`,
		`kafka_client_a___{1,exported_="\"\n?",exported_1="z",exported___name__="x",exported_client_id="y"} 1`,
		`kafka_client_b_c{1} 1`, `kafka_client_d{1,k_1="y"} 1`, `kafka_client_e_total{1} 1`, `kafka_client_e_total{1,k="v"} 2`,
	}, r.scrape(namePrefix))

	odd := client(2)
	odd.ID, odd.User = strings.Repeat("é", 1000), "\xff"
	require.NoError(t, r.push(odd, gauges(1)))
	require.Len(t, r.scrape("kbroker_client_telemetry_info"), 2)
}

// clientmetrics.CM3
func TestDamagedPayloadsNeverBreakAScrape(t *testing.T) {
	r, random := newRig(t, 10_000), rand.New(rand.NewPCG(1, 2))
	r.subscribe("s", "metrics=*")
	valid := payload(gauge("a.total", dataPoint(1, "k", "v", "l", "w"), dataPoint(2, "k", "x")), counter("a", 2, dataPoint(3)))
	accepted := 0
	for i := range 2000 {
		damaged := bytes.Clone(valid)
		for range 1 + random.IntN(3) {
			damaged[random.IntN(len(damaged))] = byte(random.Uint32())
		}
		c := client(1)
		c.Instance[0], c.Instance[1], c.Port = byte(i), byte(i>>8), fmt.Sprint(i)
		if err := r.push(c, damaged); err != nil {
			require.ErrorIs(t, err, kerr.InvalidRecord)
			continue
		}
		accepted++
	}
	require.Len(t, r.scrape("kbroker_client_telemetry_info"), accepted)
	require.Greater(t, accepted, 100)
}
