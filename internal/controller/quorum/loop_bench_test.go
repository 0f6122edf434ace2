package quorum

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/kbroker/kbroker/internal/metadata"
)

// directTransport delivers messages at once. The index is the node id.
type directTransport []*Quorum

func (d directTransport) Send(ms []*pb.Message) {
	for _, m := range ms {
		d[nodeOf(m.GetTo())].Step(m)
	}
}

// benchLeader runs a quorum until the benchmark ends and returns its leader.
func benchLeader(b *testing.B, voters []int32) *Quorum {
	nodes, elected := make(directTransport, len(voters)), make(chan *Quorum, 100)
	for _, id := range voters {
		q, err := Open(Options{FS: newDisk(b), Dir: dir, NodeID: id, Voters: voters, Transport: nodes})
		require.NoError(b, err)
		q.Watch(func() {
			if q.Leadership().Active {
				elected <- q
			}
		})
		nodes[id] = q
	}
	var wg sync.WaitGroup
	ctx, cancel := context.WithCancel(b.Context())
	b.Cleanup(func() { cancel(); wg.Wait() })
	for _, q := range nodes {
		wg.Go(func() { _ = q.Run(ctx) })
	}
	return <-elected
}

// BenchmarkCommit measures the loop itself: the disks are in memory and the network takes no time. One operation commits a
// window of small batches that are submitted together.
func BenchmarkCommit(b *testing.B) {
	records := []metadata.Record{&metadata.FeatureRecord{Name: "f", Level: 1}}
	for _, voters := range [][]int32{{0}, {0, 1, 2}} {
		for _, window := range []int{1, 32} {
			b.Run(fmt.Sprintf("voters=%d/window=%d", len(voters), window), func(b *testing.B) {
				q, results := benchLeader(b, voters), make(chan error, window)
				done := func(_ int64, err error) { results <- err }
				for b.Loop() {
					for range window {
						if err := q.Submit(b.Context(), anyTurn, records, done); err != nil {
							b.Fatal(err)
						}
					}
					for range window {
						if err := <-results; err != nil {
							b.Fatal(err)
						}
					}
				}
			})
		}
	}
}
