package cluster

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/internal/base/memnet"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/controller/controlnet"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node"
)

// newQuorum starts a cluster whose controllers join one after the other, as an operator adds them.
func newQuorum(t *testing.T, size int32, settings ...string) *cluster {
	t.Helper()
	c := newCluster(t, []string{combined}, append([]string{"controller.quorum.voters=", "controller.quorum.bootstrap.servers=" + hostOf(1) + ":9093"}, settings...)...)
	for id := int32(2); id <= size; id++ {
		c.enter(id)
		c.addVoter(id)
	}
	return c
}

// enter starts a node with an empty disk.
func (c *cluster) enter(id int32, settings ...string) *clusterNode {
	c.Helper()
	n := &clusterNode{c: c, id: id, roles: combined, disk: memfs.New()}
	c.nodes[id] = n
	require.NoError(c, n.start(settings...))
	return n
}

// demand sends a request until it succeeds or fails for good, a few minutes at most.
func (c *cluster) demand(req kmsg.Request) error {
	c.Helper()
	cl := c.client()
	defer cl.Close()
	var err error
	for range 100 {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		resp, rerr := cl.Request(ctx, req)
		cancel()
		if err = rerr; err == nil {
			if err = controlnet.ErrorOf(resp); !kerr.IsRetriable(err) {
				return err
			}
		}
		time.Sleep(time.Second)
	}
	return err
}

func (n *clusterNode) addRequest() *kmsg.AddRaftVoterRequest {
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID = n.id, n.node.Parts().Disks.MetadataDir().ID()
	return req
}

func (n *clusterNode) removeRequest() *kmsg.RemoveRaftVoterRequest {
	req := kmsg.NewPtrRemoveRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID = n.id, n.node.Parts().Disks.MetadataDir().ID()
	return req
}

func (c *cluster) addVoter(id int32) {
	c.Helper()
	require.NoError(c, c.demand(c.nodes[id].addRequest()), "add controller %d", id)
}

func (c *cluster) removeVoter(id int32) {
	c.Helper()
	require.NoError(c, c.demand(c.nodes[id].removeRequest()), "remove controller %d", id)
}

// awaitVoters waits until every running node knows these voters and no others.
func (c *cluster) awaitVoters(ids ...int32) {
	c.Helper()
	c.await("the voters", func() bool {
		for _, n := range c.running() {
			var known []int32
			for _, m := range n.node.Parts().Links.Voters() {
				known = append(known, m.ID)
			}
			if !slices.Equal(known, ids) {
				return false
			}
		}
		return true
	})
	require.Equal(c, ids, replicaIDs(c.describeQuorum().CurrentVoters))
}

// The whole quorum moves to other machines while the cluster works: three controllers, five, and three others.
func TestQuorumMovesToOtherMachines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newQuorum(t, 3, "min.insync.replicas=2")
		defer c.close()
		c.awaitVoters(1, 2, 3)
		c.createTopic("t", 1, 3)
		l := c.produceTo("t")
		l.awaitProgress(1) // its client knows the first nodes
		for _, id := range []int32{4, 5} {
			c.enter(id)
			c.addVoter(id)
		}
		c.awaitVoters(1, 2, 3, 4, 5)
		l.awaitProgress(20)
		for _, id := range []int32{1, 2} {
			c.removeVoter(id)
		}
		c.awaitVoters(3, 4, 5)
		l.awaitProgress(20)
		require.NotContains(t, []int32{1, 2}, c.activeController().id)
		c.activeController().kill(1, 50) // the three are a quorum of their own
		l.awaitProgress(20)
		l.end()
	})
}

