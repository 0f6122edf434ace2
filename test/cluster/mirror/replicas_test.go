package mirror

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/aborts"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// requireOnAllReplicas waits until the copy of t is current, and compares each replica with the leader, and the leader with the source.
func (p *pair) requireOnAllReplicas() {
	p.Helper()
	p.catchUp()
	p.target.AwaitInSync()
	p.target.AwaitHighWatermark("t")
	p.requireEqual("t")
	for _, n := range p.target.ReplicasOf("t") {
		require.Equal(p, p.target.CommittedRecords("t"), p.target.Serves(n, "t", kgo.ReadCommitted()).Records, "broker %d", n.ID)
	}
}

func TestReplicasOfACopyAreRepairedMovedAndRecovered(t *testing.T) {
	long.Test(t)
	withPair(t, side{}, side{nodes: 3}, func(p *pair) {
		p.fillWithAbort()
		p.mirror()
		p.target.SetTopicConfigs("t", "flush.messages=1")
		abort(p.source, "t", 100)
		p.catchUp()
		committed := p.target.CommittedRecords("t")
		p.target.ExpectCommand(0, "mirror pause prod") // Otherwise the source would replace what the crash loses.
		for _, n := range p.target.Running() {
			n.Kill(1, 0)
		}
		p.target.StartTogether(1, 2, 3)
		p.target.AwaitInSync()
		time.Sleep(time.Second)
		require.Equal(p, committed, p.target.CommittedRecords("t"))
		p.target.ExpectCommand(0, "mirror resume prod")

		p.target.Leader("t", 0).DamageBatches("t", aborts.IsPlaceholder)
		p.target.ExpectCommand(0, "scrub t", "repaired")
		p.requireOnAllReplicas()

		p.target.ExpectCommand(0, "reassign start t:0=2,3")
		p.target.Nodes[1].Restart("log.dirs=/data,/second")
		p.target.Reorder(1, 2, 3)
		for _, dir := range []string{"/data", "/second"} {
			p.target.MoveTo(p.target.Nodes[1], dir)
			p.target.Await("the move", func() bool { return len(p.target.Nodes[1].PathsIn(dir, "t-0")) == 1 })
			abort(p.source, "t", 2)
			p.requireOnAllReplicas()
		}
		p.target.ExpectCommand(0, "audit --topic t", "all replicas agree")
		p.target.ExpectCommand(0, "mirror verify prod", "1 equal")
	})
}

func TestAFillSurvivesTheCrashOfAllReplicas(t *testing.T) {
	long.Test(t)
	withPair(t, side{}, side{nodes: 3}, func(p *pair) {
		p.createCompacted()
		for i := range 20 {
			p.source.AppendRecords("t", fmt.Sprint(i, "=old"), fmt.Sprint(i, "=", harness.Noise(20_000)))
		}
		p.source.ExpectCommand(0, "compaction run t --wait")
		p.target.ExpectCommand(0, p.createLine("--config bytes.per.second=100kB"))
		p.target.Await("a part of the copy", func() bool { return p.describe("t").Partitions[0].End > 10 })
		require.True(p, p.describe("t").Partitions[0].Incomplete)
		for _, n := range p.target.Running() {
			n.Kill(uint64(n.ID), 50)
		}
		p.target.StartTogether(1, 2, 3)
		p.requireOnAllReplicas()
		p.target.ExpectCommand(0, "audit --topic t", "all replicas agree")
	})
}

func TestAnUncleanLeaderFetchesTheLostTailAgain(t *testing.T) {
	withPair(t, side{}, side{nodes: 3, settings: []string{"min.insync.replicas=1"}}, func(p *pair) {
		p.fillWithAbort()
		p.mirror()
		p.target.Reorder(1, 2)
		require.NoError(p, p.target.Nodes[2].Stop())
		p.source.AppendRecords("t", "c=3")
		p.catchUp()
		p.target.Nodes[1].KillProcess()
		require.NoError(p, p.target.Nodes[2].Start())
		time.Sleep(15 * time.Second)
		p.target.ExpectCommand(0, "leader elect t --unclean")
		p.catchUp()
		require.NoError(p, p.target.Nodes[1].Start())
		p.requireOnAllReplicas()
	})
}

func TestACopyWaitsForRoomOnItsDisk(t *testing.T) {
	withPair(t, side{}, side{}, func(p *pair) {
		p.fill("t", "a=1")
		p.mirror()
		disk := p.target.Nodes[1].Disk
		disk.SetCapacity(1)
		time.Sleep(time.Minute)
		p.source.AppendRecords("t", "b=2")
		time.Sleep(10 * time.Second)
		require.Equal(p, "local", p.describe("t").Partitions[0].Waiting.Cause)
		disk.SetCapacity(1 << 40)
		p.requireOnAllReplicas()
	})
}

func TestRetentionBeginsWithThePromotion(t *testing.T) {
	withPair(t, side{}, side{settings: []string{"log.retention.check.interval.ms=1000"}}, func(p *pair) {
		p.fill("t", "a=1")
		p.source.SetTopicConfigs("t", "retention.ms=20000")
		p.mirror()
		p.loseSource()
		time.Sleep(time.Minute)
		require.Equal(p, []string{"0 a=1"}, p.target.CommittedRecords("t"))
		p.target.ExpectCommand(0, "mirror failover prod --execute")
		time.Sleep(10 * time.Second)
		require.EqualValues(p, 1, p.describe("t").Partitions[0].Start)
	})
}

// backUp returns a copy of a node's disk, which it takes during a restart.
func backUp(n *harness.Node) *memfs.FS {
	require.NoError(n.Cluster, n.Stop())
	backup := n.Disk.CrashClone(1, 100)
	require.NoError(n.Cluster, n.Start())
	return backup
}

// revert stops a node, and gives it the disk of a backup.
func revert(n *harness.Node, backup *memfs.FS) {
	require.NoError(n.Cluster, n.Stop())
	n.Disk = backup.CrashClone(1, 100)
}

func TestARestoreInPlaceIsALongAbsence(t *testing.T) {
	long.Test(t)
	withPair(t, side{}, side{}, func(p *pair) {
		p.createCompacted()
		p.source.AppendRecords("t", "a=1", "b=1")
		p.mirror()
		n := p.target.Nodes[1]
		backup := backUp(n)
		p.source.AppendRecords("t", "a", "c=1")
		p.target.ExpectCommand(0, "mirror promote prod")
		compactTo(p.source, "1 b=1", "3 c=1")

		revert(n, backup)
		require.NoError(p, n.Start())
		p.catchUp()
		require.Equal(p, map[string]string{"b": "1", "c": "1"}, p.target.Serves(n, "t", kgo.ReadCommitted()).Values)
		p.target.Follow(p.target.ExpectCommand(1, "produce t --key-separator :"), "mirror promote prod t")
		p.target.AppendRecords("t", "d=1")
	})
}
