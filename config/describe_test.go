package config

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// configuredLike is the configuration of the broker that testdata/kafka-4.4.0.tsv was recorded from.
func configuredLike(t *testing.T) *Config {
	t.Helper()
	c, report, err := Load(Options{Overrides: []string{
		"process.roles=broker,controller", "node.id=1", "broker.rack=r1",
		"listeners=PLAINTEXT://127.0.0.1:26091,CONTROLLER://127.0.0.1:26191",
		"advertised.listeners=PLAINTEXT://127.0.0.1:26091", "controller.listener.names=CONTROLLER",
		"controller.quorum.voters=1@127.0.0.1:26191",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT", "log.dirs=DIR/1/data",
		"group.initial.rebalance.delay.ms=0", "offsets.topic.replication.factor=1",
		"transaction.state.log.min.isr=1", "transaction.state.log.replication.factor=1",
	}})
	require.NoError(t, err)
	require.Empty(t, report.Unknown)
	c, problems := c.WithDynamic(map[string]string{"min.insync.replicas": "1"}, nil)
	require.Empty(t, problems)
	return c
}

var sourceWords = map[kmsg.ConfigSource]string{
	kmsg.ConfigSourceDefaultConfig: "DEFAULT", kmsg.ConfigSourceStaticBrokerConfig: "STATIC_BROKER",
	kmsg.ConfigSourceDynamicDefaultBrokerConfig: "DYNAMIC_DEFAULT_BROKER", kmsg.ConfigSourceDynamicBrokerConfig: "DYNAMIC_BROKER",
	kmsg.ConfigSourceDynamicTopicConfig: "DYNAMIC_TOPIC", kmsg.ConfigSourceGroupConfig: "DYNAMIC_GROUP",
}

func text(s *string) string {
	if s == nil {
		return "null"
	}
	return *s
}

func entryLine(resource string, e Entry) string {
	var syn []string
	for _, s := range e.Synonyms {
		syn = append(syn, fmt.Sprintf("%s:%s=%s", sourceWords[s.Source], s.Name, text(s.Value)))
	}
	return strings.Join([]string{
		resource, e.Name, e.Type.String(), text(e.Value), sourceWords[e.Source], fmt.Sprintf("ro=%v", e.ReadOnly),
		fmt.Sprintf("sens=%v", e.Sensitive), strings.Join(syn, "; "),
	}, "\t")
}

func TestDescribeConfigsAnswersAsKafkaDoes(t *testing.T) {
	recorded, err := os.ReadFile("testdata/kafka-4.4.0.tsv")
	require.NoError(t, err)
	want := map[string]string{}
	for _, line := range strings.Split(strings.TrimSuffix(string(recorded), "\n"), "\n")[1:] {
		f := strings.SplitN(line, "\t", 3)
		want[f[0]+" "+f[1]] = line
	}
	require.Len(t, want, 411)

	c := configuredLike(t)
	own := 0
	seen := map[string]bool{}
	for resource, entries := range map[string][]Entry{
		"topic": c.DescribeTopic(nil), "broker": c.DescribeBroker(), "group": c.DescribeGroup(nil),
		"client-metrics": c.DescribeClientMetrics(nil),
	} {
		for _, e := range entries {
			if k := LookupKey(ResourceBroker, e.Name); resource == "broker" && k.Own {
				own++
				continue
			}
			name := resource + " " + e.Name
			line := strings.ReplaceAll(entryLine(resource, e), "./kbroker-data", "DIR")
			require.Equal(t, want[name], line)
			seen[name] = true
		}
	}
	require.Len(t, seen, len(want), "missing: %v", missing(want, seen))
	require.Equal(t, 109, own, "kbroker's own keys are listed too")
}

func missing(want map[string]string, seen map[string]bool) []string {
	left := maps.Clone(want)
	maps.DeleteFunc(left, func(name, _ string) bool { return seen[name] })
	return slices.Sorted(maps.Keys(left))
}
