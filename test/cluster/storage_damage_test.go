package cluster

import (
	"context"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/protocol/record"
)

const firstSegmentOfT = "/data/t-0/00000000000000000000.log"

// fillForDamage writes the 20 records of fillOnBrokers to one partition that the first broker leads, and returns its segment.
func (c *cluster) fillForDamage(brokers string) []byte {
	c.fillOnBrokers(1, brokers)
	c.awaitInSync()
	c.expectCommand(0, "leader elect")
	time.Sleep(time.Second)
	return c.leader("t", 0).file(firstSegmentOfT)
}

func (n *clusterNode) file(path string) []byte {
	n.c.Helper()
	data, err := vfs.ReadFile(n.disk, path)
	require.NoError(n.c, err)
	return data
}

// flipBit damages the batches with the given base offsets, in the last byte of their records.
func (n *clusterNode) flipBit(path string, offsets ...int64) {
	n.c.Helper()
	f, err := n.disk.Open(path, os.O_RDWR, 0)
	require.NoError(n.c, err)
	defer f.Close()
	end := 0
	for b, err := range record.Split(n.file(path)) {
		require.NoError(n.c, err)
		end += len(b)
		if slices.Contains(offsets, b.BaseOffset()) {
			_, err := f.WriteAt([]byte{b[len(b)-1] ^ 1}, int64(end-1))
			require.NoError(n.c, err)
		}
	}
	require.NoError(n.c, f.Sync())
}

