package cluster

import (
	"bytes"
	"context"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
)

func (n *clusterNode) cutFirstSegment(size int) {
	f, err := n.disk.Open(firstSegmentOfT, os.O_RDWR, 0)
	require.NoError(n.c, err)
	defer f.Close()
	require.NoError(n.c, f.Truncate(int64(size)))
}

// failReadsAt restarts a node as the leader of t, and then fails the reads of a byte that only the sending of records meets.
func (n *clusterNode) failReadsAt(pos int64, cause error) {
	n.restartOnBadSectors()
	n.node.Parts().Options.FS.(*faultfs.FS).SetReadHook(func(call faultfs.Call) error {
		if call.Path == firstSegmentOfT && call.Offset <= pos && call.Offset+int64(call.Len) > pos {
			return cause
		}
		return nil
	})
}

// beginReassignment does not wait for the new replicas of t-0.
func (c *cluster) beginReassignment(replicas ...int32) {
	c.admin(func(ctx context.Context, a *kadm.Client) {
		resp, err := a.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"t": {0: replicas}})
		require.NoError(c, err)
		require.NoError(c, resp.Error())
	})
}

// Broker 4 follows broker 2 in another topic, and then has to copy t from it.
func TestFaultOfOneFileStallsNoOtherPartition(t *testing.T) {
	for name, fault := range map[string]func(n *clusterNode, batch int){
		"cut after a batch": func(n *clusterNode, batch int) { n.cutFirstSegment(2 * batch) },
		"cut in a batch":    func(n *clusterNode, batch int) { n.cutFirstSegment(3*batch - 100) },
		"stale handle":      func(n *clusterNode, batch int) { n.failReadsAt(int64(3*batch-100), syscall.ESTALE) },
		"gone while open":   func(n *clusterNode, batch int) { n.failReadsAt(int64(3*batch-100), syscall.ENOENT) },
	} {
		t.Run(name, func(t *testing.T) {
			operate(t, 4, func(t *testing.T, c *cluster) {
				require.NoError(t, c.nodes[4].stop())
				require.NoError(t, c.nodes[4].start("replica.fetch.max.bytes=1000000"))
				c.createTopic("other", 1, 1)
				time.Sleep(time.Second)
				c.expectCommand(0, "reassign start other:0=2,4")
				original := c.fillForDamage("2,3")
				fault(c.nodes[2], len(original)/20)
				c.beginReassignment(2, 3, 4)
				cl := c.client(kgo.DefaultProduceTopic("other"))
				defer cl.Close()
				for range 10 {
					began := time.Now()
					require.NoError(t, cl.ProduceSync(t.Context(), kgo.StringRecord("v")).FirstErr())
					require.Less(t, time.Since(began), 2*time.Second)
					time.Sleep(500 * time.Millisecond)
				}
				c.awaitSegment(original, 3, 4)
				if name != "stale handle" { // a log that misses a file is opened again
					c.awaitSegment(original, 2)
				} else {
					require.ErrorContains(t, c.nodes[2].stop(), "t-0 is offline", "such an error tells nothing of what is damaged")
				}
			})
		})
	}
}

func TestConsumersMakeTheLeaderRepairAShortSegment(t *testing.T) {
	for name, opts := range map[string][]kgo.Opt{"plain": nil, "share group": {kgo.ShareGroup("g")}} {
		t.Run(name, func(t *testing.T) {
			withShareGroup(t, 3, func(r *shareRig) {
				r.produce(0, "a", "b")
				r.produce(0, "c", "d")
				r.rewind()
				leader := r.leader("t", 0)
				original := leader.file(firstSegmentOfT)
				leader.cutFirstSegment(len(original) - 1)
				cl := r.client(append(opts, kgo.ConsumeTopics("t"))...)
				defer cl.Close()
				keys := map[string]bool{}
				for end := time.Now().Add(2 * time.Minute); len(keys) < 4; time.Sleep(time.Second) {
					require.True(r, time.Now().Before(end), "got only %v", keys)
					ctx, cancel := context.WithTimeout(r.Context(), time.Second)
					cl.PollFetches(ctx).EachRecord(func(rec *kgo.Record) { keys[string(rec.Key)] = true })
					cancel()
				}
				r.awaitSegment(original, leader.id)
			})
		})
	}
}