// One of several listed controllers founds the quorum, and the others join it. A restarting node can use any listed address that is
// alive.
func TestFormattedNodeBeginsTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers := "controller.quorum.bootstrap.servers=127.0.10.1:9093,127.0.10.2:9093,127.0.10.3:9093"
		c := &cluster{T: t, net: memnet.New(), log: zap.NewNop(), nodes: map[int32]*clusterNode{}, settings: []string{"controller.quorum.voters=", servers}}
		defer c.close()
		for id := int32(1); id <= 3; id++ {
			c.nodes[id] = &clusterNode{c: c, id: id, roles: combined, disk: memfs.New()}
		}
		o, err := c.nodes[2].options()
		require.NoError(t, err)
		core, logs := observer.New(zap.WarnLevel)
		early := o
		early.Logger = zap.New(core)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		_, err = node.Start(ctx, early) // a start without format
		require.ErrorContains(t, err, "run kbroker format --standalone")
		require.Equal(t, 1, logs.FilterMessageSnippet("run kbroker format --standalone").Len(), "said before the start gives up")
		id, err := node.Format(o)
		require.NoError(t, err)
		_, err = node.Format(o)
		require.ErrorContains(t, err, "holds the metadata log of a cluster already")
		require.Empty(t, c.nodes[2].disk.OpenFiles())
		c.each(func(n *clusterNode) error { return n.start("controller.quorum.auto.join.enable=true") })
		c.awaitVoters(1, 2, 3)
		for _, n := range c.running() {
			require.Equal(t, id, n.node.Parts().Disks.ClusterID())
		}
	})
}

// A controller whose machine is gone for good is replaced by another one.
func TestDeadControllerIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newQuorum(t, 3, "min.insync.replicas=2")
		defer c.close()
		c.createTopic("t", 1, 3)
		l := c.produceTo("t")
		l.awaitProgress(1) // its client knows the first nodes
		remove := c.nodes[3].removeRequest()
		c.nodes[3].kill(1, 50)
		c.enter(4)
		c.addVoter(4)
		require.NoError(t, c.demand(remove))
		c.awaitVoters(1, 2, 4)
		l.awaitProgress(20)
		l.end()
		delete(c.nodes, 3)
	})
}

// A controller that has lost its disk has no vote. It gets a new one after the lost member is removed, automatically if that is enabled.
func TestControllerWithANewDisk(t *testing.T) {
	for name, auto := range map[string]bool{"by hand": false, "by itself": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newQuorum(t, 3)
				defer c.close()
				n := c.nodes[3]
				remove, lost := n.removeRequest(), n.node.Parts().Quorum.Member()
				n.kill(1, 50)
				n.disk = memfs.New()
				if auto {
					require.NoError(t, n.start("controller.quorum.auto.join.enable=true"))
				} else {
					require.NoError(t, n.start())
					time.Sleep(time.Minute)
					require.False(t, n.node.Parts().Quorum.Image().Controller(n.node.Parts().Quorum.Member()).Voter)
					require.ErrorIs(t, c.demand(n.addRequest()), kerr.DuplicateVoter)
					require.NoError(t, c.demand(remove))
					c.addVoter(3)
				}
				c.await("its vote", func() bool {
					m := n.node.Parts().Quorum.Image().Controller(n.node.Parts().Quorum.Member())
					return m != nil && m.Voter
				})
				c.awaitVoters(1, 2, 3)
				require.Nil(t, n.node.Parts().Quorum.Image().Controller(lost))
			})
		})
	}
}

// The membership can change while a member is unreachable. That member learns of the change when it returns.
func TestMembersChangeWhileOneIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newQuorum(t, 3)
		defer c.close()
		away := c.nodes[1]
		if c.activeController() == away {
			away = c.nodes[2]
		}
		request := away.removeRequest()
		c.net.Isolate(hostOf(away.id))
		time.Sleep(10 * time.Second)
		c.enter(4)
		c.addVoter(4)
		require.NoError(t, c.demand(request))
		time.Sleep(time.Minute) // a member that was removed while away receives no more messages
		c.net.HealAll()
		c.await("the news", func() bool {
			m := away.node.Parts().Quorum.Image().Controller(away.node.Parts().Quorum.Member())
			return m != nil && !m.Voter
		})
		require.Len(t, away.node.Parts().Links.Voters(), 3)
		c.addVoter(away.id)
		c.awaitVoters(1, 2, 3, 4)
	})
}

