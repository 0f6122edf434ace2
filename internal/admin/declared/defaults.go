package declared

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/metadata/protection"
)

// readBrokerConfigs returns the configs of the first broker that tells them, or nil.
func readBrokerConfigs(ctx context.Context, a *admin.Client, brokers kadm.BrokerDetails, keys ...string) map[string]*string {
	for _, b := range brokers {
		if entries, err := a.Config(ctx, kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(b.NodeID)), keys...); err == nil {
			values := map[string]*string{}
			for _, entry := range entries {
				values[entry.Name] = entry.Value
			}
			return values
		}
	}
	return nil
}

// readDefault returns what a topic config is without an override, or nil if the user may not know that.
//
// The topic's own description is not enough: beside an override of retention.ms, Kafka lists log.retention.ms but not log.retention.hours.
func readDefault(ctx context.Context, a *admin.Client, brokers kadm.BrokerDetails, name string) *string {
	key := config.LookupKey(kmsg.ConfigResourceTypeTopic, name)
	if key == nil {
		return nil
	}
	var settings []string
	if len(key.Synonyms) > 0 {
		values := readBrokerConfigs(ctx, a, brokers, key.Synonyms...)
		if values == nil {
			return nil
		}
		for _, synonym := range key.Synonyms {
			if value := values[synonym]; value != nil {
				settings = append(settings, synonym+"="+*value)
			}
		}
	}
	broker, _, err := config.Load(config.Options{Overrides: settings})
	if err != nil {
		return nil
	}
	if described := broker.DescribeTopic(nil, name); len(described) > 0 {
		return described[0].Value
	}
	return new(admin.OrEmpty(key.Default))
}

const flushKey = "flush.messages"

// differsFromBuiltIn reports whether a topic would behave differently on brokers that have no settings. It goes by the value,
// because Kafka calls retention.ms a default even if it comes from log.retention.hours in the broker's file.
func differsFromBuiltIn(entry admin.ConfigEntry) bool {
	key := config.LookupKey(kmsg.ConfigResourceTypeTopic, entry.Name)
	if key == nil || key.Name == flushKey { // Its default differs between clusters, and Kafka's own would opt out of syncs.
		return entry.Source != kmsg.ConfigSourceDefaultConfig
	}
	return key.Acts && normalized(entry.Name, *entry.Value) != normalized(entry.Name, admin.OrEmpty(key.Default))
}

// inheritors has the topics that take each key and value from the brokers, as far as an export leaves that out.
type inheritors map[string]map[string][]string

func (i inheritors) add(topic, key, value string) {
	if i[key] == nil {
		i[key] = map[string][]string{}
	}
	i[key][value] = append(i[key][value], topic)
}

func (i inheritors) warnings() (warnings []string) {
	for _, name := range lists.SortedKeys(i) {
		advice := "kbroker has no such config"
		if key := config.LookupKey(kmsg.ConfigResourceTypeTopic, name); key != nil {
			advice = fmt.Sprintf("a new cluster would use %q, unless you export with --with-defaults", admin.OrEmpty(key.Default))
		}
		if name == flushKey {
			advice = "a new cluster would sync every write, unless you give its brokers that setting"
		}
		for _, value := range lists.SortedKeys(i[name]) {
			warnings = append(warnings, fmt.Sprintf("the file lacks %s=%s, which the brokers set for %s; %s",
				name, value, admin.Abridge(i[name][value]), advice))
		}
	}
	return warnings
}

// Override is a config that is set on a declared topic, but is not in the file.
type Override struct {
	Topic string `json:"topic"`
	Name  string `json:"name"`
	Value string `json:"value"`
}

// undeclared returns the sorted keys of the overrides that the file does not have for a topic.
func undeclared(t topic, existing *existingTopic) []string {
	return slices.DeleteFunc(lists.SortedKeys(existing.overrides), func(key string) bool {
		fromCluster := key == "min.insync.replicas" && existing.overrides[key] == "2" && existing.replicas >= 3 // New topics get it.
		return fromCluster || belongsToOperation(key) || slices.ContainsFunc(t.configs, func(s setting) bool { return s.key == key })
	})
}

// resettingUndeclared returns a copy of a file in which every undeclared override is null. Leaving out the protection does not end it.
func resettingUndeclared(f File, c *cluster) *File {
	f.topics = slices.Clone(f.topics)
	for i, t := range f.topics {
		if existing := c.topics[t.name]; existing != nil {
			for _, key := range undeclared(t, existing) {
				if key == protection.Key && protection.IsOn(existing.overrides) {
					continue
				}
				f.topics[i].configs = append(slices.Clip(f.topics[i].configs), setting{line: t.line, key: key, reset: true})
			}
		}
	}
	return &f
}

// readDefaults returns the default of each config whose override the file removes.
func readDefaults(ctx context.Context, a *admin.Client, f *File, c *cluster) map[string]*string {
	defaults := map[string]*string{}
	for _, t := range f.topics {
		for _, s := range t.configs {
			if _, asked := defaults[s.key]; s.reset && !asked && c.topics[t.name].overridesKey(s.key) {
				brokers, _ := a.Kadm.ListBrokers(ctx) // Without them, the default is unknown.
				defaults[s.key] = readDefault(ctx, a, brokers, s.key)
			}
		}
	}
	return defaults
}
