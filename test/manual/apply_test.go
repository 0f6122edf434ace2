package manual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/test/long"
)

func TestApplyPage(t *testing.T) {
	long.Test(t)
	const first, loss = "Apply a file", "Make a change that discards records"
	page := Open(t, "operate/apply.md")
	page.Commands("Web UIs") // TestReadersPage has a topic for them.
	m := NewSite(t).Cluster("kafka", 1, "default.replication.factor=1", "min.insync.replicas=1", "compaction.coordination.groups=search",
		"authorizer.class.name="+config.StandardAuthorizer, "super.users=User:ANONYMOUS", "log.retention.hours=48")[0]
	listing := func(heading string) string { return strings.Join(page.Listing(heading), "\n") + "\n" }
	write := func(text string) {
		require.NoError(t, os.WriteFile(filepath.Join(m.Dir, "kafka.yaml"), []byte(text), 0o600))
	}
	refused := func(text string) string {
		write(text)
		before := m.Run("kbroker export")
		output, err := m.Try("kbroker apply -f kafka.yaml")
		require.Error(t, err)
		require.Equal(t, before, m.Run("kbroker export"))
		return output
	}
	file := listing(first)
	m.Run("echo hunter2 > shop.password")
	require.Contains(t, refused(strings.Replace(file, "retention.ms", "retenshun.ms", 1)), "kafka.yaml:5: topic orders: ")
	require.Contains(t, refused(strings.Replace(file, "10MiB", "0.5", 1)), "kafka.yaml:14: quotas of user=shop: ")
	write(file)
	require.Contains(t, page.Run(first, m), listing(first))
	m.Run("echo hunter3 > new.password")
	rotated := page.Run("Change a password", m)
	require.Contains(t, rotated, "SCRAM-SHA-256")
	require.NotContains(t, rotated, "SCRAM-SHA-512")
	require.Contains(t, m.Run("kbroker user list shop"), "SCRAM-SHA-512")
	m.Run("kbroker config alter topic orders --set segment.ms=1h")
	require.Equal(t, "set the password of user shop again\nno differences\n", m.Run("kbroker apply -f kafka.yaml 2>warnings"))
	require.Contains(t, m.Run("cat warnings"), "segment.ms=3600000 is set on orders but is not in the file")
	require.Contains(t, refused(strings.Replace(file, "30d", "null", 1)), `kafka.yaml:5: topic orders: resetting retention.ms to "172800000" discards`)

	require.Contains(t, refused(strings.NewReplacer("30d", "1d", "partitions: 6", "partitions: 7").Replace(file)), listing(loss))
	require.Contains(t, page.Run(loss, m), "made 2 of 2 changes")

	write(`topics: [{name: "007", configs: {cleanup.policy: [compact], min.cleanable.dirty.ratio: 0.00010, preallocate: False}}]
acls: [{principal: "User:CN=a, O=b", cluster: true, operations: DescribeConfigs, permission: deny, host: 127.0.0.2},
  {principal: "User:*", group: "null", patternType: prefixed, operations: all}]
quotas: [{defaultUser: true, clientId: "*", limits: {request_percentage: 12.5}}]`)
	require.Contains(t, m.Run("kbroker apply -f kafka.yaml; kbroker apply -f kafka.yaml"), "made 4 of 4 changes\nno differences\n")
	require.Contains(t, refused("topics: [{name: 007, configs: {compaction.coordination.groups: other}}]"), "search (default) -> other (discards")
	m.Run("printf 'k:1\\nk:2\\n' | kbroker produce orders")
	require.Contains(t, refused("topics: [{name: orders, configs: {cleanup.policy: compact}}]"), "warning: topic orders")

	page.Run("Start from an existing cluster", m)
	exported := m.Run("cat exported.yaml")
	for _, kept := range []string{`segment.ms: "3600000"`, "partitions: 7", "operations: [read, write]", "name: shop", "request_percentage: 12.5"} {
		require.Contains(t, exported, kept)
	}
	require.Equal(t, "no differences\n", m.Run("kbroker apply -f exported.yaml"))
	require.Equal(t, "no differences\n", m.Run("kbroker export --json 2>warnings | kbroker apply -f -"))
	for _, text := range []string{exported, m.Run("cat warnings")} {
		require.Contains(t, text, "the file lacks retention.ms=172800000, which the brokers set for 007;")
		require.Equal(t, 2, strings.Count(text, "the file lacks"), "the other one is the hold: %s", text)
	}
	pinned := m.Run("kbroker export --with-defaults")
	require.Contains(t, pinned, `retention.ms: "172800000"`)
	require.NotContains(t, pinned, "the file lacks")

	write("topics: [{name: orders}]")
	require.Contains(t, page.Run("Reset a config", m), "retention.ms: 86400000 -> 172800000 (default)\n  segment.ms: 3600000 -> 604800000 (default)\n")
	require.Equal(t, "no differences\n", m.Run("kbroker apply -f kafka.yaml"))
}