// makeDynamic makes a static quorum a dynamic one.
func (c *cluster) makeDynamic() {
	c.Helper()
	c.admin(func(ctx context.Context, a *kadm.Client) {
		c.await("all have said where they are", func() bool {
			resp, err := a.UpdateFeatures(ctx, false, kadm.FeatureUpdate{Feature: "kraft.version", UpgradeType: 1, MaxVersionLevel: 1})
			return err == nil && resp.Error() == nil
		})
	})
}

// The configured voters move into the metadata, and can then be changed.
func TestConfiguredVotersCanBeChangedAfterAnUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, combined, combined})
		defer c.close()
		require.ErrorIs(t, c.demand(c.nodes[3].removeRequest()), kerr.UnsupportedVersion)
		c.makeDynamic()
		c.awaitVoters(1, 2, 3)
		require.NoError(t, c.nodes[2].stop())
		require.NoError(t, c.nodes[2].start("controller.quorum.voters=", "controller.quorum.bootstrap.servers="+hostOf(1)+":9093"))
		c.settings = []string{"controller.quorum.voters=", "controller.quorum.bootstrap.servers=" + hostOf(2) + ":9093"}
		c.enter(4)
		c.addVoter(4)
		c.removeVoter(1)
		c.awaitVoters(2, 3, 4)
	})
}

// A node no longer needs the servers by which it once found the quorum, and a controller may move to another address.
func TestNodesFindTheQuorumWithoutBootstrapServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newQuorum(t, 3)
		defer c.close()
		c.enter(4)
		c.addVoter(4)
		c.nodes[5] = &clusterNode{c: c, id: 5, roles: brokerOnly, disk: memfs.New()}
		require.NoError(t, c.nodes[5].start())
		c.removeVoter(1)
		require.NoError(t, c.nodes[1].stop())
		delete(c.nodes, 1)
		for _, id := range []int32{2, 3, 4, 5} {
			require.NoError(t, c.nodes[id].stop())
			require.NoError(t, c.nodes[id].start())
		}
		c.awaitVoters(2, 3, 4)
		c.createTopic("t", 1, 4)

		require.NoError(t, c.nodes[4].stop())
		require.NoError(t, c.nodes[4].start("listeners=PLAINTEXT://"+hostOf(4)+":9092,CONTROLLER://"+hostOf(4)+":9095"))
		c.await("its new address", func() bool {
			a, err := c.nodes[2].node.Parts().Links.Directory.Address(c.nodes[4].node.Parts().Quorum.Member())
			return err == nil && a == hostOf(4)+":9095"
		})
		require.NoError(t, c.nodes[2].stop()) // the others are a majority only if they reach each other
		c.createTopic("u", 1, 3)
	})
}

// A request to remove the active controller is answered by the next one, which has to hear of the others first.
func TestActiveControllerIsRemovedInOneRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newQuorum(t, 3)
		defer c.close()
		active := c.activeController()
		cl := c.client()
		defer cl.Close()
		begin := time.Now()
		resp, err := cl.Request(t.Context(), active.removeRequest())
		require.NoError(t, err)
		require.NoError(t, controlnet.ErrorOf(resp))
		require.Less(t, time.Since(begin), 3*time.Second)
		require.NotSame(t, active, c.activeController())
	})
}

