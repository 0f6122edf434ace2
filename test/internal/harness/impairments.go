package harness

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node"
)

// FrailCluster has three combined nodes whose disks and broker ports fail on demand. A client writes to all partitions of
// the topic t all the time.
type FrailCluster struct {
	*Cluster
	Disks    map[int32]*faultfs.FS
	Refusing atomic.Int32 // the node whose broker port refuses other brokers
	Acked    [3]atomic.Int64
}

// ReplicationHost is the source address of a node's connections to broker ports, so that these can be cut separately.
func ReplicationHost(id int32) string { return "replication-" + HostOf(id) }

// WithFrailCluster runs a test on a FrailCluster. The test gets the ids of the active controller and of another node.
func WithFrailCluster(t *testing.T, test func(c *FrailCluster, active, other int32), settings ...string) {
	settings = append([]string{"min.insync.replicas=2", "leader.imbalance.check.interval.seconds=3"}, settings...)
	c := &FrailCluster{Cluster: NewCluster(t, nil, settings...), Disks: map[int32]*faultfs.FS{}}
	for id := int32(1); id <= 3; id++ {
		c.Nodes[id] = &Node{Cluster: c.Cluster, ID: id, Roles: Combined, Disk: memfs.New()}
		c.Disks[id] = faultfs.New(c.Nodes[id].Disk, 1)
	}
	c.Each(c.Start)
	defer c.Close()
	c.CreateTopic("t", 3, 3)
	c.CreateTopic("idle", 3, 3)
	ctx, cancel := context.WithCancel(t.Context())
	var producers sync.WaitGroup
	defer producers.Wait()
	defer cancel()
	for p := range int32(3) {
		producers.Go(func() { c.produce(ctx, p) })
	}
	c.AwaitWrites()
	active := c.ActiveController().ID
	test(c, active, active%3+1)
}

// Start starts a node with a disk and connections that can be made to fail.
func (c *FrailCluster) Start(n *Node) error {
	o, err := n.Options()
	if err != nil {
		return err
	}
	dial := o.Dial
	o.FS, o.Dial = c.Disks[n.ID], func(ctx context.Context, network, address string) (net.Conn, error) {
		switch {
		case !strings.HasSuffix(address, ":9092"):
			return dial(ctx, network, address)
		case address == HostOf(c.Refusing.Load())+":9092":
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
		return c.Net.Host(ReplicationHost(n.ID)).Dial(ctx, network, address)
	}
	n.Node, err = node.Start(context.Background(), o)
	return err
}

func (c *FrailCluster) produce(ctx context.Context, partition int32) {
	cl := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0),
		kgo.ProduceRequestTimeout(time.Second), kgo.RequestTimeoutOverhead(time.Second), kgo.MetadataMinAge(100*time.Millisecond))
	defer cl.Close()
	for ctx.Err() == nil {
		if cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: partition, Value: make([]byte, 4096)}).FirstErr() == nil {
			c.Acked[partition].Add(1)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// AwaitWrites returns once every partition has acknowledged a write that began after the call.
func (c *FrailCluster) AwaitWrites() {
	c.Helper()
	for p := range c.Acked {
		before := c.Acked[p].Load()
		c.Await("writes", func() bool { return c.Acked[p].Load() > before+1 })
	}
}

// Image returns the newest image that any node has.
func (c *FrailCluster) Image() *metadata.Image {
	newest := metadata.Empty()
	for _, n := range c.Running() {
		if img := n.Node.Parts().Metadata.Image(); img.Offset() > newest.Offset() {
			newest = img
		}
	}
	return newest
}

// Partitions returns the partitions of the topics t and idle.
func (c *FrailCluster) Partitions() []*metadata.Partition {
	img := c.Image()
	return slices.Concat(img.Topic("t").Partitions, img.Topic("idle").Partitions)
}

// Changes returns how many elections and how many changes of any kind the partitions have had.
func (c *FrailCluster) Changes() (counts [2]int32) {
	for _, p := range c.Partitions() {
		counts[0] += p.LeaderEpoch
		counts[1] += p.PartitionEpoch
	}
	return counts
}

// InAnyISR reports whether a broker is in the ISR of any partition.
func (c *FrailCluster) InAnyISR(id int32) bool {
	return slices.ContainsFunc(c.Partitions(), func(p *metadata.Partition) bool { return slices.Contains(p.ISR, id) })
}

// Problems returns the messages of a node's problems by code.
func (c *FrailCluster) Problems(id int32) map[string]string {
	return ProblemsOf(c.Nodes[id].Node)
}
