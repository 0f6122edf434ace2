package cluster

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node"
)

func TestRemediesForMachines(t *testing.T) {
	followEach(t, map[string]func(*story){
		"full disks":                         makeRoom,
		"one full disk":                      moveAPartitionOffAFullDisk,
		"a firewall":                         openTheFirewall,
		"a wrong clock":                      correctAClock,
		"a power failure takes the majority": recoverFromJournals,
	})
}

// All disks fill up before each remedy, so that no other replica can take over.
func makeRoom(s *story) {
	const reserve = 1 << 20

	s.expectCommand(0, "reassign start plain:0=1,2,3,4")
	ballast := "k=" + noise(600_000)
	for i, remedy := range []string{
		"topic delete-records plain --all --execute",
		"topic alter plain --config retention.ms=1000",
		"topic alter plain --config retention.bytes=1000",
		"config alter broker default --set log.dir.reserve.bytes=262144",
		"topic delete plain",
	} {
		s.setTopicConfigs("plain", "retention.ms=-1", "retention.bytes=-1")
		s.appendRecords("plain", ballast, ballast)
		s.expectCommand(0, fmt.Sprint("config alter broker default --set log.dir.reserve.bytes=", reserve))
		var capacity int64
		for _, n := range s.running() {
			total, free, err := n.disk.Usage("/data")
			require.NoError(s, err)
			n.disk.SetCapacity(total - free + reserve - 100_000)
			capacity = total
		}
		time.Sleep(6 * time.Second)
		s.expectCommand(1, "health", "is full and takes no records")
		s.check()
		s.expectCommand(0, remedy)
		s.expectCommand(0, "health --wait 30s")
		s.write(10 + i)
		for _, n := range s.running() {
			n.disk.SetCapacity(capacity)
		}
	}
}

// The full disk has the only replica.
func moveAPartitionOffAFullDisk(s *story) {
	const reserve = 1 << 20

	awaitWarning := s.watchLog()
	s.nodes[4].restart()
	disk, value := s.nodes[4].disk, noise(600_000)
	s.setTopicConfigs("plain", "min.insync.replicas=1")
	s.mustRun("reassign start plain:0=4")
	s.appendRecords("plain", "a="+value, "b="+value)
	s.mustRun(fmt.Sprint("config alter broker default --set log.dir.reserve.bytes=", reserve))
	total, free, err := disk.Usage("/data")
	require.NoError(s, err)
	disk.SetCapacity(total - free + reserve - 100_000)
	s.awaitHealthSays("or move partitions")
	awaitWarning("MiB are free; lower retention.ms or retention.bytes, delete records or topics, or move partitions")
	s.mustRun("reassign start plain:0=3")
	s.mustRun("health --wait 30s")
	require.Equal(s, map[string]string{"a": value, "b": value}, s.serves(s.nodes[3], "plain", kgo.ReadCommitted()).values)
}

// Other brokers cannot reach the port of broker 4, which leads the tiered topics.
func openTheFirewall(s *story) {
	var closed atomic.Bool
	s.assignTo("4,3")
	s.close()
	s.each(func(n *clusterNode) error {
		o, err := n.options()
		if err != nil {
			return err
		}
		dial := o.Dial
		o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if closed.Load() && address == hostOf(4)+":9092" {
				return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
			}
			return dial(ctx, network, address)
		}
		n.node, err = node.Start(s.Context(), o)
		return err
	})
	s.check()
	s.onTiered("leader elect TOPIC")
	closed.Store(true)
	for id := range int32(3) {
		s.net.Reset(hostOf(id+1), hostOf(4))
	}
	s.awaitHealthSays("check the network, firewalls and its advertised.listeners")
	s.write(2)
	closed.Store(false)
	s.mustRun("health --wait 1m")
}

// The node with the wrong clock leads the tiered topics.
func correctAClock(s *story) {
	var wrong atomic.Bool
	wrong.Store(true)
	s.nodes[4].restartWithClock(&wrong)
	s.awaitInSync()
	s.assignTo("4,3")
	s.awaitHealthSays("node 4 deletes nothing by age")
	s.write(2)
	time.Sleep(10 * time.Second)
	s.check()
	wrong.Store(false)
	s.expectCommand(0, "health --wait 1m")
}

// The last round is neither uploaded nor synced in its segments.
func recoverFromJournals(s *story) {
	s.onTiered(holdUploads)
	s.write(2, 222)
	for _, n := range s.running() {
		n.kill(1, 0)
		for _, path := range n.pathsIn("/data/state-0", ".log") {
			require.NotContains(s, string(n.file(path)), "k222")
		}
	}
	s.nodes[2].disk, s.nodes[3].disk = memfs.New(), memfs.New()
	s.recoverNodes(1, 4)
	s.check()
	before := s.nodes[1].node.Parts().Metadata.Image().Offset()
	s.terminal().interrupt("tier take-over", "the takeover is unfinished, so run it again", func(img *metadata.Image) bool { return img.Offset() > before })
	s.expectCommand(0, "tier take-over")
	s.onTiered(tierAgain)
}
