package legacy

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	descLegacyRequests = prometheus.NewDesc("kbroker_legacy_requests_total",
		"Requests in the versions that legacy.clients.enable governs, served or not. Beyond 1000 series, clients "+
			"count as (other). A series ends after a day of silence.",
		[]string{"api", "version", "user", "client_id"}, nil)
	descConversions = prometheus.NewDesc("kbroker_message_conversions_total",
		"Records converted from (Produce) or to (Fetch) the message formats before Kafka 0.11.", []string{"api"}, nil)
	descConversionTime = prometheus.NewDesc("kbroker_message_conversion_seconds_total",
		"Time spent converting message formats.", []string{"api"}, nil)
	descConvertedBytes = prometheus.NewDesc("kbroker_message_conversion_unsent_bytes",
		"Memory of converted Fetch responses that are not sent yet. Above 256 MiB, new ones shrink to 64 KiB.", nil, nil)
)

// Describe implements prometheus.Collector.
func (l *Converter) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descLegacyRequests, descConversions, descConversionTime, descConvertedBytes} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (l *Converter) Collect(ch chan<- prometheus.Metric) {
	for c, use := range l.clients.active(time.Now()) {
		ch <- prometheus.MustNewConstMetric(descLegacyRequests, prometheus.CounterValue, float64(use.requests),
			kmsg.NameForKey(c.key), strconv.Itoa(int(c.version)), c.user, c.clientID)
	}
	for api, stats := range map[string]*conversionStats{"Produce": &l.produced, "Fetch": &l.fetched} {
		ch <- prometheus.MustNewConstMetric(descConversions, prometheus.CounterValue, float64(stats.records.Load()), api)
		ch <- prometheus.MustNewConstMetric(descConversionTime, prometheus.CounterValue,
			time.Duration(stats.nanoseconds.Load()).Seconds(), api)
	}
	ch <- prometheus.MustNewConstMetric(descConvertedBytes, prometheus.GaugeValue, float64(l.Unsent.Load()))
}
