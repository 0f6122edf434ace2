//go:build upgrade

package upgrade

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/healthreport"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// startTiered starts a node of the third release with topics whose first record is only in the tier.
func startTiered(t *testing.T, topics ...string) (c *cluster, store map[string]string) {
	store = map[string]string{
		"remote.log.storage.system.enable": "true", "remote.log.storage.url": "file://" + t.TempDir(), "remote.log.manager.task.interval.ms": "200",
	}
	c = start(t, third.binary, 1, "remote.log.storage.url="+store["remote.log.storage.url"], "remote.log.backup.interval.ms=200")
	for _, topic := range topics {
		c.run("topic create %s --partitions 1 --config remote.upload.interval.ms=200 --config %s", topic, strings.Join(tieredConfigs, " --config "))
		c.extendTier(topic, "a")
	}
	return c, store
}

// extendTier writes the last of the values, and reads them all once they have left the disk.
func (c *cluster) extendTier(topic string, all ...string) {
	c.t.Helper()
	c.write(topic, 0, all[len(all)-1])
	c.awaitOutput("tier describe --json "+topic, fmt.Sprintf(`"localStartOffset": %d,`, len(all)))
	require.Equal(c.t, all, values(c.read(topic, true)))
}

func (c *cluster) awaitOutput(line, text string) {
	c.t.Helper()
	c.eventually(func(t *assert.CollectT) {
		out, err := c.try(c.running, "%s", line)
		require.Contains(t, out, text, err)
	})
}

// awaitFinding waits until health reports a code with the details. Nodes before 0.5.0 send no codes.
func (c *cluster) awaitFinding(code string, details ...string) {
	c.t.Helper()
	c.eventually(func(t *assert.CollectT) {
		out, err := c.try(c.running, "health --json")
		require.NoError(t, healthreport.Parse(out).Check(code, details...), err)
	})
}

// startCopy restarts the node, and recovers a copy of it with a binary.
func (c *cluster) startCopy(binary string, store map[string]string) *cluster {
	n := c.Nodes()[0]
	c.stop(n)
	prepared, err := workspace.PrepareCopy(c.t.Context(), kafka.Options{Binary: binary, Config: store}, n.ID, n.LogDir())
	require.NoError(c.t, err)
	copied := newCluster(c.t, kit.Adopt(c.t, prepared), binary)
	c.start(c.founder, n)
	copied.start(binary, copied.Nodes()...)
	return copied
}

func TestTiersThatADrillOfTheReleaseHasClaimedAreTakenBack(t *testing.T) {
	c, store := startTiered(t, "claimed", "written")
	drill := c.startCopy(third.binary, store)
	drill.read("claimed", true) // an only replica claims nothing if it is elected before the store is checked
	drill.extendTier("written", "a", "of the drill")
	drill.stop(drill.Nodes()...)
	c.write("claimed", 0, "b")
	c.write("written", 0, "b")
	c.Nodes()[0].Kill()

	c.start(current, c.Nodes()...)
	c.awaitFinding("tier-claimed-by-copy", "kbroker tier take-over")
	_, err := c.try(current, "tier take-over --keep log")
	require.NoError(t, err)
	c.extendTier("claimed", "a", "b", "c")
	c.extendTier("written", "a", "b", "c")
}

func TestTiersThatARestoreOfTheReleaseHasTakenAreTakenBack(t *testing.T) {
	c, store := startTiered(t, "here", "there")
	other := start(t, third.binary, 1, "remote.log.storage.url="+store["remote.log.storage.url"])
	other.awaitOutput("tier backups", "this cluster")
	before, _, _ := strings.Cut(other.run("tier backups"), "another cluster")
	other.run("tier restore here there --from %s", before[strings.LastIndex(before, "\n"):])
	other.extendTier("there", "a", "b")
	other.stop(other.Nodes()...)
	c.write("here", 0, "b")

	c.restart(current)
	c.awaitFinding("tier-taken-over", "kbroker tier take-over")
	c.awaitOutput("tier take-over", "took over 2 partitions")
	c.extendTier("here", "a", "b", "c")
	c.extendTier("there", "a", "b", "c")
}

func TestTiersSurviveTheRestoreOfABackupOfTheRelease(t *testing.T) {
	c, store := startTiered(t, "t")
	drill := c.startCopy(current, store)
	drill.write("t", 0, "of the drill")
	require.Equal(t, []string{"a", "of the drill"}, values(drill.read("t", true)))
	drill.run("topic delete t")

	n, backup := c.Nodes()[0], filepath.Join(t.TempDir(), "data")
	c.stop(n)
	require.NoError(t, os.CopyFS(backup, os.DirFS(n.LogDir())))
	c.start(third.binary, n)
	c.restart(third.binary)
	c.extendTier("t", "a", "b")
	c.stop(n)
	require.NoError(t, errors.Join(os.RemoveAll(n.LogDir()), os.CopyFS(n.LogDir(), os.DirFS(backup))))
	c.start(current, n)
	c.extendTier("t", "a", "b", "c")
}
