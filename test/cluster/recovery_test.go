package cluster

import (
	"context"
	"fmt"
	"net"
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
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"github.com/kbroker/kbroker/internal/base/memnet"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/internal/node/recovery"
)

// site is a cluster on a subnet of its own. Several sites share a network, as an original and its drills do.
type site struct {
	*cluster
	subnet  int
	dynamic bool
	// controllers are the ones that the configuration names. hosts overrides the addresses of single nodes.
	controllers []int32
	hosts       map[int32]string
}

var threeCombined = []string{combined, combined, combined}

// newSite starts a cluster with a topic "t" of three partitions, each with 10 records and up to three replicas.
func newSite(t *testing.T, dynamic bool, roles []string, settings ...string) *site {
	t.Helper()
	c := &cluster{T: t, net: memnet.New(), log: zap.NewNop(), settings: settings, nodes: map[int32]*clusterNode{}}
	if testing.Verbose() {
		c.log = zaptest.NewLogger(t, zaptest.Level(zap.InfoLevel))
	}
	c.net.SetDefaultDelay(time.Millisecond)
	s := &site{cluster: c, subnet: 10, dynamic: dynamic}
	brokers := 0
	for i, r := range roles {
		id := int32(i + 1)
		c.nodes[id] = &clusterNode{c: c, id: id, roles: r, disk: memfs.New()}
		if r != brokerOnly {
			s.controllers = append(s.controllers, id)
		}
		if r != controllerOnly {
			brokers++
		}
	}
	if dynamic {
		_, err := node.Format(s.options(1))
		require.NoError(t, err)
	}
	c.each(func(n *clusterNode) error { return s.start(n.id, "controller.quorum.auto.join.enable=true") })
	s.awaitVoters(len(s.controllers))
	c.createTopic("t", 3, int16(min(3, brokers)))
	s.produce("t", 30)
	return s
}

func (s *site) host(id int32) string {
	if host, ok := s.hosts[id]; ok {
		return host
	}
	return fmt.Sprintf("127.0.%d.%d", s.subnet, id)
}

func (s *site) options(id int32, settings ...string) node.Options {
	n, host := s.nodes[id], s.host(id)
	var voters, servers, listeners []string
	for _, c := range s.controllers {
		voters, servers = append(voters, fmt.Sprintf("%d@%s:9093", c, s.host(c))), append(servers, s.host(c)+":9093")
	}
	quorum := []string{"controller.quorum.voters=" + strings.Join(voters, ",")}
	if s.dynamic {
		quorum = []string{"controller.quorum.voters=", "controller.quorum.bootstrap.servers=" + strings.Join(servers, ",")}
	}
	if n.roles != controllerOnly {
		listeners = append(listeners, "PLAINTEXT://"+host+":9092")
	}
	if n.roles != brokerOnly {
		listeners = append(listeners, "CONTROLLER://"+host+":9093")
	}
	o, err := n.options(slices.Concat(quorum, []string{"listeners=" + strings.Join(listeners, ",")}, settings)...)
	require.NoError(s, err)
	o.Logger = s.log.Named(host)
	o.Listen = func(network, a string) (net.Listener, error) { return s.net.Host(host).Listen(network, a) }
	o.Dial = s.net.Host(host).Dial
	return o
}

// start gives up after ten minutes, because some starts wait without limit.
func (s *site) start(id int32, settings ...string) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	s.nodes[id].node, err = node.Start(ctx, s.options(id, settings...))
	return err
}

func (s *site) startAll() {
	s.Helper()
	s.each(func(n *clusterNode) error { return s.start(n.id) })
}

func (s *site) stopAll() {
	s.Helper()
	s.each(func(n *clusterNode) error {
		if n.node == nil {
			return nil
		}
		return n.stop()
	})
}

// restore returns a site on another subnet with copies of the disks.
func (s *site) restore(subnet int) *site {
	c := &cluster{T: s.T, net: s.net, log: s.log, settings: s.settings, nodes: map[int32]*clusterNode{}}
	for id, n := range s.nodes {
		c.nodes[id] = &clusterNode{c: c, id: id, roles: n.roles, disk: n.disk.CrashClone(1, 100)}
	}
	return &site{cluster: c, subnet: subnet, dynamic: s.dynamic, controllers: s.controllers}
}

// lose takes stopped nodes out of the site and its configuration.
func (s *site) lose(ids ...int32) {
	for _, id := range ids {
		delete(s.nodes, id)
	}
	s.controllers = slices.DeleteFunc(slices.Clone(s.controllers), func(id int32) bool { return slices.Contains(ids, id) })
}

