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
				require.NoError(t, n.replica(first[0]).log().Err())
				rule.Remove()
				n.must(first[1], "b")
				n.must(second[1], "b")
				require.Eventually(t, func() bool { return n.replica(first[0]).log().LogStartOffset() == 1 }, time.Minute, time.Second)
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
