package operations

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// lose takes stopped nodes out of the site and its configuration.
func lose(s *harness.Site, ids ...int32) {
	for _, id := range ids {
		delete(s.Nodes, id)
	}
	s.Controllers = slices.DeleteFunc(slices.Clone(s.Controllers), func(id int32) bool { return slices.Contains(ids, id) })
}

func image(s *harness.Site) *metadata.Image { return s.Running()[0].Node.Parts().Metadata.Image() }

// expect reads exactly count records of a topic.
func expect(s *harness.Site, topic string, count int) {
	s.Helper()
	cl := s.Client(kgo.ConsumeTopics(topic))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	for read := 0; read < count; read += cl.PollFetches(ctx).NumRecords() {
		require.NoError(s, ctx.Err(), "read %d of %d records of %s", read, count, topic)
	}
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, topic)
	require.NoError(s, err)
	var total int64
	ends.Each(func(o kadm.ListedOffset) { total += o.Offset })
	require.EqualValues(s, count, total)
}

// bothQuorums runs a test with a static and with a dynamic quorum.
func bothQuorums(t *testing.T, test func(t *testing.T, dynamic bool)) {
	for name, dynamic := range map[string]bool{"static": false, "dynamic": true} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, dynamic) }) })
	}
}

// recovery.R3: two drills run beside the original, and none of the three notices another.
func TestDrillsFromOneBackup(t *testing.T) {
	long.Test(t)
	for name, roles := range map[string][]string{
		"combined": harness.ThreeCombined, "separate": {harness.ControllerOnly, harness.ControllerOnly, harness.ControllerOnly, harness.BrokerOnly, harness.BrokerOnly},
	} {
		t.Run(name, func(t *testing.T) {
			bothQuorums(t, func(t *testing.T, dynamic bool) {
				original := harness.NewSite(t, dynamic, roles, "auto.leader.rebalance.enable=false")
				defer original.Close()
				original.StopAll()
				drills := []*harness.Site{original.Restore(11), original.Restore(12)}
				original.StartAll()
				original.AwaitInSync()
				time.Sleep(20 * time.Second)
				before := image(original)
				ids := map[string]bool{before.ClusterID(): true}
				for i, drill := range drills {
					defer drill.Close()
					began := time.Now()
					drill.RecoverAll()
					expect(drill, "t", 30)
					require.Less(t, time.Since(began), 30*time.Second)
					drill.AwaitVoters(3)
					drill.Produce("t", 3+i)
					drill.AwaitInSync()
					ids[image(drill).ClusterID()] = true
				}
				require.Len(t, ids, 3)
				require.Equal(t, before.Offset(), image(original).Offset())
				expect(original, "t", 30)
				drills[1].StopAll()
				drills[1].StartAll()
				expect(drills[1], "t", 34)
			})
		})
	}
}

func TestRecoveryFromOneSurvivor(t *testing.T) {
	bothQuorums(t, func(t *testing.T, dynamic bool) {
		s := harness.NewSite(t, dynamic, harness.ThreeCombined)
		defer s.Close()
		_, err := harness.MarkForRecovery(s.Options(1))
		require.ErrorIs(t, err, vfs.ErrLocked)
		s.CreateTopic("single", 3, 1)
		s.Produce("single", 3)
		s.Nodes[2].Kill(1, 0)
		s.Nodes[3].Kill(1, 0)
		s.StopAll()
		old := s.Restore(10)
		lose(s, 2, 3)
		explanation, err := harness.MarkForRecovery(s.Options(1))
		require.NoError(t, err)
		require.Regexp(t, `All records, unless one of brokers \[2\] is recovered with them: single-\d`, explanation)
		s.RecoverAll() // the command can be repeated
		s.SetTopicConfigs("t", "min.insync.replicas=1")
		expect(s, "t", 30)
		s.Produce("t", 3)

		// The lost nodes turn up, and still have a majority of the old quorum.
		delete(old.Nodes, 1)
		defer old.Close()
		time.Sleep(time.Minute)
		require.NotZero(t, image(s).Broker(2).AwaySince, "the absence is the last thing that the new quorum records")
		before := image(s).Offset()
		old.Each(func(n *harness.Node) error { _ = old.Start(n.ID); return nil }) // what becomes of them does not matter
		time.Sleep(time.Minute)
		require.Equal(t, before, image(s).Offset())
		expect(s, "t", 33)
	})
}

// The lost nodes are replaced by empty ones, so the configuration stays as it is.
func TestRecoveryWithEmptyReplacements(t *testing.T) {
	bothQuorums(t, func(t *testing.T, dynamic bool) {
		s := harness.NewSite(t, dynamic, harness.ThreeCombined, "min.insync.replicas=2", "controller.quorum.auto.join.enable=true")
		defer s.Close()
		s.StopAll()
		s.Nodes[1].Disk, s.Nodes[2].Disk = memfs.New(), memfs.New()
		_, err := harness.MarkForRecovery(s.Options(3))
		require.NoError(t, err)
		s.StartAll()
		s.AwaitInSync()
		s.AwaitVoters(3)
		expect(s, "t", 30)
	})
}