// fetchError returns the error of a consumer that reads one batch of t from a node.
func (n *clusterNode) fetchError(offset int64) error {
	cl := n.c.client()
	defer cl.Close()
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1
	req := kmsg.NewPtrFetchRequest()
	req.SessionEpoch = -1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", TopicID: n.node.Parts().Metadata.Image().Topic("t").ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := req.RequestWith(context.Background(), cl.Broker(int(n.id)))
	require.NoError(n.c, err)
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// total returns the sum of a counter or gauge of the node.
func (n *clusterNode) total(name string) (sum float64) {
	families, err := n.node.Parts().Options.Registry.Gather()
	require.NoError(n.c, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == name {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

func (c *cluster) awaitSegment(want []byte, ids ...int32) {
	c.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		differs := slices.IndexFunc(ids, func(id int32) bool {
			data, _ := vfs.ReadFile(c.nodes[id].disk, firstSegmentOfT)
			return !slices.Equal(want, data)
		})
		if differs < 0 {
			return
		}
		require.True(c, time.Now().Before(end), "the segment of node %d is not the original", ids[differs])
	}
}

func TestScrubRepairsReplicasFromEachOther(t *testing.T) {
	operate(t, 3, func(t *testing.T, c *cluster) {
		original := c.fillForDamage("2,3")
		c.expectCommand(0, "scrub", "on 3 of 3 brokers: no damage")
		c.nodes[2].flipBit(firstSegmentOfT, 3, 4, 19)
		c.nodes[3].flipBit(firstSegmentOfT, 0, 5)
		var report admin.ScrubReport
		require.NoError(t, json.Unmarshal([]byte(c.expectCommand(0, "scrub t --json")), &report))
		require.True(t, report.Intact)
		require.Len(t, report.Brokers, 2, "broker 1 has no replica")
		require.Contains(t, report.Findings, admin.ScrubFinding{Broker: 3, Topic: "t", State: "repaired", File: firstSegmentOfT, Cause: report.Findings[0].Cause})
		require.Equal(t, original, c.nodes[2].file(firstSegmentOfT))
		require.Equal(t, original, c.nodes[3].file(firstSegmentOfT))
		require.Equal(t, 2.0, c.nodes[3].total("kbroker_damage_found_total"))
		require.Equal(t, 2.0, c.nodes[3].total("kbroker_damage_repaired_total"))
		c.expectCommand(0, "health")

		c.expectCommand(1, "scrub other", "does not exist")
		c.expectCommand(1, "scrub --broker 9", "no broker 9")
		c.expectCommand(2, "scrub --accept-loss", "needs the names of the topics")
	})
}

func TestRepairWaitsForAReplicaThatIsDown(t *testing.T) {
	operate(t, 3, func(t *testing.T, c *cluster) {
		original := c.fillForDamage("2,3")
		require.NoError(t, c.nodes[3].stop())
		c.nodes[2].flipBit(firstSegmentOfT, 7)
		c.expectCommand(1, "scrub t --accept-loss --wait 10s", "t-0 2 7-7 waiting", "broker 3 was not scrubbed", "1 found, 0 repaired, 1 left")
		c.expectCommand(1, "health", "broker 2 has damaged records: offsets 7 to 7 of t-0", "broker 3 may have the records, but it is down")
		require.ErrorIs(t, c.nodes[2].fetchError(7), kerr.KafkaStorageError, "consumers retry")
		require.NoError(t, c.nodes[2].fetchError(8))
		require.Equal(t, 1.0, c.nodes[2].total("kbroker_damaged_ranges"))

		require.NoError(t, c.nodes[3].start())
		c.awaitSegment(original, 2, 3)
		require.Len(t, c.consume("t", 20), 20)
		require.Zero(t, c.nodes[2].total("kbroker_damaged_ranges"))
	})
}

func TestRecordsThatNoReplicaHas(t *testing.T) {
	for _, brokers := range []string{"2", "2,3"} {
		operate(t, 4, func(t *testing.T, c *cluster) {
			c.fillForDamage(brokers)
			c.nodes[2].flipBit(firstSegmentOfT, 2, 7)
			if brokers == "2,3" {
				c.nodes[3].flipBit(firstSegmentOfT, 2, 6, 7, 8)
			}
			c.expectCommand(1, "scrub", "t-0 2 2-2 lost", "t-0 2 7-7 lost", "--accept-loss")
			c.expectCommand(1, "health", "kbroker scrub t --accept-loss")
			require.ErrorIs(t, c.nodes[2].fetchError(7), kerr.CorruptMessage)
			require.NoError(t, c.nodes[2].fetchError(8))
			cl := c.client()
			defer cl.Close()
			require.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
			c.expectCommand(0, "topic delete-records t --before-offset 3 --execute")
			require.Equal(t, 1.0, c.nodes[2].total("kbroker_damaged_ranges"))

			c.expectCommand(0, "scrub t --accept-loss", "t-0 2 7-7 given up")
			c.expectCommand(1, "health", "were given up", "t-0 on broker 2 (offsets 7 to 7)")
			require.Equal(t, 1.0, c.nodes[2].total("kbroker_data_loss_events_total"))
			require.Equal(t, 1.0, c.nodes[2].total("kbroker_damage_given_up_offsets_total"))
			require.NoError(t, c.nodes[2].stop())
			require.NoError(t, c.nodes[2].start())
			c.expectCommand(0, "reassign start t:0=4")
			c.await("a new replica copies the gap", func() bool { return c.leader("t", 0).id == 4 })
			c.expectCommand(0, "scrub", "no damage")
			require.Len(t, c.consume("t", 17), 17)
		})
	}
}

func TestReadersLeadToARepair(t *testing.T) {
	operate(t, 4, func(t *testing.T, c *cluster) {
		original := c.fillForDamage("2,3")
		c.nodes[2].flipBit(firstSegmentOfT, 7)
		c.expectCommand(0, "reassign start t:0=2,3,4")
		c.awaitSegment(original, 2, 3, 4)
		require.Equal(t, 1.0, c.nodes[2].total("kbroker_damage_repaired_total"), "a follower has told the leader")

		c.nodes[2].flipBit(firstSegmentOfT, 11)
		for range 4 { // a consumer that refuses the batch asks again
			_ = c.nodes[2].fetchError(11)
			time.Sleep(time.Second)
		}
		require.Equal(t, original, c.nodes[2].file(firstSegmentOfT))
	})
}

func TestMoveBetweenDirectoriesWaitsForARepair(t *testing.T) {
	operate(t, 3, func(t *testing.T, c *cluster) {
		c.fillOnBrokers(1, "2,3")
		c.expectCommand(0, "logdir move t --broker 2 --to /data")
		time.Sleep(5 * time.Second)
		original := c.nodes[2].file(firstSegmentOfT)
		c.nodes[2].flipBit(firstSegmentOfT, 7)
		c.expectCommand(0, "logdir move t --broker 2 --to /more")
		time.Sleep(10 * time.Second)
		require.Equal(t, original, c.nodes[2].file("/more/t-0/00000000000000000000.log"))
	}, "log.dirs=/data,/more")
}

func TestLeaderThatLacksCommittedRecordsResigns(t *testing.T) {
	operate(t, 3, func(t *testing.T, c *cluster) {
		original := c.fillForDamage("2,3")
		require.NoError(t, c.nodes[3].stop())
		require.NoError(t, c.nodes[2].stop())
		// The log is cut between two batches, and nothing else on the disk tells how long it was.
		disk := c.nodes[2].disk
		require.NoError(t, vfs.WriteFileAtomic(disk, firstSegmentOfT, original[:len(original)/2]))
		names, err := vfs.ReadNames(disk, "/data/t-0")
		require.NoError(t, err)
		for _, name := range names {
			if name != "partition.metadata" && "/data/t-0/"+name != firstSegmentOfT {
				require.NoError(t, disk.Remove("/data/t-0/"+name))
			}
		}
		require.NoError(t, disk.Remove("/data/recovery-point-offset-checkpoint"))
		require.NoError(t, disk.Remove("/data/replication-offset-checkpoint"))
		require.NoError(t, c.nodes[2].start())
		require.Equal(t, int32(2), c.leader("t", 0).id)
		require.NoError(t, c.nodes[3].start())
		c.awaitSegment(original, 2, 3)
		c.awaitInSync()
		require.Equal(t, int32(3), c.leader("t", 0).id)
	}, "min.insync.replicas=2")
}

func TestCoordinatorLoadsOnlyAWholeLog(t *testing.T) {
	operate(t, 3, func(t *testing.T, c *cluster) {
		c.fillForDamage("1")
		c.expectCommand(0, "group reset g --topic t --to-offset 5 --execute")
		c.expectCommand(0, "group reset g --topic t --to-offset 9 --execute")
		c.admin(func(ctx context.Context, a *kadm.Client) {
			moved, err := a.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"__consumer_offsets": {0: {3, 2}}})
			require.NoError(t, err)
			require.NoError(t, moved.Error())
		})
		time.Sleep(5 * time.Second)
		c.expectCommand(0, "leader elect")
		require.NoError(t, c.nodes[3].stop())
		require.NoError(t, c.nodes[2].stop())
		c.nodes[2].flipBit("/data/__consumer_offsets-0/00000000000000000000.log", 0)
		require.NoError(t, c.nodes[2].start())
		c.expectCommand(1, "group describe g --timeout 10s")
		c.expectCommand(1, "health", "offsets 0 to 0 of __consumer_offsets-0")

		require.NoError(t, c.nodes[3].start())
		time.Sleep(time.Minute)
		require.Equal(t, int32(2), c.leader("__consumer_offsets", 0).id)
		c.admin(func(ctx context.Context, a *kadm.Client) {
			offsets, err := a.FetchOffsets(ctx, "g")
			require.NoError(t, err)
			require.Equal(t, int64(9), offsets["t"][0].At)
		})
	}, "offsets.topic.num.partitions=1", "offsets.topic.replication.factor=2")
}

func TestScrubCoversTheMetadataLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{controllerOnly, combined, combined})
		defer c.close()
		c.expectCommand(0, "health --wait 10s")
		for _, n := range c.running()[:2] {
			const dir = "/data/__cluster_metadata-0/"
			names, err := vfs.ReadNames(n.disk, dir)
			require.NoError(t, err)
			log := names[slices.IndexFunc(names, func(name string) bool { return strings.HasSuffix(name, ".raftlog") })]
			require.NoError(t, n.disk.Remove(dir+log))
		}
		c.expectCommand(0, "scrub", "controller 1:", "controller 2:", "2 found, 2 repaired, 0 left")
		c.expectCommand(0, "scrub", "no damage")
		require.NoError(t, c.nodes[1].stop())
		c.expectCommand(1, "scrub", "controller 1: it cannot be asked")
	})
}

