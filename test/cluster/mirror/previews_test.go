package mirror

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/cli"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/test/internal/harness"
)

// previewFlags returns, for each command that has one, the flag that asks for a preview.
func previewFlags() map[string]string {
	flags := map[string]string{}
	var walk func(*cobra.Command)
	walk = func(c *cobra.Command) {
		for name, flag := range map[string]string{"dry-run": "--dry-run", "execute": "--execute=false"} {
			if c.Flags().Lookup(name) != nil {
				flags[strings.TrimPrefix(c.CommandPath(), "kbroker ")] = flag
			}
		}
		for _, sub := range c.Commands() {
			walk(sub)
		}
	}
	root := &cobra.Command{Use: "kbroker"}
	cli.AddTo(root, command.Options{})
	walk(root)
	return flags
}

// The test is in this package because some of the commands need a mirror.
func TestNoPreviewChangesAnything(t *testing.T) {
	full := side{nodes: 2, settings: []string{
		harness.WithAuthorizer, harness.OpenWithoutACLs, harness.WithRegistry, "schema.registry.auth.listener.name=PLAINTEXT",
		harness.TierSwitch, "remote.log.storage.url=file:///tier", "remote.log.manager.task.interval.ms=1000",
		"remote.log.delete.delay.ms=3600000", "remote.log.backup.interval.ms=1000", "schema.registry.topic.replication.factor=1",
		"offsets.topic.replication.factor=1", "min.insync.replicas=1", "super.users=User:ANONYMOUS", "default.replication.factor=1",
	}}
	withPair(t, side{settings: []string{harness.WithRegistry}}, full, func(p *pair) {
		c := p.target
		arguments := prepareForPreviews(p)
		state := func() []any {
			return []any{
				metadata.AppendBatch(nil, slices.Collect(imageOf(c).Records())), c.Expect(0, "topic describe t table"),
				c.CommittedOffset("g", "t").At, c.Nodes[1].Registry().Want(200, "GET /subjects", ""),
			}
		}
		flags := previewFlags()
		require.Equal(p, lists.SortedKeys(flags), lists.SortedKeys(arguments), "each command with a preview needs arguments here")
		for _, name := range lists.SortedKeys(flags) {
			before := state()
			code, output := c.CommandLine(name + " " + arguments[name] + " " + flags[name])
			assert.Zero(p, code, "%s: %s", name, output)
			time.Sleep(time.Second)
			assert.True(p, assert.ObjectsAreEqual(before, state()), "%s has changed the cluster", name)
		}
	})
}

// prepareForPreviews gives the commands something to change, and returns their arguments. takeover repair and tier take-over find
// nothing to do in a healthy cluster, so their own tests preview a real change.
func prepareForPreviews(p *pair) map[string]string {
	c := p.target
	p.fill("copied", "a=1")
	p.fill("gone", "a=1")
	p.fill("other", "a=1")
	p.mirror("--config topics=copied,gone")
	p.source.ExpectCommand(0, "topic delete gone")
	registry := p.source.Nodes[firstSourceNode].Registry()
	registry.Register("subject", 1)
	c.CreateTiered("tiered", 1, "remote.upload.interval.ms=1000")
	c.AppendRecords("tiered", "a=1")
	c.AwaitUploaded("tiered", 1)
	c.ExpectCommand(0, "topic create t -p 4 -r 1")
	c.ExpectCommand(0, "reassign start t:0=1 t:1=1 t:2=1 t:3=1")
	c.ExpectCommand(0, "produce t -p 0")
	c.CommitOffset("g", "t", 1)
	c.ExpectCommand(0, "topic create table -p 1 -r 1 -c cleanup.policy=compact")
	c.AppendRecords("table", "a=1")
	c.ExpectCommand(0, "acl create --allow-principal User:* --operation all --topic t")
	c.ExpectCommand(0, "feature downgrade transaction.version=1")
	c.ExpectCommand(0, "topic delete tiered")
	file := filepath.Join(p.TempDir(), "topics.yaml")
	require.NoError(p, os.WriteFile(file, []byte("topics: [{name: declared}]"), 0o600))
	time.Sleep(2 * oneRound)
	return map[string]string{
		"acl delete":           "--topic t",
		"apply":                "-f " + file,
		"balance":              "t",
		"broker drain":         "1",
		"feature downgrade":    "transaction.version=0",
		"feature upgrade":      "transaction.version=2",
		"group reset":          "g --topic t --to-earliest",
		"mirror alter":         "prod --set topics=other",
		"mirror create":        "second --config topics=other --from-bootstrap " + p.source.Bootstrap,
		"mirror failover":      "prod copied",
		"mirror promote":       "prod copied",
		"mirror prune":         "prod",
		"reassign start":       "t:0=2",
		"schema copy":          "--from " + registry.URL + " --registry " + c.Nodes[1].Registry().URL,
		"takeover mend":        "",
		"tier restore":         "tiered",
		"tier take-over":       "",
		"topic delete":         "t",
		"topic delete-records": "t --all",
		"undo":                 "table --since -1h --until now",
	}
}
