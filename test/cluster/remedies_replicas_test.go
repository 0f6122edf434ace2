package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/protocol/record"
)

func TestRemediesForReplicas(t *testing.T) {
	followEach(t, map[string]func(*story){
		"scrub":                       scrubAndAcceptLoss,
		"a lost marker":               giveUpMarkers,
		"an unclean election":         electAnOutdatedReplica,
		"the only replica is lost":    replaceTheOnlyReplica,
		"a stray above the tier":      func(s *story) { putStraysBack(s, false) },
		"a stray below the tier":      func(s *story) { putStraysBack(s, true) },
		"a leader that lacks records": startTheReplicasThatWereInSync,
		"drain, remove and uncordon":  drainALostBroker,
	})
}

// onTiered runs a command that must succeed for each tiered topic, which takes the place of TOPIC.
func (s *story) onTiered(line string, want ...string) {
	s.Helper()
	for _, topic := range tieredOfStory {
		s.expectCommand(0, strings.ReplaceAll(line, "TOPIC", topic), want...)
	}
}

// assignTo moves the tiered topics to some brokers, of which the first leads and is enough for a write.
func (s *story) assignTo(brokers string) {
	s.Helper()
	s.onTiered("topic alter TOPIC --config min.insync.replicas=1")
	s.onTiered("reassign start TOPIC:0=" + brokers)
	s.onTiered("leader elect TOPIC")
}

// doomedKey is the key of records that a test gives up. It belongs to no round, so story.check fails while one is served.
const doomedKey = "doomed"

func (s *story) writeDoomed() {
	s.Helper()
	for _, topic := range tieredOfStory {
		s.appendRecords(topic, doomedKey+"=1")
	}
}

// pathsIn returns the entries of a directory whose names have a suffix.
func (n *clusterNode) pathsIn(dir, suffix string) (paths []string) {
	names, err := vfs.ReadNames(n.disk, dir)
	require.NoError(n.c, err)
	for _, name := range slices.Sorted(slices.Values(names)) {
		if strings.HasSuffix(name, suffix) {
			paths = append(paths, dir+"/"+name)
		}
	}
	return paths
}

// damageBatches flips a bit in some batches of a topic. There must be one.
func (n *clusterNode) damageBatches(topic string, chosen func(record.Batch) bool) {
	n.c.Helper()
	count := 0
	for _, path := range n.pathsIn("/data/"+topic+"-0", ".log") {
		for b, err := range record.Split(n.file(path)) {
			if require.NoError(n.c, err); chosen(b) {
				n.flipBit(path, b.BaseOffset())
				count++
			}
		}
	}
	require.Positive(n.c, count, "batches of %s on node %d", topic, n.id)
}

func containing(text string) func(record.Batch) bool {
	return func(b record.Batch) bool { return bytes.Contains(b, []byte(text)) }
}

// awaitFailedUploads outlasts the repeats of a request to a store that is away. A repeat reads the segment again without verifying it, so
// it would carry new damage into the tier, which has another remedy.
func awaitFailedUploads() { time.Sleep(10 * time.Second) }

// Before their upload, one batch is damaged on the leader, and two on all replicas. One of those is the last of the log.
func scrubAndAcceptLoss(s *story) {
	s.setStoreAway(true)
	s.writeDoomed()
	s.write(222)
	s.writeDoomed()
	awaitFailedUploads()
	for _, topic := range tieredOfStory {
		s.leader(topic, 0).damageBatches(topic, containing("k222"))
		for _, n := range s.running() {
			n.damageBatches(topic, containing(doomedKey))
		}
	}
	s.setStoreAway(false)
	time.Sleep(10 * time.Second)
	s.expectCommand(1, "scrub", "lost", "--accept-loss")
	for range tieredOfStory {
		s.follow(s.expectCommand(1, "health"), `scrub \w+ --accept-loss`, "given up")
	}
	s.expectCommand(1, "health", "were given up")
	time.Sleep(10 * time.Second)
	s.check()
}

// failUploads makes the store refuse writes and still answer reads, or ends that.
func (c *cluster) failUploads(fail bool) {
	for _, n := range c.running() {
		n.store.SetHook(func(r memstore.Request) (f memstore.Fault) {
			if fail && r.Op == objectstore.OpPut {
				f.Err = objectstore.ErrUnavailable
			}
			return f
		})
	}
}

// damageMarkers leaves the uploads failing. The markers are a commit before an abort, an abort before a commit, and the last batch.
func (s *story) damageMarkers() {
	s.settle()
	s.failUploads(true)
	s.write(2, 4)
	awaitFailedUploads()
	for _, n := range s.running() {
		n.damageBatches("events", func(b record.Batch) bool { return slices.Contains([]int64{9, 11, 15}, b.BaseOffset()) })
	}
}

