package broker

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
)

// The disk is full, or file descriptors have run out. The directories must stay online under any request, and work must resume once the
// shortage ends.
func TestDirectoriesStayOnlineWithoutSpaceOrDescriptors(t *testing.T) {
	for _, want := range []struct {
		ops faultfs.Op
		err error
	}{{faultfs.OpWrite, syscall.ENOSPC}, {faultfs.OpWrite, syscall.EDQUOT}, {faultfs.OpOpen | faultfs.OpCreate, syscall.EMFILE}} {
		t.Run(want.err.Error(), func(t *testing.T) {
			run(t, func(t *testing.T) {
				c, first, second := twoDisks(t, "log.retention.check.interval.ms=1000")
				n := c.nodes[1]
				rule := n.faults.Add(faultfs.Rule{Ops: want.ops, Err: want.err})
				c.deleteTopic(second[0])
				c.createTopic("new", []int32{1, 2})
				c.configure(first[0], "retention.ms", "1")
				time.Sleep(2 * time.Minute)
				require.Len(t, onlineDirs(n.b), 2)
				require.NoError(t, n.replica(first[0]).Log().Err())
				rule.Remove()
				n.must(first[1], "b")
				n.must(second[1], "b")
				require.Eventually(t, func() bool { return n.replica(first[0]).Log().LogStartOffset() == 1 }, time.Minute, time.Second)
			})
		})
	}
}

// A log whose incarnation cannot be saved is not served, because its loss would go unnoticed. The other logs are.
func TestAFullDiskRefusesOnlyWhatItCannotList(t *testing.T) {
	run(t, func(t *testing.T) {
		c, first, second := twoDisks(t)
		n := c.nodes[1]
		rule := n.faults.Add(faultfs.Rule{Ops: faultfs.OpWrite, Path: "replica-incarnation-checkpoint*", Err: syscall.ENOSPC})
		c.createTopic("new", []int32{1, 2})
		time.Sleep(time.Minute)
		require.Len(t, onlineDirs(n.b), 2)
		require.EqualValues(t, 2, c.partition("new").Leader)
		c.nodes[2].must("new", "a")
		for _, topic := range append(first, second...) {
			n.must(topic, "b")
		}
		rule.Remove()
		n.crash(1, 100)
		n.start()
		c.settles("new")
	})
}

// configure changes a setting of a topic.
func (c *cluster) configure(topic, key, value string) {
	c.t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeTopic, topic
	s := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	s.Name, s.Value = key, &value
	r.Configs = append(r.Configs, s)
	req.Resources = append(req.Resources, r)
	require.NoError(c.t, kerr.ErrorForCode(c.admin(req).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode))
}

func TestAFullDiskCanBeFreedAfterARestart(t *testing.T) {
	remedies := map[string]func(*cluster){
		"retention.ms":     func(c *cluster) { c.configure("big", "retention.ms", "1000") },
		"retention.bytes":  func(c *cluster) { c.configure("big", "retention.bytes", "50000") },
		"delete the topic": func(c *cluster) { c.deleteTopic("big") },
		"delete records": func(c *cluster) {
			require.NoError(c.t, c.nodes[c.partition("big").Leader].deleteRecords("big", -1, time.Minute).Err)
		},
	}
	for name, remedy := range remedies {
		for _, restart := range []string{"stop", "crash", "one is down meanwhile"} {
			t.Run(name+", "+restart, func(t *testing.T) {
				run(t, func(t *testing.T) { freeAfterRestart(t, remedy, restart) })
			})
		}
	}
}

// freeAfterRestart lets another program take the last block before the stop, and again before the start.
func freeAfterRestart(t *testing.T, remedy func(*cluster), restart string) {
	const journalGone = 10 * time.Second // A full directory gives its journal up, which makes room.
	c := smallDisks(t, 2)
	both := []*clusterNode{c.nodes[2], c.nodes[1]}
	c.createTopic("big", []int32{1, 2})
	for !c.nodes[1].b.o.Dirs[0].Full() {
		<-c.nodes[1].produce("big", largeValue, -1, time.Second)
	}
	for _, n := range both {
		n.crowd()
		time.Sleep(journalGone)
		n.crowd()
		if time.Sleep(6 * time.Second); restart == "crash" {
			n.crash(1, 100)
		} else {
			n.stopOnFullDisk()
		}
		n.crowd()
	}
	if restart == "one is down meanwhile" {
		c.startInTurn(1)
		remedy(c)
		time.Sleep(5 * time.Second)
		c.startInTurn(2)
	} else {
		c.startInTurn(1, 2)
		remedy(c)
	}
	time.Sleep(10 * time.Second)
	for _, n := range both {
		require.Greater(t, n.free(), int64(smallVolume/2), "broker %d", n.id)
		require.Zero(t, n.metric("kbroker_log_dir_full"))
	}
	c.requireNoDamageFound()
}

// stopOnFullDisk is shutDown without room for the files of a clean stop.
func (n *clusterNode) stopOnFullDisk() {
	require.NoError(n.c.t, n.b.Registration().ControlledShutdown(n.c.t.Context(), nil))
	n.end()
	_, err := n.b.Close()
	require.ErrorIs(n.c.t, err, syscall.ENOSPC)
	require.NoError(n.c.t, n.b.o.Dirs[0].Close(false, n.b.Epoch()))
	n.b = nil
}