// lagging returns a stopped site in which node 1 has missed a topic "late", and 30 more records of "t".
func lagging(t *testing.T, dynamic bool, roles []string) (s *harness.Site, newest *metadata.Image) {
	s = harness.NewSite(t, dynamic, roles)
	require.NoError(t, s.Nodes[1].Stop())
	s.CreateTopic("late", 3, 2)
	s.Produce("late", 6)
	s.Produce("t", 30)
	newest = image(s)
	s.StopAll()
	return s, newest
}

// recovery.R2, whichever node starts first.
func TestNewestMetadataWins(t *testing.T) {
	long.Test(t)
	bothQuorums(t, func(t *testing.T, dynamic bool) {
		s, _ := lagging(t, dynamic, harness.ThreeCombined)
		defer s.Close()
		lose(s, 3)
		for id := range s.Nodes {
			_, err := harness.MarkForRecovery(s.Options(id))
			require.NoError(t, err)
		}
		s.Each(func(n *harness.Node) error {
			time.Sleep(time.Duration(n.ID-1) * 90 * time.Second)
			return s.Start(n.ID)
		})
		expect(s, "t", 60)
		expect(s, "late", 6)
		require.Empty(t, image(s).Config(metadata.ResourceTopic, "late"), "it was not made from its logs")
		s.AwaitVoters(2)
	})
}

// recovery.R4 and recovery.R5: the only controller that is left knows less than the brokers' disks.
func TestRecoveryKeepsLogsThatAreNewerThanTheMetadata(t *testing.T) {
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		s, newest := lagging(t, false, []string{harness.ControllerOnly, harness.ControllerOnly, harness.ControllerOnly, harness.BrokerOnly, harness.BrokerOnly, harness.BrokerOnly})
		defer s.Close()
		lose(s, 2, 3, 6)
		began := time.Now()
		s.RecoverAll()
		require.Greater(t, time.Since(began), time.Minute, "it has waited for the lost broker")
		expect(s, "t", 60)
		expect(s, "late", 6)
		img := image(s)
		require.Equal(t, newest.Topic("late").ID, img.Topic("late").ID)
		require.Equal(t, "-1", img.Config(metadata.ResourceTopic, "late")["retention.ms"])
		require.Greater(t, img.NextProducerID(), newest.NextProducerID())
		require.Greater(t, img.NextIncarnation(), newest.NextIncarnation())
		require.Greater(t, img.Topic("t").Partitions[0].LeaderEpoch, newest.Topic("t").Partitions[0].LeaderEpoch+1000)
	})
}

func TestRecoveryWaitsForANodeOnWhichItWasForgotten(t *testing.T) {
	long.Test(t)
	bothQuorums(t, func(t *testing.T, dynamic bool) {
		s := harness.NewSite(t, dynamic, []string{harness.Combined, harness.Combined, harness.ControllerOnly})
		s.StopAll()
		s = s.Restore(11)
		defer s.Close()
		var wg sync.WaitGroup
		var finished atomic.Int32
		for _, id := range []int32{1, 2} {
			_, err := harness.MarkForRecovery(s.Options(id))
			require.NoError(t, err)
			wg.Go(func() { _ = s.Start(id); finished.Add(1) })
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := node.Start(ctx, s.Options(3))
		require.ErrorContains(t, err, "kbroker recover")
		require.Zero(t, finished.Load(), "the others wait for it")
		_, err = harness.MarkForRecovery(s.Options(3))
		require.NoError(t, err)
		require.NoError(t, s.Start(3))
		wg.Wait()
		expect(s, "t", 30)
	})
}

func TestRecoveryOnFullDisks(t *testing.T) {
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		s := harness.NewSite(t, true, []string{harness.Combined, harness.Combined, harness.Combined})
		defer s.Close()
		for _, n := range s.Nodes {
			n.Disk.SetCapacity(128 << 20) // a volume of a known size gets a ballast
		}
		time.Sleep(time.Minute)
		s.StopAll()
		for _, n := range s.Nodes {
			total, free, err := n.Disk.Usage("/")
			require.NoError(t, err)
			n.Disk.SetCapacity(total - free)
		}
		s.RecoverAll()
		expect(s, "t", 30)
	})
}