// mark does what `kbroker recover --yes` does, and returns what it prints.
func mark(o node.Options) (explanation string, err error) {
	d, err := recovery.Hold(o.FS, &o.Config.Node)
	if err != nil {
		return "", err
	}
	defer d.Release()
	contents, err := d.Read()
	if err != nil {
		return "", err
	}
	return recovery.Explain(&o.Config.Node, contents), d.Mark(contents)
}

func (s *site) recoverAll() {
	s.Helper()
	for id := range s.nodes {
		_, err := mark(s.options(id))
		require.NoError(s, err)
	}
	s.startAll()
}

func (s *site) image() *metadata.Image { return s.running()[0].node.Parts().Metadata.Image() }

func (s *site) awaitVoters(count int) {
	s.Helper()
	s.await("all voters", func() bool { return len(s.activeController().node.Parts().Quorum.Voters()) == count })
}

func (s *site) client(opts ...kgo.Opt) *kgo.Client {
	var seeds []string
	for _, n := range s.running() {
		if n.roles != controllerOnly {
			seeds = append(seeds, s.host(n.id)+":9092")
		}
	}
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(seeds...), kgo.Dialer(s.dial))...)
	require.NoError(s, err)
	return cl
}

func (s *site) produce(topic string, count int) {
	s.Helper()
	cl := s.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	for i := range count {
		require.NoError(s, cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: int32(i % 3), Value: []byte("v")}).FirstErr())
	}
}

// expect reads exactly count records of a topic.
func (s *site) expect(topic string, count int) {
	s.Helper()
	cl := s.client(kgo.ConsumeTopics(topic))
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
	for name, roles := range map[string][]string{
		"combined": threeCombined, "separate": {controllerOnly, controllerOnly, controllerOnly, brokerOnly, brokerOnly},
	} {
		t.Run(name, func(t *testing.T) {
			bothQuorums(t, func(t *testing.T, dynamic bool) {
				original := newSite(t, dynamic, roles, "auto.leader.rebalance.enable=false")
				defer original.close()
				original.stopAll()
				drills := []*site{original.restore(11), original.restore(12)}
				original.startAll()
				original.awaitInSync()
				time.Sleep(20 * time.Second)
				before := original.image()
				ids := map[string]bool{before.ClusterID(): true}
				for i, drill := range drills {
					defer drill.close()
					began := time.Now()
					drill.recoverAll()
					drill.expect("t", 30)
					require.Less(t, time.Since(began), 30*time.Second)
					drill.awaitVoters(3)
					drill.produce("t", 3+i)
					drill.awaitInSync()
					ids[drill.image().ClusterID()] = true
				}
				require.Len(t, ids, 3)
				require.Equal(t, before.Offset(), original.image().Offset())
				original.expect("t", 30)
				drills[1].stopAll()
				drills[1].startAll()
				drills[1].expect("t", 34)
			})
		})
	}
}

func TestRecoveryFromOneSurvivor(t *testing.T) {
	bothQuorums(t, func(t *testing.T, dynamic bool) {
		s := newSite(t, dynamic, threeCombined)
		defer s.close()
		_, err := mark(s.options(1))
		require.ErrorIs(t, err, vfs.ErrLocked)
		s.createTopic("single", 3, 1)
		s.produce("single", 3)
		s.nodes[2].kill(1, 0)
		s.nodes[3].kill(1, 0)
		s.stopAll()
		old := s.restore(10)
		s.lose(2, 3)
		explanation, err := mark(s.options(1))
		require.NoError(t, err)
		require.Regexp(t, `All records, unless one of brokers \[2\] is recovered with them: single-\d`, explanation)
		s.recoverAll() // the command can be repeated
		s.expect("t", 30)
		s.produce("t", 3)

		// The lost nodes turn up, and still have a majority of the old quorum.
		delete(old.nodes, 1)
		defer old.close()
		before := s.image().Offset()
		old.each(func(n *clusterNode) error { _ = old.start(n.id); return nil }) // what becomes of them does not matter
		time.Sleep(time.Minute)
		require.Equal(t, before, s.image().Offset())
		s.expect("t", 33)
	})
}

// The lost nodes are replaced by empty ones, so the configuration stays as it is.
func TestRecoveryWithEmptyReplacements(t *testing.T) {
	bothQuorums(t, func(t *testing.T, dynamic bool) {
		s := newSite(t, dynamic, threeCombined, "min.insync.replicas=2", "controller.quorum.auto.join.enable=true")
		defer s.close()
		s.stopAll()
		s.nodes[1].disk, s.nodes[2].disk = memfs.New(), memfs.New()
		_, err := mark(s.options(3))
		require.NoError(t, err)
		s.startAll()
		s.awaitInSync()
		s.awaitVoters(3)
		s.expect("t", 30)
	})
}

