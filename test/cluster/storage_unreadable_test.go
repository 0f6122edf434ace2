package cluster

import (
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/node"
)

// badSectors makes the reads of a range of the first segment of t fail, until the file is replaced.
type badSectors struct{ from, to atomic.Int64 }

func (b *badSectors) set(from, to int64) {
	b.from.Store(from)
	b.to.Store(to)
}

func (b *badSectors) hook(call faultfs.Call) error {
	switch {
	case call.Op == faultfs.OpRename && call.NewPath == firstSegmentOfT:
		b.set(0, 0)
	case call.Op == faultfs.OpRead && call.Path == firstSegmentOfT && call.Offset < b.to.Load() && call.Offset+int64(call.Len) > b.from.Load():
		return syscall.EIO
	}
	return nil
}

// restartOnBadSectors restarts a node on a disk that has no bad sector yet, and makes it the leader again.
func (n *clusterNode) restartOnBadSectors() *badSectors {
	require.NoError(n.c, n.stop())
	o, err := n.options()
	require.NoError(n.c, err)
	bad, disk := &badSectors{}, faultfs.New(n.disk, 1)
	disk.SetHook(bad.hook)
	disk.SetReadHook(bad.hook)
	o.FS = disk
	n.node, err = node.Start(n.c.Context(), o)
	require.NoError(n.c, err)
	n.c.awaitInSync()
	n.c.expectCommand(0, "leader elect")
	time.Sleep(time.Second)
	return bad
}

// The sector lies where only the sending of records meets it, not the search for a batch.
func TestBadSectorIsRepairedFromAnotherReplica(t *testing.T) {
	operate(t, 4, func(t *testing.T, c *cluster) {
		original := c.fillForDamage("2,3")
		c.nodes[2].restartOnBadSectors().set(100_000, 100_001)
		c.expectCommand(0, "reassign start t:0=2,3,4")
		c.awaitSegment(original, 2, 3, 4)
		require.Equal(t, 1.0, c.nodes[2].total("kbroker_damage_repaired_total"))
		require.EqualValues(t, 2, c.leader("t", 0).id, "it was never offline")
	})
}

func TestOnlyReplicaRecoversFromFailedReads(t *testing.T) {
	for name, end := range map[string]int64{"one block": 1, "the whole file": 1 << 30} {
		t.Run(name, func(t *testing.T) {
			operate(t, 3, func(t *testing.T, c *cluster) {
				original, n := c.fillForDamage("2"), c.nodes[2]
				bad := n.restartOnBadSectors()
				bad.set(0, end)
				for range 3 {
					require.ErrorIs(t, n.fetchError(0), kerr.KafkaStorageError, "clients retry that")
					time.Sleep(time.Second)
				}
				bad.set(0, 0)
				time.Sleep(15 * time.Second)
				require.NoError(t, n.fetchError(0))
				require.Equal(t, original, n.file(firstSegmentOfT))
				c.expectCommand(0, "health")
			})
		})
	}
}

func TestReplicaOnAFailingDiskIsOpenedAgain(t *testing.T) {
	operate(t, 3, func(t *testing.T, c *cluster) {
		c.fillForDamage("2")
		cl := c.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer cl.Close()
		require.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 400<<10)}).FirstErr())
		n := c.nodes[2]
		bad := n.restartOnBadSectors()
		bad.set(0, 1<<30)
		require.ErrorIs(t, n.fetchError(0), kerr.KafkaStorageError)
		time.Sleep(15 * time.Second)
		c.expectCommand(1, "health", "1 replicas on broker 2 are offline", "input/output error")
		bad.set(0, 0)
		time.Sleep(30 * time.Second)
		require.NoError(t, n.fetchError(0))
	})
}
