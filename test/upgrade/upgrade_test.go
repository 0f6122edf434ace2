//go:build upgrade

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/healthreport"
)

func TestOneNode(t *testing.T) { forReleasesAtOnce(t, testOneNode) }

func testOneNode(t *testing.T, r *release) {
	// Without a list of voters the quorum is a dynamic one, as that of kbroker without arguments.
	c := start(t, r.binary, 1, "controller.quorum.voters=", smallSnapshots)
	open := c.populate()
	before, load := c.capture(), c.startLoadAcross(r)
	binaries := []string{current}
	if r == last {
		binaries = append(binaries, r.binary, current)
	}
	for _, binary := range binaries {
		c.restart(binary)
		load.awaitProgress()
		c.requireState(before)
		c.forceSnapshot()
	}
	c.finishUpgrade(r, c.Nodes()[0])
	load.finish()
	c.requireState(before)
	c.commit(open)
}

func TestAfterACrashOfTheRelease(t *testing.T) { forReleasesAtOnce(t, testAfterACrashOfTheRelease) }

func testAfterACrashOfTheRelease(t *testing.T, r *release) {
	c := start(t, r.binary, 1)
	open := c.populate()
	before := c.capture()
	c.restart(r.binary) // the first release saves the log start of DeleteRecords only from time to time
	load := c.startLoadAcross(r)
	c.Nodes()[0].Kill()
	c.start(current, c.Nodes()...)
	load.finish()
	c.requireState(before)
	c.commit(open)
}

func TestRollingUpgrade(t *testing.T) {
	r := last
	c := start(t, r.binary, 3, smallSnapshots)
	open := c.populate()
	before, load, nodes := c.capture(), c.startLoad(), c.Nodes()
	// The first step gets its snapshot from an old leader, the fourth gives one to an old follower.
	steps := []struct {
		node   *kafka.Node
		binary string
	}{{nodes[0], current}, {nodes[1], current}, {nodes[2], current}, {nodes[0], r.binary}, {nodes[1], r.binary}, {nodes[0], current}, {nodes[1], current}}
	if testing.Short() { // Only one node rolls back.
		steps = append(steps[:4], steps[5])
	}
	for i, step := range steps {
		if i != 3 && !r.hasLatestLevel() {
			_, err := c.try(current, "feature upgrade")
			require.ErrorContains(t, err, "INVALID_UPDATE_VERSION", "an old node is left")
		}
		c.stop(step.node)
		c.forceSnapshot()
		load.awaitProgress()
		printed := len(step.node.Output())
		c.start(step.binary, step.node)
		require.Contains(t, step.node.Output()[printed:], "installed a snapshot")
		c.AwaitInSync()
		_, err := c.admin().ElectLeaders(t.Context(), kadm.ElectPreferredReplica, nil)
		require.NoError(t, err)
		load.awaitProgress()
		c.compact(fmt.Sprint("compacted-", i))
		c.requireState(before)
	}
	c.finishUpgrade(r, nodes[2])
	load.finish()
	c.requireState(before)
	c.commit(open)
}

// A broker that is no controller reads the metadata by other messages, and has no metadata log that could lock the release out.
func TestBrokerThatIsNoController(t *testing.T) { forReleasesAtOnce(t, testBrokerThatIsNoController) }

func testBrokerThatIsNoController(t *testing.T, r *release) {
	c := prepare(t, r.binary, 2, smallSnapshots, shortSession)
	controller, broker := c.splitRoles()
	c.start(r.binary, controller, broker)
	open := c.populate()
	before := c.capture()
	steps := [][2]string{{current, current}}
	if r == last {
		steps = [][2]string{{r.binary, current}, {current, r.binary}, {current, current}}
	}
	for _, binaries := range steps {
		c.stop(broker)
		c.stop(controller)
		controller.SetBinary(binaries[0])
		require.NoError(t, controller.Start(t.Context()))
		c.forceSnapshot()
		c.start(binaries[1], broker)
		c.requireState(before)
	}
	c.finishUpgrade(r, broker)
	c.requireState(before)
	c.commit(open)
}

// A cluster of the first release that went through the later ones has the repairs and records of all in its metadata.
func TestUpgradeThroughEveryRelease(t *testing.T) {
	c := start(t, first.binary, 1)
	open := c.populate()
	before := c.capture()
	var later []string
	for _, r := range releases[1:] {
		if r.isLeftOut() {
			continue
		}
		later = append(later, r.binary)
	}
	for _, binary := range append(later, current) {
		c.restart(binary)
		c.eventually(func(t *assert.CollectT) {
			_, err := c.try(binary, "feature upgrade")
			require.NoError(t, err)
		})
		c.syncsByDefault = binary == current
		c.requireState(before)
	}
	c.restart(current)
	c.requireState(before)
	c.commit(open)
}

