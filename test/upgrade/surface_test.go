//go:build upgrade

package upgrade

import (
	"debug/buildinfo"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

var rewrite = flag.Bool("rewrite", false, "record the surface of this tree as that of its release")

// The commands, flags, JSON fields, configuration keys, metrics, routes and API versions of the recorded releases are all still there.
func TestReleasedSurfaceStillWorks(t *testing.T) {
	now := surfaceOf(t, current)
	if !hasRevision(t, current) {
		now.add("json version: .commit string") // a binary that does not know its commit omits the field
	}
	if *rewrite {
		lines := strings.Join(slices.Sorted(maps.Keys(now)), "\n") + "\n"
		require.NoError(t, os.WriteFile("testdata/surface-"+command.Release+".txt", []byte(lines), 0o644))
	}
	files, err := filepath.Glob("testdata/surface-*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		recorded, err := os.ReadFile(file)
		require.NoError(t, err)
		for line := range strings.Lines(string(recorded)) {
			if !now[strings.TrimSpace(line)] && !hasUpgradeStep(t, line) {
				t.Errorf("gone since %s: %s", file, line)
			}
		}
	}
}

// hasRevision reports whether Go has recorded a commit in the binary, which it does not with -buildvcs=false.
func hasRevision(t *testing.T, binary string) bool {
	info, err := buildinfo.ReadFile(binary)
	require.NoError(t, err)
	return slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool { return s.Key == "vcs.revision" })
}

// surface is a set of lines, each of which names something that a user may rely on.
type surface map[string]bool

func (s surface) add(a ...any) { s[strings.TrimSpace(fmt.Sprintln(a...))] = true }

func surfaceOf(t *testing.T, binary string) surface {
	ports, err := kafka.FreePorts(1)
	require.NoError(t, err)
	console := fmt.Sprint("127.0.0.1:", ports[0])
	// kbroker_topic_syncs_coordinators has series only in a cluster that does not sync all topics.
	c, s := start(t, binary, 1, "http.listener="+console, "log.flush.interval.messages=9223372036854775807"), surface{}
	c.populate()
	s.addCommand(t, binary)
	defer c.startLoad().finish()
	c.run("mirror wait site") // Some of its metrics appear only after its first rounds.
	// The commands acknowledge the missed tombstone and delete the mirror, so metrics and routes are read before them too.
	s.addMetrics(t, console)
	s.addRoutes(t, console, "/api/compaction", "/api/mirrors", "/api/clients")
	s.addAccessCheck(t, binary)
	s.addOutputs(c, binary)
	s.addKeys(c)
	s.addMetrics(t, console)
	s.addRoutes(t, console, "/api/session", "/api/health", "/api/brokers", "/api/topics", "/api/groups", "/api/compaction", "/api/transactions",
		"/api/tier", "/api/schemas")
	versions, err := c.admin().ApiVersions(t.Context())
	require.NoError(t, err)
	node := versions[1]
	node.EachKeySorted(func(key, lowest, highest int16) {
		for v := lowest; v <= highest; v++ {
			s.add("api", kmsg.NameForKey(key), v)
		}
	})
	return s
}

// addCommand adds a command with its flags and subcommands, as shell completion lists them.
func (s surface) addCommand(t *testing.T, binary string, path ...string) {
	s.add("command", strings.Join(path, " "))
	complete := func(prefix string) []string {
		out, err := execute(t.Context(), binary, "", slices.Concat([]string{"__completeNoDesc"}, path, []string{prefix})...)
		require.NoError(t, err)
		return slices.DeleteFunc(strings.Fields(out), func(word string) bool { return word[0] == ':' || word == "help" })
	}
	for _, name := range complete("-") {
		s.add("flag", strings.Join(path, " "), name)
	}
	help, err := execute(t.Context(), binary, "", append(path, "--help")...)
	require.NoError(t, err)
	if strings.Contains(help, "[command]") {
		for _, name := range complete("") {
			s.addCommand(t, binary, append(slices.Clone(path), name)...)
		}
	}
}

