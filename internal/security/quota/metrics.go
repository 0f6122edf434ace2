package quota

import (
	"cmp"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/metadata"
)

const (
	// maxReported bounds the budgets in the metrics (quota.Q5). Clients choose their ids, so there may be very many.
	maxReported = 1000
	// maxLabelBytes bounds a name in a label.
	maxLabelBytes = 256
)

var (
	budgetLabels = []string{"quota", "user", "client_id", "ip"}

	descLimit = prometheus.NewDesc("kbroker_quota_limit", "Limit per second of a quota budget when it was last used.", budgetLabels, nil)
	descUsed  = prometheus.NewDesc("kbroker_quota_used_total", "Usage of a quota budget. Its rate has the unit of kbroker_quota_limit.", budgetLabels, nil)

	descThrottles = prometheus.NewDesc("kbroker_quota_throttled_total", "Requests or connections that exceeded a quota budget.", budgetLabels, nil)
	descThrottled = prometheus.NewDesc("kbroker_quota_throttle_seconds_total", "Throttle time imposed for a quota budget.", budgetLabels, nil)
	descBudgets   = prometheus.NewDesc("kbroker_quota_budgets", "Quota budgets in memory. The other quota metrics show the 1000 most throttled.", nil, nil)
)

// Describe implements prometheus.Collector.
func (*Manager) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descLimit, descUsed, descThrottles, descThrottled, descBudgets} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *Manager) Collect(ch chan<- prometheus.Metric) {
	rows, total := m.mostThrottled(time.Now())
	ch <- prometheus.MustNewConstMetric(descBudgets, prometheus.GaugeValue, float64(total))
	seen := map[[4]string]bool{}
	for i := range rows {
		r := &rows[i]
		labels := [4]string{r.key.String(), label(r.entity.User), label(r.entity.ClientID), label(r.entity.IP)}
		if seen[labels] {
			continue // two names can give the same label, and a duplicate series would fail the whole scrape
		}
		seen[labels] = true
		ch <- prometheus.MustNewConstMetric(descLimit, prometheus.GaugeValue, r.limit, labels[:]...)
		ch <- prometheus.MustNewConstMetric(descUsed, prometheus.CounterValue, r.used, labels[:]...)
		ch <- prometheus.MustNewConstMetric(descThrottles, prometheus.CounterValue, r.throttles, labels[:]...)
		ch <- prometheus.MustNewConstMetric(descThrottled, prometheus.CounterValue, r.throttleSeconds, labels[:]...)
	}
}

type metricRow struct {
	sensorID
	totals
}

// mostThrottled returns up to maxReported sensors, by throttle time and then by usage, and the number of all sensors.
func (m *Manager) mostThrottled(now time.Time) (rows []metricRow, total int) {
	for i := range m.shards {
		sh := &m.shards[i]
		sh.Lock()
		m.sweepLocked(sh, now)
		total += len(sh.sensors)
		for id, s := range sh.sensors {
			rows = append(rows, metricRow{id, s.totals})
		}
		sh.Unlock()
		if len(rows) > maxReported {
			lists.SortFunc(rows, func(a, b metricRow) int {
				return cmp.Or(cmp.Compare(b.throttleSeconds, a.throttleSeconds), cmp.Compare(b.used/b.limit, a.used/a.limit))
			})
			rows = rows[:maxReported]
		}
	}
	return rows, total
}

func label(n metadata.QuotaName) string {
	if n.Match == metadata.QuotaDefault {
		return "<overflow>" // the shared budget of quota.Q4
	}
	return strings.ToValidUTF8(n.Name[:min(len(n.Name), maxLabelBytes)], "\uFFFD")
}