// Dynamic keys: log.scrub.bytes.per.second
func TestBackgroundScrubber(t *testing.T) {
	operate(t, 3, func(t *testing.T, c *cluster) {
		c.createTopic("a", 6, 3)
		original, n := c.fillForDamage("2,3"), c.nodes[2]
		n.flipBit(firstSegmentOfT, 7)
		c.expectCommand(0, "config alter broker default --set log.scrub.bytes.per.second=0")
		time.Sleep(61 * time.Minute)
		require.Zero(t, n.total("kbroker_scrubbed_bytes_total"))

		// Each of the six empty logs takes about a minute, and the damaged one comes last.
		c.expectCommand(0, "config alter broker default --set log.scrub.bytes.per.second=1000")
		time.Sleep(5 * time.Minute)
		require.NoError(t, n.stop())
		require.Contains(t, string(n.file("/data/kbroker-scrub-position")), `"a"`)
		require.NotEqual(t, original, n.file(firstSegmentOfT))
		require.NoError(t, n.start())
		time.Sleep(5 * time.Minute)
		require.Equal(t, original, n.file(firstSegmentOfT), "the pass goes on where it was")

		require.NoError(t, n.stop())
		require.NoError(t, n.start())
		time.Sleep(2 * time.Minute)
		require.Zero(t, n.total("kbroker_scrubbed_bytes_total"), "the next pass is a week away")
	}, append(rare, "failure.detection.enable=false")...)
}