// commandLines must succeed in this order.
var commandLines = []string{
	"topic create t --partitions 2 --replication-factor 1 --config retention.ms=100000000",
	"topic create t --if-not-exists",
	"topic alter t --partitions 3",
	"topic list --internal",
	"topic describe t",
	"produce t --partition 0 --header a=b",
	"consume t --from-beginning --count 1 --group g",
	"consume plain --partition 0 --offset 2 --count 5 --isolation read_committed",
	"group list",
	"group describe load",
	"group reset g --topic t --to-earliest --execute",
	"group delete g",
	"config alter topic t --set segment.ms=100000 --append cleanup.policy=compact --delete retention.ms",
	"config describe topic t",
	"config describe broker 1",
	"compaction describe compacted",
	"audit --topic compacted",
	"topic delete t",

	"health --wait 1m",
	"broker list",
	"broker cordon 1",
	"broker uncordon 1",
	"logdir list",
	"logdir describe",
	"quorum describe",
	"feature list",
	"leader elect",
	"reassign status",
	"balance",
	"topic delete-records plain:2 --before-offset 1 --execute",
	"transaction list",
	"transaction describe open",
	"transaction hanging",
	"user list",
	"quota list",
	"takeover status",

	"scrub",
	"compaction describe held missed",
	"group describe cache",
	"tier describe tiered --replicas",
	"tier check tiered",
	"schema list --deleted",
	"schema describe orders",
	"schema show orders@1",
	"schema diff orders",
	"schema compatibility orders",
	"schema delete orders@1",

	"key get synced kept-0",
	"key erase synced kept-0 --yes --wait",
	"compaction run synced --wait",
	"compaction acknowledge missed --all",
	"tier leave tiered",

	"record find erased --contains kept",
	"record erase erased --offset 0:1 --reference INC-2 --yes --wait",
	"topic describe erased",
	"mirror describe trial",
	"mirror promote site --dry-run",
	"mirror prune site",
	"mirror acknowledge site",

	"may-stop 1",
	"export --only topics,quotas",
	"apply -f testdata/declared.yaml",
	"key find compacted a",
	"mirror wait site",
	"mirror list",
	"mirror describe site",
	"mirror verify site",
	"mirror alter site --set bytes.per.second=100000000",
	"mirror pause site",
	"mirror resume site",
	"mirror promote site --quiet-for 1s",
	"mirror delete site",

	"broker demote 1",
	"broker list",
	"broker undemote 1",
	"client list",
	"mirror describe switched",
	"record find shapes --value-field customer=7",
	"record erase shapes --value-field customer=7 --or-field buyer --yes --wait",

	"topic alter protected --config retention.ms=-1",
	"topic describe protected",

	"undo prices --since -1h --until now",
	"copy prices more-prices --partitions 2",
}

func (s surface) addRoutes(t *testing.T, console string, routes ...string) {
	for _, route := range routes {
		var v any
		require.NoError(t, json.Unmarshal(get(t, console, route), &v), route)
		s.addJSON(route+": ", v)
	}
}

// addAccessCheck starts a node of its own, because the command needs an authorizer.
func (s surface) addAccessCheck(t *testing.T, binary string) {
	c := newCluster(t, kit.Start(t, workspace, kafka.Options{Binary: binary}, withAuthorizer...), binary)
	defer c.stop(c.Nodes()...)
	c.run("acl create --allow-principal User:alice --operation read --topic t")
	c.run("acl create --deny-principal User:alice --deny-host 192.0.2.1 --operation read --topic t")
	var v any
	require.NoError(t, json.Unmarshal([]byte(c.run("acl check --principal User:alice --operation read --topic t --json")), &v))
	s.addJSON("acl check: ", v)
}

func get(t *testing.T, console, route string) []byte {
	resp, err := http.Get("http://" + console + route)
	require.NoError(t, err)
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, resp.StatusCode, "%s: %s", route, page)
	return page
}

