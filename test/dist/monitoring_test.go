package dist

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

const (
	alertsFile     = repository + "/docs/monitoring/alerts.yml"
	dashboardFile  = repository + "/docs/monitoring/dashboard.json"
	alertTestsFile = "testdata/alerts_test.yml"
)

// prometheusDir unpacks Debian's package and returns the directory of its programs. An installation would start a service.
func prometheusDir(t *testing.T) string {
	t.Helper()
	dir, err := kafka.Installed("prometheus", func(dir string) error {
		if err := kafka.Apt(t.Context(), io.Discard, dir, "update", "-qq"); err != nil {
			return err
		}
		// Since Debian 13, promtool is a package of its own.
		if err := kafka.Apt(t.Context(), io.Discard, dir, "download", "?name(^prometheus$)|?name(^promtool$)"); err != nil {
			return err
		}
		_, err := try(t, "find", dir, "-maxdepth", "1", "-name", "*.deb", "-exec", "dpkg-deb", "--extract", "{}", dir, ";", "-delete")
		return err
	})
	require.NoError(t, err)
	return dir + "/usr/bin"
}

func alertNames(t *testing.T) (names []string) {
	for _, m := range regexp.MustCompile(`alert: (Kbroker\w+)`).FindAllStringSubmatch(read(t, alertsFile), -1) {
		names = append(names, m[1])
	}
	return names
}

// metricName has the name without the suffix of a histogram's series as its first group.
var metricName = regexp.MustCompile(`(kbroker_\w+?)(_bucket|_count)?\b`)

func panelQueries(t *testing.T) (queries []string) {
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	require.NoError(t, json.Unmarshal([]byte(read(t, dashboardFile)), &dashboard))
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, target.Expr)
		}
	}
	require.NotEmpty(t, queries)
	return queries
}

func TestDashboardShowsEveryMetricOfEveryAlert(t *testing.T) {
	shown := map[string]bool{}
	for _, m := range metricName.FindAllStringSubmatch(strings.Join(panelQueries(t), " "), -1) {
		shown[m[1]] = true
	}
	rules := strings.Split(read(t, alertsFile), "- alert: ")[1:]
	require.Len(t, rules, len(alertNames(t)))
	for _, rule := range rules {
		name, metrics := strings.Fields(rule)[0], metricName.FindAllStringSubmatch(rule, -1)
		assert.NotEmpty(t, metrics, name)
		for _, m := range metrics {
			assert.True(t, shown[m[1]], "no panel shows %s, which %s reads", m[1], name)
		}
	}
}

func TestAlertsAndDashboardNameExistingMetrics(t *testing.T) {
	page := read(t, repository+"/docs/reference/metrics.md")
	for _, m := range metricName.FindAllStringSubmatch(read(t, alertsFile)+read(t, dashboardFile), -1) {
		assert.True(t, strings.Contains(page, "`"+m[1]+"`"), m[1])
	}
}

func TestAlertsFireOnlyOnTheirFault(t *testing.T) {
	distCheckOnly(t)
	for _, name := range alertNames(t) {
		require.Contains(t, read(t, alertTestsFile), `"`+name+`"`)
	}
	run(t, prometheusDir(t)+"/promtool", "test", "rules", alertTestsFile)
}

// prometheus is the address of a server.
type prometheus string

// query returns the series of an expression, which must be valid.
func (p prometheus) query(t require.TestingT, expression string) []any {
	var answer struct{ Data struct{ Result []any } }
	require.NoError(t, json.Unmarshal(get(t, string(p)+"/api/v1/query?query="+url.QueryEscape(expression), http.StatusOK), &answer))
	return answer.Data.Result
}

func (p prometheus) await(t *testing.T, expression string) {
	t.Helper()
	eventually(t, func(c *assert.CollectT) { require.NotEmpty(c, p.query(c, expression), expression) })
}

func startPrometheus(t *testing.T, targets ...string) prometheus {
	t.Helper()
	dir, address := t.TempDir(), freeAddress(t)
	rules, err := filepath.Abs(alertsFile)
	require.NoError(t, err)
	write(t, dir+"/config.yml", fmt.Sprintf(`
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [%q]
scrape_configs: [{job_name: shop, static_configs: [{targets: ["%s"]}]}]
`, rules, strings.Join(targets, `", "`)))
	serve(t, prometheusDir(t)+"/prometheus", "--config.file="+dir+"/config.yml", "--storage.tsdb.path="+dir, "--web.listen-address="+address)
	return prometheus(address)
}

// absentOnAPlainNode matches the metrics that have series only with compacted topics, a backlog, a fault, a second broker, TLS, the registry or a mirror.
var absentOnAPlainNode = regexp.MustCompile(`compaction_(held|waits_for_broker|erasure|stale)|consumer_(tombstone|missed|stale)|` +
	`background_busiest|broker_impaired|follower_lag|tls_certificate|schema_registry|mirror_`)

func TestPrometheusEvaluatesEveryExpression(t *testing.T) {
	distCheckOnly(t)
	binary := unpack(t)
	bootstrap, web, stop := startNode(t, binary, "--override=remote.log.storage.system.enable=true",
		"--override=remote.log.storage.url=file://"+t.TempDir())
	p := startPrometheus(t, web)
	p.await(t, "kbroker_ready == 1")
	roundTrip(t, binary, filepath.Dir(binary), bootstrap)
	run(t, binary, "consume", "orders", "--group=billing", "--from-beginning", "--count=1", "--bootstrap", bootstrap)
	produce(t, binary, bootstrap, "second\nthird\n")
	run(t, binary, "topic", "create", "events", "--config=remote.storage.enable=true", "--bootstrap", bootstrap)
	_, err := try(t, binary, "topic", "create", "orders", "--bootstrap", bootstrap)
	require.Error(t, err)
	p.await(t, `kbroker_consumer_lag{group="billing", topic="orders"} == 2`)
	p.await(t, `kbroker_request_errors_total{api="CreateTopics", error="TOPIC_ALREADY_EXISTS"} == 1`)

	for _, query := range panelQueries(t) {
		expression := strings.NewReplacer("$job", "shop", "$__rate_interval", "10m").Replace(query)
		if absentOnAPlainNode.MatchString(expression) {
			p.query(t, expression)
		} else {
			p.await(t, expression)
		}
	}
	rules := len(alertNames(t))
	eventually(t, func(c *assert.CollectT) {
		require.Equal(c, rules, strings.Count(string(get(c, string(p)+"/api/v1/rules", http.StatusOK)), `"health":"ok"`))
		require.Empty(c, p.query(c, `ALERTS{alertname!~"KbrokerDisk.*"}`), "only this machine's disk may be a cause for alarm")
	})
	stop()
	p.await(t, `ALERTS{alertname="KbrokerClusterDown"}`)
}