// lagging returns a stopped site in which node 1 has missed a topic "late", and 30 more records of "t".
func lagging(t *testing.T, dynamic bool, roles []string) (s *site, newest *metadata.Image) {
	s = newSite(t, dynamic, roles)
	require.NoError(t, s.nodes[1].stop())
	s.createTopic("late", 3, 2)
	s.produce("late", 6)
	s.produce("t", 30)
	newest = s.image()
	s.stopAll()
	return s, newest
}

// recovery.R2, whichever node starts first.
func TestNewestMetadataWins(t *testing.T) {
	bothQuorums(t, func(t *testing.T, dynamic bool) {
		s, _ := lagging(t, dynamic, threeCombined)
		defer s.close()
		s.lose(3)
		for id := range s.nodes {
			_, err := mark(s.options(id))
			require.NoError(t, err)
		}
		s.each(func(n *clusterNode) error {
			time.Sleep(time.Duration(n.id-1) * 90 * time.Second)
			return s.start(n.id)
		})
		s.expect("t", 60)
		s.expect("late", 6)
		require.Empty(t, s.image().Config(metadata.ResourceTopic, "late"), "it was not made from its logs")
		s.awaitVoters(2)
	})
}

// recovery.R4 and recovery.R5: the only controller that is left knows less than the brokers' disks.
func TestRecoveryKeepsLogsThatAreNewerThanTheMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, newest := lagging(t, false, []string{controllerOnly, controllerOnly, controllerOnly, brokerOnly, brokerOnly, brokerOnly})
		defer s.close()
		s.lose(2, 3, 6)
		began := time.Now()
		s.recoverAll()
		require.Greater(t, time.Since(began), time.Minute, "it has waited for the lost broker")
		s.expect("t", 60)
		s.expect("late", 6)
		img := s.image()
		require.Equal(t, newest.Topic("late").ID, img.Topic("late").ID)
		require.Equal(t, "-1", img.Config(metadata.ResourceTopic, "late")["retention.ms"])
		require.Greater(t, img.NextProducerID(), newest.NextProducerID())
		require.Greater(t, img.NextIncarnation(), newest.NextIncarnation())
		require.Greater(t, img.Topic("t").Partitions[0].LeaderEpoch, newest.Topic("t").Partitions[0].LeaderEpoch+1000)
	})
}

func TestRecoveryWaitsForANodeOnWhichItWasForgotten(t *testing.T) {
	bothQuorums(t, func(t *testing.T, dynamic bool) {
		s := newSite(t, dynamic, []string{combined, combined, controllerOnly})
		s.stopAll()
		s = s.restore(11)
		defer s.close()
		var wg sync.WaitGroup
		var finished atomic.Int32
		for _, id := range []int32{1, 2} {
			_, err := mark(s.options(id))
			require.NoError(t, err)
			wg.Go(func() { _ = s.start(id); finished.Add(1) })
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := node.Start(ctx, s.options(3))
		require.ErrorContains(t, err, "kbroker recover")
		require.Zero(t, finished.Load(), "the others wait for it")
		_, err = mark(s.options(3))
		require.NoError(t, err)
		require.NoError(t, s.start(3))
		wg.Wait()
		s.expect("t", 30)
	})
}

func TestRecoveryOnFullDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true, []string{combined, combined, combined})
		defer s.close()
		for _, n := range s.nodes {
			n.disk.SetCapacity(128 << 20) // a volume of a known size gets a ballast
		}
		time.Sleep(time.Minute)
		s.stopAll()
		for _, n := range s.nodes {
			total, free, err := n.disk.Usage("/")
			require.NoError(t, err)
			n.disk.SetCapacity(total - free)
		}
		s.recoverAll()
		s.expect("t", 30)
	})
}

// A node from the backup is too old for a cluster in which its broker has run, and too new for one that lacks its metadata.
func TestLateNodesAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := lagging(t, true, []string{combined, combined, combined, brokerOnly})
		defer s.close()
		late := s.restore(10)
		s.lose(2, 3)
		s.recoverAll()
		require.NoError(t, s.nodes[4].stop())
		late.controllers = []int32{1}
		for id, want := range map[int32]string{2: "from older metadata than it has", 4: "in which broker 4 has run already"} {
			_, err := mark(late.options(id))
			require.NoError(t, err)
			require.ErrorContains(t, late.start(id), want)
		}
	})
}

