package broker

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
)

// ignoreCase restarts a broker with its files on a file system that ignores case. edit may change them first.
func (n *clusterNode) ignoreCase(edit func()) {
	n.c.stopInTurn(n.id)
	edit()
	to := memfs.NewIgnoringCase()
	copyTree(n.c.t, n.fs, to, "data")
	n.fs = to.CrashClone(0, 100)
	n.c.startInTurn(n.id)
}

func copyTree(t testing.TB, from, to vfs.FS, path string) {
	entries, err := from.ReadDir(path)
	require.NoError(t, err)
	require.NoError(t, to.MkdirAll(path, 0o755))
	for _, e := range entries {
		name := path + "/" + e.Name()
		if e.IsDir() {
			copyTree(t, from, to, name)
			continue
		}
		content, err := vfs.ReadFile(from, name)
		require.NoError(t, err)
		require.NoError(t, vfs.WriteFile(to, name, content))
	}
}

// foldersIn counts the partition folders of the first log directory that are in a state.
func (n *clusterNode) foldersIn(state logdir.State) (count int) {
	found, _, err := n.b.o.Dirs[0].Scan()
	require.NoError(n.c.t, err)
	for _, f := range found {
		if f.State == state {
			count++
		}
	}
	return count
}

func TestASecondSpellingIsRefusedWhereADiskIgnoresCase(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("orders", []int32{1})
		c.nodes[2].ignoreCase(func() {})
		req := kmsg.NewPtrCreateTopicsRequest()
		for _, name := range []string{"Orders", "orderS", "Orders2", "ORDERS2"} {
			req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1})
		}
		var codes []int16
		for _, answer := range c.admin(req).(*kmsg.CreateTopicsResponse).Topics {
			codes = append(codes, answer.ErrorCode)
		}
		refused := kerr.InvalidTopicException.Code
		require.Equal(t, []int16{refused, refused, 0, refused}, codes)
		c.deleteTopic("orders")
		c.createTopic("Orders", []int32{2})
		c.settles("Orders")
	})
}

// Both topics exist before the broker joins, as they may under controllers that do not refuse the second name.
func TestASecondSpellingLeavesTheFirstLogAlone(t *testing.T) {
	for deleted, kept := range map[string]string{"orders": "Orders", "Orders": "orders"} {
		run(t, func(t *testing.T) {
			c := newCluster(t, 2)
			n := c.nodes[1]
			c.createTopic("orders", []int32{1})
			c.createTopic("Orders", []int32{2})
			n.must("orders", "of orders")
			c.nodes[2].must("Orders", "of Orders")
			n.ignoreCase(func() {})
			c.reassign("Orders", 2, 1)
			for range 2 {
				time.Sleep(20 * time.Second)
				n.must("orders", "later")
				require.Len(t, n.b.Shortages(), 1)
				require.Equal(t, "topic-names-collide", n.b.Shortages()[0].Code)
				require.Contains(t, n.b.Shortages()[0].Message, "Orders-0 cannot be stored beside data/orders-0")
				n.crash(1, 100)
				c.startInTurn(1)
			}
			require.EqualValues(t, 3, n.replica("orders").Log().HighWatermark())
			c.deleteTopic(deleted)
			c.settles(kept)
			require.True(t, n.holds(kept, "of "+kept))
			require.Empty(t, n.b.Shortages())
			require.Zero(t, n.foldersIn(logdir.Stray))
		})
	}
}

func TestALogThatAnEarlierReleaseHasDisplacedIsNamedAndCanBePutBack(t *testing.T) {
	run(t, func(t *testing.T) {
		const stray = "data/Orders-0.0123456789abcdef0123456789abcdef-stray"
		c := newCluster(t, 1)
		n := c.nodes[1]
		c.createTopic("orders", []int32{1})
		c.createTopic("Orders", []int32{1})
		n.must("orders", "first")
		n.ignoreCase(func() { require.NoError(t, n.fs.Rename("data/orders-0", stray)) })
		require.Contains(t, fmt.Sprint(n.b.Shortages()), "the log of orders-0 was found in "+stray)

		c.stopInTurn(1)
		require.NoError(t, n.fs.Rename("data/Orders-0", "saved"))
		require.NoError(t, n.fs.Rename(stray, "data/orders-0"))
		c.startInTurn(1)
		c.deleteTopic("Orders")
		c.settles("orders")
		require.True(t, n.holds("orders", "first"))
		require.Empty(t, n.b.Shortages())
	})
}

func TestATopicThatWasDeletedWhileABrokerWasDownLeavesNoStray(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		for _, topic := range []string{"gone", "again"} {
			c.createTopic(topic, []int32{1, 2})
			c.nodes[1].must(topic, "old")
		}
		c.stopInTurn(2)
		c.deleteTopic("gone")
		c.deleteTopic("again")
		c.createTopic("again", []int32{1, 2})
		c.startInTurn(2)
		c.settles("again")
		require.Zero(t, c.nodes[2].foldersIn(logdir.Stray))
		require.Zero(t, c.nodes[2].foldersIn(logdir.PendingDelete))
	})
}

func TestALogThatIsPutBackAfterItsDeletionIsKept(t *testing.T) {
	for _, recreated := range []bool{false, true} {
		run(t, func(t *testing.T) {
			c := newCluster(t, 1)
			n := c.nodes[1]
			c.createTopic("t", []int32{1})
			n.must("t", "precious")
			backup := n.fs.CrashClone(0, 100)
			if c.deleteTopic("t"); recreated {
				c.createTopic("t", []int32{1})
			}
			time.Sleep(time.Second)
			n.crash(1, 0)
			copyTree(t, backup, n.fs, "data/t-0")
			c.startInTurn(1)
			require.Equal(t, 1, n.foldersIn(logdir.Stray))
		})
	}
}

func TestATopicInAnImageLayerCanBeDeletedAndCreatedAgain(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.nodes[1]
		c.createTopic("t", []int32{1})
		n.must("t", "old")
		c.stopInTurn(1)
		n.faults = faultfs.New(n.fs, 1)
		n.faults.SetHook(func(call faultfs.Call) error {
			if call.Op == faultfs.OpRename && call.Path == "data/t-0" {
				return syscall.EXDEV
			}
			return nil
		})
		c.startInTurn(1)
		c.deleteTopic("t")
		c.createTopic("t", []int32{1})
		n.must("t", "new")
		require.False(t, n.holds("t", "old"))
		require.Zero(t, n.foldersIn(logdir.Stray))
	})
}

func TestAPartitionCanBeMovedToANewDiskAndBackByHand(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.nodes[1]
		c.createTopic("t", []int32{1}, "internal.segment.bytes", "150")
		c.write(10)
		require.NoError(t, n.deleteRecords("t", 5, time.Minute).Err)
		n.dirs = []string{"data", "more"}
		require.NoError(t, n.fs.MkdirAll("more", 0o755))
		for i, from := range n.dirs {
			c.stopInTurn(1)
			require.NoError(t, n.fs.Rename(from+"/t-0", n.dirs[1-i]+"/t-0"))
			c.startInTurn(1)
			c.requireBounds(5, 10)
			require.Empty(t, c.lossKinds())
		}
	})
}