func giveUpMarkers(s *story) {
	s.damageMarkers()
	s.expectCommand(0, "scrub events --accept-loss", "11-11 given up")
	s.failUploads(false)
	s.check()
}

func TestRemedyForLostMarkersWhileTheLeaderChanges(t *testing.T) {
	const giveUp = "scrub events --accept-loss --wait 5s"
	change := func(interrupt func(s *story, leader *clusterNode)) func(*story) {
		return func(s *story) {
			s.assignTo("4,3,2,1")
			s.damageMarkers()
			s.expectCommand(1, "scrub events", "lost")
			interrupt(s, s.nodes[4])
			require.NotEqual(s, int32(4), s.leader("events", 0).id)
			require.NoError(s, s.nodes[4].start())
			time.Sleep(5 * time.Second)
			s.expectCommand(0, giveUp)
			s.failUploads(false)
			s.check()
		}
	}
	followEach(t, map[string]func(*story){
		"after the first marker": change(func(s *story, leader *clusterNode) {
			var command sync.WaitGroup
			command.Go(func() { s.commandLine(giveUp) })
			for began := time.Now(); leader.total("kbroker_damage_given_up_offsets_total") == 0; time.Sleep(time.Millisecond) {
				require.Less(s, time.Since(began), time.Second)
			}
			require.Less(s, leader.total("kbroker_damage_given_up_offsets_total"), 3.0)
			leader.kill(1, 0)
			command.Wait()
		}),
		"before the followers have copied them": change(func(s *story, leader *clusterNode) {
			s.expectCommand(0, giveUp+" --broker 4", "3 given up")
			s.loseBroker(leader.id)
			s.expectCommand(1, giveUp, "waiting")
		}),
		"and its disk is lost": change(func(s *story, leader *clusterNode) {
			s.expectCommand(0, giveUp+" --broker 4", "3 given up")
			s.loseBroker(leader.id)
			leader.disk = memfs.New()
		}),
	})
}

// wipeHeaderOfEvent overwrites the header of a batch after the first round, on all replicas.
func (s *story) wipeHeaderOfEvent(offset int64) {
	const path = "/data/events-0/00000000000000000004.log"

	for _, n := range s.running() {
		position := 0
		for b, err := range record.Split(n.file(path)) {
			if require.NoError(s, err); b.BaseOffset() < offset {
				position += len(b)
			}
		}
		f, err := n.disk.Open(path, os.O_RDWR, 0)
		require.NoError(s, err)
		_, err = f.WriteAt(make([]byte, record.HeaderSize), int64(position))
		require.NoError(s, errors.Join(err, f.Close()))
	}
}

// Two transactions are open where one marker is lost. The records after it stay, and reach the tier.
func TestRemedyForAMarkerOfAnUnknownTransaction(t *testing.T) {
	runStory(t, func(t *testing.T, s *story) {
		s.setStoreAway(true)
		x, y := s.txn("events"), txn{s.cluster, s.client(kgo.DefaultProduceTopic("events"), kgo.TransactionalID("y"))}
		defer x.cl.Close()
		defer y.cl.Close()
		x.write("x=1")
		y.write("y=1")
		x.end(kgo.TryCommit)
		time.Sleep(50 * time.Millisecond)
		y.end(kgo.TryCommit)
		time.Sleep(50 * time.Millisecond)
		x.commitAndAbort("kept=1")
		time.Sleep(3 * time.Second)
		s.wipeHeaderOfEvent(6)
		s.setStoreAway(false)
		s.expectCommand(1, "scrub events --accept-loss --wait 10s", "kbroker copy --until 6", "delete the records before offset 7",
			"--isolation read_uncommitted")
		s.mustRun("copy events plain --partition 0 --until 6 --isolation read_uncommitted")
		s.mustRun("topic delete-records events --before-offset 7 --execute")
		s.awaitLocalStart("events", 12, s.running()...)
		s.mustRun("health --wait 1m")
		require.Equal(t, []string{"0 k0=0", "1 aborted=1", "2 x=1", "3 y=1"}, s.committedRecords("plain"))
		for _, n := range s.running() {
			require.Equal(t, map[string]string{"kept": "1"}, s.servesFrom(n, "events", kgo.ReadCommitted(), 7).values)
		}
	})
}