// recovery.R1 and recovery.R6. The recovered node is the only voter, whose log is damaged so early that only the partitions are left.
func TestRecoveryOfADamagedOnlyVoterSurvivesCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true, []string{combined})
		s.stopAll()
		damageMetadata(t, s.nodes[1].disk)
		require.ErrorContains(t, s.start(1), "run 'kbroker recover'")
		damaged := s.nodes[1].disk
		for nth, done := 1, false; !done; nth++ {
			s.nodes[1].disk = damaged.CrashClone(1, 100)
			o := s.options(1)
			faults := faultfs.New(o.FS, 1)
			o.FS = faults
			faults.Add(faultfs.Rule{Ops: faultfs.OpSync | faultfs.OpSyncDir | faultfs.OpRename, Nth: nth})
			if _, err := mark(o); err == nil {
				n, err := node.Start(t.Context(), o)
				if err == nil {
					_ = n.Stop() // its disk has failed
				}
				done = err == nil || !strings.HasPrefix(err.Error(), "recovery: ")
			}
			s.nodes[1].disk = s.nodes[1].disk.CrashClone(uint64(nth), 50)
			if s.start(1) != nil { // the mark was not durable yet
				s.recoverAll()
			}
			s.expect("t", 30)
			s.stopAll()
			_, err := s.nodes[1].disk.Stat("/data/__cluster_metadata-0/before-recovery/quorum-state")
			require.NoError(t, err, "after a crash at operation %d", nth)
		}
	})
}

// damageMetadata flips a bit near the start of every segment of a stopped node's metadata log.
func damageMetadata(t *testing.T, disk vfs.FS) {
	const dir = "/data/__cluster_metadata-0/"
	names, err := vfs.ReadNames(disk, dir)
	require.NoError(t, err)
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return !quorum.OwnsFile(name) }) {
		b, err := vfs.ReadFile(disk, dir+name)
		require.NoError(t, err)
		b[22] ^= 1
		require.NoError(t, vfs.WriteFileAtomic(disk, dir+name, b))
	}
}

func TestDamagedControllerGetsItsLogAndItsVoteBack(t *testing.T) {
	bothQuorums(t, func(t *testing.T, dynamic bool) {
		s := newSite(t, dynamic, threeCombined)
		defer s.close()
		require.NoError(t, s.nodes[2].stop())
		damageMetadata(t, s.nodes[2].disk)
		require.NoError(t, s.start(2))
		repaired := s.nodes[2].node.Parts().Quorum
		s.await("the vote", func() bool {
			c := repaired.Image().Controller(repaired.Member())
			return !dynamic || c != nil && c.Voter
		})
		require.NoError(t, s.nodes[1].stop())
		s.createTopic("after", 1, 1)
		s.expect("t", 30)
		copies, err := quorum.DamagedCopies(s.nodes[2].disk, "/data/__cluster_metadata-0")
		require.NoError(t, err)
		require.Empty(t, copies)
	})
}

func TestEmptyNodesWaitForTheSurvivor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, false, threeCombined)
		defer s.close()
		require.NoError(t, s.nodes[2].stop())
		require.NoError(t, s.nodes[3].stop())
		s.stopAll()
		s.nodes[2].disk, s.nodes[3].disk = memfs.New(), memfs.New()
		s.each(func(n *clusterNode) error {
			if n.id == 1 {
				time.Sleep(55 * time.Second)
			}
			return s.start(n.id)
		})
		s.expect("t", 30)
	})
}

// The survivor comes too late. It and a broker stay out, although the cluster id is the same, and lose nothing.
func TestSecondClusterWithTheSameIDIsNotJoined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, false, []string{combined, combined, combined, brokerOnly})
		defer s.close()
		id := s.image().ClusterID()
		s.stopAll()
		s.nodes[2].disk, s.nodes[3].disk = memfs.New(), memfs.New()
		s.each(func(n *clusterNode) (err error) {
			if o := s.options(n.id); n.id == 2 || n.id == 3 {
				o.Config.Node.ClusterID = id
				n.node, err = node.Start(t.Context(), o)
			}
			return err
		})
		require.ErrorContains(t, s.start(1), "Keep its directories")
		require.ErrorContains(t, s.start(4), "Keep its directories")
		s.stopAll()
		s.nodes[2].disk, s.nodes[3].disk = memfs.New(), memfs.New()
		s.startAll()
		require.NotNil(t, s.image().Topic("t"))
	})
}
