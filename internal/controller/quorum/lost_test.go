package quorum

import (
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/stretchr/testify/require"
)

// replaceDisk starts a node again with an empty disk.
func (c *cluster) replaceDisk(id int32) {
	c.t.Helper()
	c.kill(id, 1)
	c.disks[id] = newDisk(c.t)
	c.start(id, 0, 1, 2)
}

// A controller of a static quorum that has lost its disk gets the whole log again, with or without a third member to take over.
func TestMemberWithAnEmptyDiskComesBack(t *testing.T) {
	for name, tc := range map[string]struct{ leads, third bool }{
		"a follower": {false, true}, "the leader": {true, true}, "a follower, without a third one": {false, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3, func(o *Options) { o.SnapshotBytes = 500 })
				defer c.stop()
				l := c.leader()
				f := c.followers(l)
				if !tc.third {
					c.kill(f[1].opts.NodeID, 1)
				}
				for i := range 40 {
					l.propose(batch(i)...)
				}
				wiped := f[0].opts.NodeID
				if tc.leads {
					wiped = l.opts.NodeID
				}
				c.replaceDisk(wiped)
				for c.nodes[wiped].Image().Offset() < 40 {
					time.Sleep(100 * time.Millisecond)
				}
				c.agree()
				require.Len(t, confs(c.nodes[wiped].Image()), 40)
				c.leader().propose(conf("after", "1"))
				c.agree()
			})
		})
	}
}

// A member that has lost its disk must not elect a member that lacks what the other two had committed.
func TestMemberWithAnEmptyDiskRefusesShortLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		defer c.stop()
		l := c.leader()
		f := c.followers(l)
		behind, wiped := f[0].opts.NodeID, f[1].opts.NodeID
		c.net.isolate(behind, true)
		for i := range 20 {
			l.propose(batch(i)...)
		}
		c.replaceDisk(wiped)
		knows := func() (decided, last uint64) {
			l := &c.nodes[wiped].loop
			require.NoError(t, c.nodes[wiped].call(t.Context(), func() { decided, last = l.knownCommit, l.storage.last() }))
			return decided, last
		}
		for decided, _ := knows(); decided == 0; decided, _ = knows() {
			time.Sleep(10 * time.Millisecond)
		}
		c.net.isolate(l.opts.NodeID, true)
		c.net.isolate(behind, false)
		_, last := knows()
		require.Less(t, last, uint64(20), "it has not been told everything yet")
		for range 600 {
			time.Sleep(100 * time.Millisecond)
			require.False(t, c.nodes[wiped].Leadership().Active || c.nodes[behind].Leadership().Active)
		}
		c.net.isolate(l.opts.NodeID, false)
		c.agree()
		require.Len(t, confs(c.nodes[wiped].Image()), 20)
	})
}

// A loss report changes nothing if it is late or reaches a follower.
func TestStaleLossReportIsIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		defer c.stop()
		l := c.leader()
		f := c.followers(l)
		for _, to := range []*node{l, f[0]} {
			to.Step(&pb.Message{Type: pb.MsgHeartbeatResp.Enum(), From: new(raftID(f[1].opts.NodeID)), To: new(raftID(to.opts.NodeID)), Term: new(uint64(1)), Context: lostLog})
		}
		time.Sleep(5 * time.Second)
		require.Same(t, l, c.leader())
	})
}
