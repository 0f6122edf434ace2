package quorum

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/metadata"
)

// found starts a dynamic quorum of one node.
func found(t *testing.T) *cluster {
	c := newCluster(t, 0, nil)
	c.disks[0] = newDisk(t)
	c.tune = func(o *Options) { o.Founder = &metadata.Controller{Directory: model.UUID{1}} }
	c.start(0)
	c.tune = nil
	return c
}

// A node that waited to join a quorum may found one instead. It continues its log, even after a crash.
func TestABlankLogIsBegunByItsFounder(t *testing.T) {
	fsys := memfs.New()
	o := Options{FS: fsys, Dir: dir, NodeID: 7, Dynamic: true, Transport: noPeers{}}
	there := func(want bool) {
		t.Helper()
		found, err := Exists(fsys, dir, 7)
		require.NoError(t, err)
		require.Equal(t, want, found)
	}
	there(false)
	start(t, o).stop()
	there(false)
	waited, err := Open(o)
	require.NoError(t, err)
	member := waited.Member()
	run(t, waited).stop()

	o.Founder = &metadata.Controller{}
	n := start(t, o).caught()
	require.Equal(t, member, n.Member())
	n.propose(conf("a", "1"))
	n.stop()
	there(true)
	fsys = fsys.CrashClone(1, 0)
	o.FS = fsys
	n = start(t, o).caught()
	require.Equal(t, map[string]string{"a": "1"}, confs(n.Image()))
	n.stop()
	there(true)
}

// noPeers is a network without other nodes.
type noPeers struct{}

func (noPeers) Send([]*pb.Message) {}

// change gives a member a role, together with the matching record.
func (n *node) change(m model.MemberID, to Role) error {
	n.t.Helper()
	records := []metadata.Record{&metadata.RemoveControllerRecord{Member: m}}
	if to != Gone {
		records[0] = &metadata.ControllerRecord{Controller: metadata.Controller{Member: m, Voter: to == Voter}}
	}
	_, err := n.wait(n.t.Context(), func(done func(int64, error)) error {
		return n.SubmitChange(n.t.Context(), anyTurn, Change{Member: m, To: to}, records, done)
	})
	return err
}

// join starts a node and makes it a follower, and then a voter once it has everything.
func (c *cluster) join(id int32) {
	c.t.Helper()
	if c.disks[id] == nil {
		c.disks[id] = newDisk(c.t)
	}
	n, l := c.start(id), c.leader()
	require.NoError(c.t, l.change(n.Member(), Follower))
	n.caught()
	require.NoError(c.t, l.change(n.Member(), Voter))
}

// requireMembers checks on all nodes that raft and the image list the same voters.
func (c *cluster) requireMembers(voters ...int32) {
	c.t.Helper()
	c.agree()
	for id, n := range c.nodes {
		require.Equal(c.t, voters, n.Voters(), "node %d", id)
		var known []int32
		for _, m := range n.Image().Controllers() {
			if m.Voter {
				known = append(known, m.Member.Node())
			}
		}
		require.Equal(c.t, voters, known, "image of node %d", id)
	}
}

func TestMembersChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := found(t)
		l := c.leader()
		for i := range 5 {
			l.propose(batch(i)...)
		}
		c.join(1)
		c.join(2)
		c.requireMembers(0, 1, 2)
		c.kill(0, 3)
		next := c.leader()
		next.propose(conf("without 0", "1"))
		require.NoError(t, next.change(l.Member(), Gone))
		c.requireMembers(1, 2)

		// A second concurrent change must be refused and have no effect.
		errs := make(chan error, 2)
		for _, id := range []int32{5, 6} {
			go func() { errs <- next.change(model.NewMemberID(id, 9), Follower) }()
		}
		first, second := <-errs, <-errs
		require.ErrorIs(t, errors.Join(first, second), ErrChanging)
		require.True(t, first == nil || second == nil)
		require.Len(t, next.Image().Controllers(), 3)
		require.Len(t, next.loop.conf.GetLearners(), 1)
		c.stop()
	})
}

// A controller that has lost its log is a new member. It votes only after it is added again, and ignores messages for the old
// member.
func TestALostLogIsAnotherMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := found(t)
		c.join(1)
		c.join(2)
		old := c.nodes[2].Member()
		c.kill(2, 1)
		c.disks[2] = newDisk(t)
		n := c.start(2)
		require.Equal(t, int32(2), n.Member().Node())
		require.NotEqual(t, old, n.Member())
		time.Sleep(time.Minute)
		require.Empty(t, n.Voters(), "nobody has told it anything")
		l := c.leader()
		require.NoError(t, l.change(n.Member(), Follower))
		n.caught()
		require.Equal(t, []int32{0, 1, 2}, n.Voters())
		require.ErrorIs(t, l.change(n.Member(), Voter), metadata.ErrMismatch, "one node, two votes")
		require.NoError(t, l.change(old, Gone))
		require.NoError(t, l.change(n.Member(), Voter))
		c.requireMembers(0, 1, 2)
		c.kill(2, 2)
		require.Equal(t, n.Member(), c.start(2).Member(), "it keeps its id as long as its log")
		c.requireMembers(0, 1, 2)
		c.stop()
	})
}

// A former voter keeps following the log. It never campaigns, even without a leader.
func TestDemotedMemberStaysQuiet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := found(t)
		c.join(1)
		c.join(2)
		l := c.leader()
		f := c.followers(l)[0]
		require.NoError(t, l.change(f.Member(), Follower))
		l.propose(batch(1)...)
		c.agree()
		epoch := l.Leadership().Epoch
		c.net.isolate(f.opts.NodeID, true)
		time.Sleep(10 * time.Minute)
		require.Equal(t, epoch, f.Leadership().Epoch)
		c.net.isolate(f.opts.NodeID, false)
		l.propose(batch(2)...)
		c.agree()
		require.Same(t, l, c.leader())
		c.stop()
	})
}

// The only remaining voter leads at once after a restart.
func TestLastMemberRestartsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := found(t)
		c.join(1)
		l := c.leader()
		other := c.followers(l)[0]
		require.NoError(t, l.change(other.Member(), Gone))
		other.stop()
		delete(c.nodes, other.opts.NodeID)
		id := l.opts.NodeID
		c.kill(id, 1)
		n := c.start(id)
		n.caught()
		require.True(t, n.Leadership().Active)
		n.propose(batch(1)...)
		time.Sleep(time.Hour)
		c.stop()
	})
}

// A snapshot carries the members, so a node that starts from one knows them all.
func TestMembersAreInSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 0, nil)
		c.disks[0] = newDisk(t)
		c.tune = func(o *Options) { o.SnapshotBytes, o.Founder = 500, &metadata.Controller{} }
		l := c.start(0)
		c.tune = func(o *Options) { o.SnapshotBytes = 500 }
		l.caught()
		for i := range 60 {
			l.propose(batch(i)...)
			awaitSnapshot(l.Quorum)
		}
		c.join(1)
		c.join(2)
		require.NotEmpty(t, files(t, c.disks[2], snapshotSuffix))
		c.kill(2, 1)
		c.start(2)
		c.requireMembers(0, 1, 2)
		c.stop()
	})
}

func TestStaticAndDynamicExcludeEachOther(t *testing.T) {
	o := single(newDisk(t))
	o.Dynamic = true
	_, err := Open(o)
	require.ErrorContains(t, err, "either static, with voters, or dynamic")
}
