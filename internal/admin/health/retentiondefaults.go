package health

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
)

// retentionKeys are the properties of a broker that decide what is deleted.
var retentionKeys = []string{
	"log.retention.ms", "log.retention.bytes", "log.cleanup.policy", "log.cleaner.delete.retention.ms",
	"log.cleaner.min.compaction.lag.ms", "offsets.retention.minutes",
}

// retentionDefaults compares the brokers that are up, as far as the user may read their configurations.
func retentionDefaults(ctx context.Context, c *admin.Client, brokers []admin.Broker) []Finding {
	var ids []int32
	for _, b := range brokers {
		if b.State == admin.BrokerUp {
			ids = append(ids, b.ID)
		}
	}
	if len(ids) < 2 || !c.Rights.OnCluster(ctx, kadm.OpDescribeConfigs) {
		return nil
	}
	ctx, cancel := admin.HalfOfDeadline(ctx)
	defer cancel()
	described, _ := c.Kadm.DescribeBrokerConfigs(ctx, ids...) // other findings name the brokers that do not answer
	return compareRetention(described)
}

func compareRetention(brokers kadm.ResourceConfigs) (findings []Finding) {
	for _, key := range retentionKeys {
		byValue := map[string][]int{}
		for _, b := range brokers {
			id, err := strconv.Atoi(b.Name)
			if value := retentionValue(b.Configs, key); err == nil && value != "" {
				byValue[value] = append(byValue[value], id)
			}
		}
		if len(byValue) < 2 {
			continue
		}
		var groups []string
		for _, value := range lists.SortedKeys(byValue) {
			lists.Sort(byValue[value])
			groups = append(groups, fmt.Sprintf("%s on %v", value, byValue[value]))
		}
		findings = append(findings, Finding{Code: "retention-defaults-differ", Severity: SeverityWarning, Check: "config",
			Message: fmt.Sprintf("the brokers differ in %s (%s); give all of them the same value", key, strings.Join(groups, ", "))})
	}
	return findings
}

// retentionValue returns a broker's setting in one spelling, or nothing if it is unknown.
func retentionValue(configs []kadm.Config, key string) string {
	get := func(key string) string {
		if i := slices.IndexFunc(configs, func(c kadm.Config) bool { return c.Key == key }); i >= 0 {
			return strings.ReplaceAll(configs[i].MaybeValue(), " ", "")
		}
		return ""
	}
	if key != "log.retention.ms" {
		return strings.Join(lists.Sorted(strings.Split(get(key), ",")), ",")
	}
	for _, unit := range []struct {
		name   string
		millis int64
	}{{"ms", 1}, {"minutes", 60_000}, {"hours", 3_600_000}} {
		if n, err := strconv.ParseInt(get("log.retention."+unit.name), 10, 64); err == nil {
			return strconv.FormatInt(max(-1, n*unit.millis), 10)
		}
	}
	return ""
}