// The damaged broker is the last to stop and the first to start, so it leads.
func TestFlippedBitInTheIncarnationsLosesNothing(t *testing.T) {
	for _, replicas := range []string{"2", "2,3,4"} {
		operate(t, 4, func(t *testing.T, c *cluster) {
			const path = "/data/replica-incarnation-checkpoint"
			original, n := c.fillForDamage(replicas), c.nodes[2]
			for _, id := range []int32{4, 3, 2} {
				require.NoError(t, c.nodes[id].stop())
			}
			require.NoError(t, vfs.WriteFileAtomic(n.disk, path, bytes.Replace(n.file(path), []byte("t 0"), []byte("u 0"), 1)))
			for _, id := range []int32{2, 4, 3} {
				require.NoError(t, c.nodes[id].start())
			}
			c.awaitInSync()
			c.awaitSegment(original, n.node.Parts().Metadata.Image().Topic("t").Partitions[0].Replicas...)
			require.NotContains(t, c.expectCommand(0, "health", "damaged files in /data", "replica-incarnation-checkpoint"), "stray")
			require.Equal(t, 1.0, n.total("kbroker_log_dir_damaged_files"))
		})
	}
}

// These are the steps of "Records in a stray directory" in the manual.
func TestStrayWithoutTopicIDIsPutBack(t *testing.T) {
	operate(t, 3, func(t *testing.T, c *cluster) {
		original, n := c.fillForDamage("3,2"), c.nodes[2]
		require.NoError(t, n.stop())
		c.expectCommand(0, "reassign start t:0=3")
		c.beginReassignment(3, 2)
		require.NoError(t, c.nodes[3].stop())
		require.NoError(t, n.start())
		time.Sleep(time.Second)
		c.expectCommand(1, "health", "may hold the only copy")

		require.NoError(t, n.stop())
		require.NoError(t, n.disk.Rename("/data/t-0", "/t-0.replaced"))
		names, err := vfs.ReadNames(n.disk, "/data")
		require.NoError(t, err)
		for _, name := range names {
			if strings.HasSuffix(name, "-stray") {
				require.NoError(t, n.disk.Rename("/data/"+name, "/data/t-0"))
			}
		}
		require.NoError(t, n.disk.Remove("/data/t-0/partition.metadata"))
		require.NoError(t, n.disk.Remove("/data/.kafka_cleanshutdown"))
		require.NoError(t, n.start())
		c.expectCommand(0, "leader elect t:0 --unclean")
		require.Len(t, c.serves(c.leader("t", 0), "t", kgo.ReadUncommitted()).records, 20)
		c.awaitSegment(original, 2)
	})
}

func TestHealthNamesRecordsThatWereSetAside(t *testing.T) {
	operate(t, 2, func(t *testing.T, c *cluster) {
		batches, n := c.fillForDamage("2"), c.nodes[2]
		var path string
		for range 2 { // a repetition adds no file
			var err error
			path, err = n.node.Parts().Disks.Logs[0].SaveTruncated(model.TopicPartition{Topic: "t"}, 0, bytes.NewReader(batches), int64(len(batches)))
			require.NoError(t, err)
		}
		n.kill(1, 0)
		require.NoError(t, n.start())
		c.awaitInSync()
		time.Sleep(2 * time.Minute)
		require.Equal(t, batches, n.file(path))
		c.expectCommand(0, "health", "has set aside committed records of partitions (1, such as t-0) in /data/*.truncated.log (1, 0.2 MiB)")
		require.EqualValues(t, len(batches), n.total("kbroker_log_dir_truncated_bytes"))
		require.NoError(t, n.disk.Remove(path))
		time.Sleep(6 * time.Second)
		require.NotContains(t, c.expectCommand(0, "health"), "set aside")
	})
}
