package settings

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
)

// LooseFlush explains the price of a broker's defaults for flush.messages and flush.ms, if they accept the loss of recent records. Such
// values are often copied from a template, and cost little in Apache Kafka. Both results are empty if there is no such default, or if
// every record is synced anyway.
func LooseFlush(c *config.Config) (price, remedy string) {
	t, err := c.StoredTopic(nil)
	if err != nil || t.Synced || t.FlushInterval <= 0 {
		return "", ""
	}
	var keys []string
	if t.FlushMessages != math.MaxInt64 {
		keys = append(keys, "log.flush.interval.messages")
	}
	if t.FlushInterval != math.MaxInt64 {
		keys = append(keys, "log.flush.interval.ms", "log.flush.scheduler.interval.ms")
	}
	if len(keys) == 0 {
		return "", ""
	}
	var given, places []string
	for _, e := range c.DescribeBroker() {
		if !slices.Contains(keys, e.Name) || e.Value == nil || e.Source == kmsg.ConfigSourceDefaultConfig {
			continue
		}
		given = append(given, e.Name+"="+*e.Value)
		for _, s := range e.Synonyms {
			place := removal(c, s)
			if place != "" && !slices.Contains(places, place) {
				places = append(places, place)
			}
		}
	}
	price = "with " + strings.Join(given, " and ") + ", kbroker makes every transactional write wait for the disk, " +
		"which can take nine or more times the flushes and double the time of a transaction"
	return price, "if replication is protection enough, " + strings.Join(places, ", and ")
}

// removal says how to get rid of one value, or returns "" for a default.
func removal(c *config.Config, s config.Synonym) string {
	switch s.Source {
	case kmsg.ConfigSourceDynamicBrokerConfig:
		return fmt.Sprintf("run 'kbroker config alter broker %d --delete %s'", c.Node.ID, s.Name)
	case kmsg.ConfigSourceDynamicDefaultBrokerConfig:
		return fmt.Sprintf("run 'kbroker config alter broker default --delete %s'", s.Name)
	case kmsg.ConfigSourceStaticBrokerConfig:
		return "remove that from the configuration of all brokers before their next start"
	default:
		return ""
	}
}