// splitRoles makes the second of two nodes a broker only.
func (c *cluster) splitRoles() (controller, broker *kafka.Node) {
	controller, broker = c.Nodes()[0], c.Nodes()[1]
	voters := "controller.quorum.voters=1@" + controller.ControllerAddr()
	require.NoError(c.t, controller.Configure(voters))
	require.NoError(c.t, broker.Configure(voters, "process.roles=broker", "listeners=PLAINTEXT://"+broker.Addr))
	return controller, broker
}

// finishUpgrade raises the features and tries the release on a node again. Only a new feature level may lock it out.
func (c *cluster) finishUpgrade(from *release, n *kafka.Node) {
	if !from.hasLatestLevel() {
		c.finalize()
		c.requireDowngradeRefused(n)
		return
	}
	require.NoError(c.t, c.awaitHealthy().CheckWithout("upgrade-not-finalized"))
	out, err := c.try(current, "feature upgrade")
	require.NoError(c.t, err)
	require.NotContains(c.t, out, "changed kbroker.version")
	for _, binary := range []string{from.binary, current} {
		c.stop(n)
		c.start(binary, n)
		c.AwaitInSync()
	}
}

// awaitHealthy waits until the cluster is healthy, and returns the report with its warnings.
func (c *cluster) awaitHealthy() healthreport.Report {
	out, err := c.try(current, "health --wait 1m --json")
	require.NoError(c.t, err, out)
	return healthreport.Parse(out)
}

// finalize raises the features. Neither an upgrade nor a migration does that by itself.
func (c *cluster) finalize() {
	require.NoError(c.t, c.awaitHealthy().Check("upgrade-not-finalized", "kbroker feature upgrade"))
	c.eventually(func(t *assert.CollectT) { // a controller that has just started may not have reported yet
		out, err := c.try(current, "feature upgrade")
		require.NoError(t, err)
		require.Contains(t, out, fmt.Sprint("changed kbroker.version from ", metadata.OldestServedLevel))
	})
	c.syncsByDefault = true
	user := []kadm.UpsertSCRAM{{User: "u", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}}
	created, err := c.admin().AlterUserSCRAMs(c.t.Context(), nil, user)
	require.NoError(c.t, errors.Join(err, created.Error()))
}

// requireDowngradeRefused starts the release on a node, which must end with a reason and change no file. The node then runs again.
func (c *cluster) requireDowngradeRefused(n *kafka.Node) {
	c.stop(n)
	before := checksums(c.t, n.LogDir())
	n.SetBinary(c.founder)
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	out, err := n.Command(ctx).CombinedOutput()
	require.EqualError(c.t, err, "exit status 1")
	// The last reason is that of a broker without a metadata log, whose features the controller refuses.
	require.Regexp(c.t, "a version that this kbroker does not know|a version of kbroker that this one does not know|"+
		"the controller refuses broker .: UNSUPPORTED_VERSION", string(out))
	require.Equal(c.t, before, checksums(c.t, n.LogDir()))
	c.start(current, n)
}

func checksums(t *testing.T, dir string) map[string]uint32 {
	sums := map[string]uint32{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		if e.Name() == ".kafka_cleanshutdown" { // a release takes the mark and puts it back, without the field that it does not know
			content = regexp.MustCompile(`,"crc32c":"\w{8}"`).ReplaceAll(content, nil)
		}
		if e.Name() == "kbroker-identity" { // 0.4.0 notes the id of its process before the controller refuses its registration
			content = regexp.MustCompile(`"processes":\[.*?\]`).ReplaceAll(content, nil)
		}
		sums[path] = crc32.ChecksumIEEE(content)
		return err
	}))
	return sums
}

// commit ends the transaction that was begun under the release. A migration from level 5 has aborted it.
func (c *cluster) commit(open *kgo.Client) {
	want := []string{"committed"}
	if c.founder == fifth.binary {
		c.requireAborted(open)
	} else {
		require.NoError(c.t, open.EndTransaction(c.t.Context(), kgo.TryCommit))
		want = append(want, "open")
	}
	c.eventually(func(t *assert.CollectT) { require.Equal(t, want, values(c.read("transactions", true))) })
}