// A controller is added and removed again and again while it, or the active one, loses power at every moment of it. Each time the
// change is made or it is not, on all nodes alike, and can be made afterwards.
func TestPowerFailsWhileMembersChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newQuorum(t, 3)
		defer c.close()
		c.enter(4)
		for i := range uint64(24) {
			c.await("everybody up to date", func() bool { return c.agreeOnMembers() })
			victim, n := c.nodes[4], c.nodes[4]
			if i%4 >= 2 {
				victim = c.activeController()
			}
			request, adding := kmsg.Request(n.addRequest()), i%2 == 0
			if !adding {
				request = n.removeRequest()
			}
			var done sync.WaitGroup
			done.Go(func() { _ = c.demand(request) }) // what it says is known below
			time.Sleep(time.Duration(i/4) * 1500 * time.Microsecond)
			victim.kill(i, 50)
			time.Sleep(time.Duration(i%3) * 5 * time.Second)
			require.NoError(t, victim.start())
			done.Wait()
			c.await("everybody up to date", func() bool { return c.agreeOnMembers() })
			if err := c.demand(request); adding {
				require.ErrorIs(t, err, kerr.DuplicateVoter, "round %d", i)
			} else {
				require.ErrorIs(t, err, kerr.VoterNotFound, "round %d", i)
			}
		}
		c.awaitVoters(1, 2, 3)
	})
}

// agreeOnMembers reports whether all running controllers have the same members, in the image and in raft.
func (c *cluster) agreeOnMembers() bool {
	var first []*metadata.Controller
	for i, n := range c.running() {
		known := n.node.Parts().Quorum.Image().Controllers()
		if i == 0 {
			first = known
		}
		var voters []int32
		for _, m := range known {
			if m.Voter {
				voters = append(voters, m.Member.Node())
			}
		}
		if !slices.EqualFunc(first, known, (*metadata.Controller).Equal) || !slices.Equal(voters, n.node.Parts().Quorum.Voters()) {
			return false
		}
	}
	return true
}

// A controller that has lost its disk but still has static voters configured claims its old identity. It is refused and stops.
func TestConfiguredVoterWithANewDiskIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, combined, combined})
		defer c.close()
		c.makeDynamic()
		n := c.nodes[3]
		n.kill(1, 50)
		n.disk = memfs.New()
		err := n.start()
		if err == nil {
			err = <-n.node.Failed()
			_ = n.stop() // it has failed
		}
		n.node = nil
		require.ErrorContains(t, err, "start with controller.quorum.bootstrap.servers in the place of controller.quorum.voters")
		require.NoError(t, n.disk.RemoveAll("/data/__cluster_metadata-0"))
		require.NoError(t, n.start("controller.quorum.voters=", "controller.quorum.bootstrap.servers="+hostOf(1)+":9093"))
	})
}

// A node that was started as the only configured voter goes on as before when its configuration no longer names voters, and can
// get company all the same.
func TestOldDirectoryOfAStaticQuorumGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined})
		defer c.close()
		c.createTopic("t", 1, 1)
		c.settings = []string{"controller.quorum.voters=", "controller.quorum.bootstrap.servers=" + hostOf(1) + ":9093"}
		require.NoError(t, c.nodes[1].stop())
		require.NoError(t, c.nodes[1].start())
		require.Zero(t, c.nodes[1].node.Parts().Metadata.Image().Feature(metadata.FeatureKRaftVersion))
		require.NotNil(t, c.nodes[1].node.Parts().Metadata.Image().Topic("t"))
		n := &clusterNode{c: c, id: 2, roles: combined, disk: memfs.New()}
		require.ErrorContains(t, n.start(), "the metadata quorum takes no new members")
		c.makeDynamic()
		c.enter(2)
		c.addVoter(2)
		c.awaitVoters(1, 2)
	})
}

// A controller of a static quorum whose disk was replaced starts with the configuration that it has, whether it led or not, and
// has everything again soon.
func TestStaticControllerWithANewDisk(t *testing.T) {
	for name, leads := range map[string]bool{"the active one": true, "another one": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, []string{combined, combined, combined})
				defer c.close()
				c.createTopic("t", 1, 3)
				n := c.nodes[1]
				for (c.activeController() == n) != leads {
					n = c.nodes[n.id+1]
				}
				n.kill(1, 50)
				n.disk = memfs.New()
				require.NoError(t, n.start())
				require.NotNil(t, n.node.Parts().Metadata.Image().Topic("t"))
				c.createTopic("u", 1, 3)
			})
		})
	}
}