func (s surface) addOutputs(c *cluster, binary string) {
	addOutput := func(line, out string, err error) {
		require.NoError(c.t, err)
		for values := json.NewDecoder(strings.NewReader(out)); values.More(); {
			var v any
			require.NoError(c.t, values.Decode(&v), line)
			s.addJSON(line+": ", v)
		}
	}
	c.run("topic create shapes --partitions 1")
	c.write("shapes", 0, `{"customer":7}`, `{"customer":8}`, `{"buyer":7}`, `{"user":7}`)
	c.run("topic create prices --partitions 1 --config cleanup.policy=compact")
	c.write("prices", 0, "tea", "milk")
	for _, line := range commandLines {
		out, err := c.try(binary, "%s --json", line)
		addOutput(line, out, err)
	}
	out, err := c.try(binary, "record verify %s --json", c.eraseNewRecord())
	addOutput("record verify", out, err)
	out, err = execute(c.t.Context(), binary, "", "version", "--json")
	addOutput("version", out, err)
}

func (s surface) addJSON(path string, v any) {
	if strings.Contains(path, ".partitions.load-") { // The load has a transaction open only at some moments.
		return
	}
	switch v := v.(type) {
	case map[string]any:
		for name, field := range v {
			s.addJSON(path+"."+name, field)
		}
	case []any:
		for _, element := range v {
			s.addJSON(path+"[]", element)
		}
	default:
		s.add("json", path, reflect.TypeOf(v))
	}
}

func (s surface) addKeys(c *cluster) {
	broker, err := c.admin().DescribeBrokerConfigs(c.t.Context(), 1)
	require.NoError(c.t, err)
	topic, err := c.admin().DescribeTopicConfigs(c.t.Context(), "plain")
	require.NoError(c.t, err)
	for kind, configs := range map[string][]kadm.Config{"broker": broker[0].Configs, "topic": topic[0].Configs} {
		for _, config := range configs {
			s.add("key", kind, config.Key)
		}
	}
}

func (s surface) addMetrics(t *testing.T, console string) {
	page := get(t, console, "/metrics")
	unlabelled := regexp.MustCompile(`="[^"]*"`).ReplaceAllString(string(page), "")
	for _, series := range regexp.MustCompile(`(?m)^(kbroker_\S+|# TYPE kbroker_.*)`).FindAllString(unlabelled, -1) {
		s.add("metric", strings.TrimPrefix(series, "# TYPE "))
	}
}

// Hidden keys, and metrics that only a fault brings out, stand in the tables that tests hold equal to the code.
func TestReleasedKeysAndMetricsAreStillDeclared(t *testing.T) {
	old := last
	old.install(t)
	key, metric := regexp.MustCompile(`(?m)^[^\t]+\t[A-Z]+\t`), regexp.MustCompile("(?m)^\\| `kbroker_\\w+` \\|[^|]*\\|")
	for file, row := range map[string]*regexp.Regexp{"config/keys/broker.tsv": key, "config/keys/topic.tsv": key, "config/keys/group.tsv": key, "docs/reference/metrics.md": metric} {
		rows := func(root string) []string {
			text, err := os.ReadFile(filepath.Join(root, file))
			require.NoError(t, err)
			return row.FindAllString(string(text), -1)
		}
		before, now := rows(filepath.Dir(old.binary)), rows("../..")
		require.NotEmpty(t, before)
		require.Empty(t, slices.DeleteFunc(before, func(r string) bool { return slices.Contains(now, r) || hasUpgradeStep(t, r) }), file)
	}
}

// upgradeSteps has the lines that are gone on purpose, by the words with which the changelog must say so.
var upgradeSteps = map[string]*regexp.Regexp{
	"`kbroker_consumer_tombstone_deadline_seconds`": regexp.MustCompile(`kbroker_consumer_tombstone_deadline_seconds`),
	"`topic`, `tombstones`, `below`, `brokers` and `compaction`": regexp.MustCompile(
		`^json (key|record) erase .*: \.(topic|tombstones|below|brokers|compaction)\b`),
}

func hasUpgradeStep(t *testing.T, line string) bool {
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	require.NoError(t, err)
	for words, lines := range upgradeSteps {
		if lines.MatchString(line) && strings.Contains(string(changelog), words) {
			return true
		}
	}
	return false
}