// Nothing is left of a commit marker. All replicas abort its transaction, and the report includes that.
func TestRemedyForAMarkerThatHasLeftNoTrace(t *testing.T) {
	runStory(t, func(t *testing.T, s *story) {
		awaitWarning := s.watchLog()
		s.restartAllWith()
		s.failUploads(true)
		x := s.txn("events")
		defer x.cl.Close()
		for _, r := range []string{"unknown=1", "kept=1"} {
			x.write(r)
			x.end(kgo.TryCommit)
		}
		time.Sleep(3 * time.Second)
		s.wipeHeaderOfEvent(5)
		s.expectCommand(0, "scrub events --accept-loss", "5-5 given up")
		s.expectCommand(1, "health", "(offsets 4 to 5)")
		awaitWarning("count as aborted; read_uncommitted shows them")
		for _, n := range s.running() {
			require.Contains(t, s.servesFrom(n, "events", kgo.ReadUncommitted(), 4).records, "4 unknown=1")
			require.Equal(t, []string{"5 ABORT", "6 kept=1", "7 COMMIT"}, s.servesFrom(n, "events", kgo.ReadCommitted(), 4).records)
		}
	})
}

// Broker 3 misses a round that is uploaded, and a record that is not. Only that record is lost.
func electAnOutdatedReplica(s *story) {
	s.assignTo("4,3")
	require.NoError(s, s.nodes[3].stop())
	s.write(2)
	time.Sleep(10 * time.Second)
	s.setStoreAway(true)
	s.writeDoomed()
	s.loseBroker(4)
	s.setStoreAway(false)
	require.NoError(s, s.nodes[3].start())
	s.awaitHealthSays("--unclean")
	s.onTiered("leader elect TOPIC:0 --unclean")
	s.write(4)
	require.NoError(s, s.nodes[4].start())
}

func replaceTheOnlyReplica(s *story) {
	s.assignTo("4")
	s.settle()
	s.loseBroker(4)
	s.onTiered("reassign start TOPIC:0=2 --detach")
	s.onTiered("leader elect TOPIC:0 --unclean")
	s.expectCommand(0, "reassign wait")
	s.expectCommand(0, "broker drain 4")
	s.expectCommand(0, "broker remove 4")
	delete(s.nodes, 4)
}

// The strays of broker 4 have the only copy of a round, unless the tier has overtaken them.
func putStraysBack(s *story, overtaken bool) {
	n := s.nodes[4]
	s.assignTo("3,4")
	s.setStoreAway(true)
	s.write(2)
	require.NoError(s, n.stop())
	s.onTiered("reassign start TOPIC:0=3")
	if overtaken {
		s.setStoreAway(false)
		s.write(4)
		s.awaitUploaded("events", 16)
		s.awaitUploaded("state", 16)
	}
	s.admin(func(ctx context.Context, a *kadm.Client) { // The command refuses a broker that is down.
		resp, err := a.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"events": {0: {3, 4}}, "state": {0: {3, 4}}})
		require.NoError(s, err)
		require.NoError(s, resp.Error())
	})
	s.loseBroker(3)
	s.setStoreAway(false)
	require.NoError(s, n.start())
	s.awaitHealthSays("may hold the only copy")

	require.NoError(s, n.stop())
	strays := n.pathsIn("/data", "-stray")
	require.Len(s, strays, len(tieredOfStory))
	for i, stray := range strays {
		dir, _, _ := strings.Cut(stray, ".")
		require.NoError(s, n.disk.Rename(dir, fmt.Sprint("/replaced-", i)))
		require.NoError(s, n.disk.Rename(stray, dir))
	}
	require.NoError(s, n.disk.Remove("/data/.kafka_cleanshutdown"))
	require.NoError(s, n.start())
	s.onTiered("leader elect TOPIC:0 --unclean")
	s.nodes[3].disk = memfs.New()
	require.NoError(s, s.nodes[3].start())
}

func startTheReplicasThatWereInSync(s *story) {
	n := s.nodes[4]
	s.assignTo("4,3")
	s.onTiered("topic alter TOPIC --config min.insync.replicas=2")
	s.setStoreAway(true)
	s.write(2)
	require.NoError(s, s.nodes[3].stop())
	require.NoError(s, n.stop())
	// One log knows what it lacks. The other has lost that knowledge too.
	for _, path := range append(n.pathsIn("/data/state-0", ".log"), n.pathsIn("/data/events-0", "")...) {
		if !strings.HasSuffix(path, "partition.metadata") {
			require.NoError(s, n.disk.Remove(path))
		}
	}
	s.setStoreAway(false)
	require.NoError(s, n.start())
	time.Sleep(10 * time.Second)
	s.expectCommand(1, "health", "broker 3 may have the records")
	require.NoError(s, s.nodes[3].start())
}

func drainALostBroker(s *story) {
	s.assignTo("4,3")
	s.loseBroker(4)
	health := s.expectCommand(1, "health")
	s.follow(health, `broker drain \d`)
	s.follow(health, `broker remove \d`)
	s.check()
	require.NoError(s, s.nodes[4].start())
	s.follow(s.expectCommand(0, "health"), `broker uncordon \d`)
	s.assignTo("4,3")
}
