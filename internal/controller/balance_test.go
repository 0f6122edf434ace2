package controller

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestBalanceLeaders(t *testing.T) {
	w := newWorld(t, 3)
	w.create("t", []int32{1, 2}, []int32{1, 3}, []int32{2, 1})
	w.create("u", []int32{1, 2})
	w.create("late", []int32{1, 2})
	require.Empty(t, w.v.balanceLeaders(10))
	w.silence(1)
	require.Empty(t, w.v.balanceLeaders(10), "it may not lead")
	w.restart(1, 2, true)
	require.Empty(t, w.v.balanceLeaders(10), "it is not in sync")
	w.alterISR(2, "u", 2, 1)
	w.alterISR(2, "t", 2, 1)
	require.Len(t, w.v.balanceLeaders(1), 1)
	w.apply(w.v.balanceLeaders(10)...)
	require.Equal(t, []int32{1, 3, 2}, []int32{w.part("t", 0).Leader, w.part("t", 1).Leader, w.part("t", 2).Leader})
	require.Equal(t, []int32{1, 2}, []int32{w.part("u", 0).Leader, w.part("late", 0).Leader})
	require.Empty(t, w.v.balanceLeaders(10))
}

// controllerWith starts a controller without a broker, with some settings.
func controllerWith(t *testing.T, settings ...string) *node {
	t.Helper()
	return controllerOn(t, memfs.New(), settings...)
}

func controllerOn(t *testing.T, disk *memfs.FS, settings ...string) *node {
	t.Helper()
	cfg, _, err := config.Load(config.Options{Overrides: append([]string{"process.roles=controller", "node.id=1",
		"controller.quorum.voters=1@h:9093", "controller.listener.names=C", "listeners=C://h:9093"}, settings...)})
	require.NoError(t, err)
	return startNode(t, disk, cfg)
}

// beat lets time pass in which some brokers send heartbeats.
func (n *node) beat(d time.Duration, ids ...int32) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		for _, id := range ids {
			n.heartbeat(id)
		}
	}
}

func TestAutomaticLeaderRebalance(t *testing.T) {
	for _, on := range []string{"true", "false"} {
		synctest.Test(t, func(t *testing.T) {
			n := controllerWith(t, "auto.leader.rebalance.enable="+on, "leader.imbalance.check.interval.seconds=60")
			defer n.stop()
			n.join(2, 1)
			n.join(3, 1)
			handle[*kmsg.CreateTopicsResponse](n, createRequest(assigned("t", []int32{2, 3})))
			leader := func() int32 { return n.q.Image().Topic("t").Partitions[0].Leader }
			n.beat(10*time.Second, 3) // 2 is silent
			require.Equal(t, int32(3), leader())
			n.heartbeat(2)
			require.Zero(t, handle[*kmsg.AlterPartitionResponse](n, alterRequest(n.q.Image(), 3, "t", 3, 2)).Topics[0].Partitions[0].ErrorCode)
			n.beat(45*time.Second, 2, 3)
			require.Equal(t, int32(3), leader())
			n.beat(10*time.Second, 2, 3)
			require.Equal(t, on == "true", leader() == 2)
		})
	}
}

// No record announces that a controller's static configuration allows unclean elections, so the controller must check
// periodically.
func TestUncleanElectionsAllowedByARestart(t *testing.T) {
	for _, settings := range [][]string{
		{"auto.leader.rebalance.enable=true", "leader.imbalance.check.interval.seconds=60"},
		{"auto.leader.rebalance.enable=false", "leader.imbalance.check.interval.seconds=60"},
		{"unclean.leader.election.interval.ms=60000"},
	} {
		synctest.Test(t, func(t *testing.T) {
			disk := memfs.New()
			n := controllerOn(t, disk, settings...)
			n.join(2, 1)
			n.join(3, 1)
			handle[*kmsg.CreateTopicsResponse](n, createRequest(assigned("t", []int32{3})))
			leader := func() int32 { return n.q.Image().Topic("t").Partitions[0].Leader }
			w := &world{t: t, v: &view{img: n.q.Image()}}
			lost := w.assignRequest(3, "t", model.LostDirectory, w.part("t", 0).Incarnation(3))
			handle[*kmsg.AssignReplicasToDirsResponse](n, lost)
			n.beat(20*time.Second, 3)
			require.Equal(t, model.NoLeader, leader())
			n.stop()
			n = controllerOn(t, disk, append(settings, "unclean.leader.election.enable=true")...)
			defer n.stop()
			synctest.Wait()
			n.beat(55*time.Second, 3)
			require.Equal(t, model.NoLeader, leader())
			n.beat(10*time.Second, 3)
			require.Equal(t, int32(3), leader())
		})
	}
}