// A node from the backup is too old for a cluster in which its broker has run, and too new for one that lacks its metadata.
func TestLateNodesAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := lagging(t, true, []string{harness.Combined, harness.Combined, harness.Combined, harness.BrokerOnly})
		defer s.Close()
		late := s.Restore(10)
		lose(s, 2, 3)
		s.RecoverAll()
		require.NoError(t, s.Nodes[4].Stop())
		late.Controllers = []int32{1}
		for id, want := range map[int32]string{2: "from older metadata than it has", 4: "in which broker 4 has run already"} {
			_, err := harness.MarkForRecovery(late.Options(id))
			require.NoError(t, err)
			require.ErrorContains(t, late.Start(id), want)
		}
	})
}

// recovery.R1 and recovery.R6. The recovered node is the only voter, whose log is damaged so early that only the partitions are left.
func TestRecoveryOfADamagedOnlyVoterSurvivesCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := harness.NewSite(t, true, []string{harness.Combined})
		s.StopAll()
		harness.DamageMetadata(t, s.Nodes[1].Disk)
		require.ErrorContains(t, s.Start(1), "run 'kbroker recover'")
		damaged := s.Nodes[1].Disk
		for nth, done := 1, false; !done; nth++ {
			s.Nodes[1].Disk = damaged.CrashClone(1, 100)
			o := s.Options(1)
			faults := faultfs.New(o.FS, 1)
			o.FS = faults
			faults.Add(faultfs.Rule{Ops: faultfs.OpSync | faultfs.OpSyncDir | faultfs.OpRename, Nth: nth})
			if _, err := harness.MarkForRecovery(o); err == nil {
				n, err := node.Start(t.Context(), o)
				if err == nil {
					_ = n.Stop() // its disk has failed
				}
				done = err == nil || !strings.HasPrefix(err.Error(), "recovery: ")
			}
			s.Nodes[1].Disk = s.Nodes[1].Disk.CrashClone(uint64(nth), 50)
			if s.Start(1) != nil { // the mark was not durable yet
				s.RecoverAll()
			}
			expect(s, "t", 30)
			s.StopAll()
			_, err := s.Nodes[1].Disk.Stat("/data/__cluster_metadata-0/before-recovery/quorum-state")
			require.NoError(t, err, "after a crash at operation %d", nth)
		}
	})
}

func TestDamagedControllerGetsItsLogAndItsVoteBack(t *testing.T) {
	bothQuorums(t, func(t *testing.T, dynamic bool) {
		s := harness.NewSite(t, dynamic, harness.ThreeCombined)
		defer s.Close()
		require.NoError(t, s.Nodes[2].Stop())
		harness.DamageMetadata(t, s.Nodes[2].Disk)
		require.NoError(t, s.Start(2))
		repaired := s.Nodes[2].Node.Parts().Quorum
		s.Await("the vote", func() bool {
			c := repaired.Image().Controller(repaired.Member())
			return !dynamic || (c != nil && c.Voter)
		})
		require.NoError(t, s.Nodes[1].Stop())
		s.CreateTopic("after", 1, 1)
		expect(s, "t", 30)
		copies, err := quorum.DamagedCopies(s.Nodes[2].Disk, "/data/__cluster_metadata-0")
		require.NoError(t, err)
		require.Empty(t, copies)
	})
}

func TestEmptyNodesWaitForTheSurvivor(t *testing.T) {
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		s := harness.NewSite(t, false, harness.ThreeCombined)
		defer s.Close()
		require.NoError(t, s.Nodes[2].Stop())
		require.NoError(t, s.Nodes[3].Stop())
		s.StopAll()
		s.Nodes[2].Disk, s.Nodes[3].Disk = memfs.New(), memfs.New()
		s.Each(func(n *harness.Node) error {
			if n.ID == 1 {
				time.Sleep(55 * time.Second)
			}
			return s.Start(n.ID)
		})
		expect(s, "t", 30)
	})
}

// The survivor comes too late. It and a broker stay out, although the cluster id is the same, and lose nothing.
func TestSecondClusterWithTheSameIDIsNotJoined(t *testing.T) {
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		s := harness.NewSite(t, false, []string{harness.Combined, harness.Combined, harness.Combined, harness.BrokerOnly})
		defer s.Close()
		id := image(s).ClusterID()
		s.StopAll()
		s.Nodes[2].Disk, s.Nodes[3].Disk = memfs.New(), memfs.New()
		s.Each(func(n *harness.Node) (err error) {
			if o := s.Options(n.ID); n.ID == 2 || n.ID == 3 {
				o.Config.Node.ClusterID = id
				n.Node, err = node.Start(t.Context(), o)
			}
			return err
		})
		require.ErrorContains(t, s.Start(1), "Keep its directories")
		require.ErrorContains(t, s.Start(4), "Keep its directories")
		s.StopAll()
		s.Nodes[2].Disk, s.Nodes[3].Disk = memfs.New(), memfs.New()
		s.StartAll()
		require.NotNil(t, image(s).Topic("t"))
	})
}
