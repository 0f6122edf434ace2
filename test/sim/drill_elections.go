package sim

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition/segment"
)

// electionDrills take all replicas down. losses.go checks what may vanish.
func electionDrills() []scenario {
	longSessions := []string{"broker.session.timeout.ms=20000"}
	return []scenario{
		{name: "total-crash", script: (*drill).totalCrash, nodes: largeCluster, lossy: true},
		{name: "late-power-loss", script: (*drill).latePowerLoss, nodes: largeCluster},
		{name: "former-replica", script: (*drill).formerReplica, nodes: largeCluster, lossy: true},
		{name: "diverged-replica", script: (*drill).divergedReplica, nodes: largeCluster},
		{name: "lost-disk", script: (*drill).lostDisk, nodes: largeCluster, lossy: true},
		{name: "replaced-replica", script: (*drill).replacedReplica, nodes: largeCluster, lossy: true},
		{name: "unmounted-disk", script: (*drill).unmountedDisk, nodes: largeCluster, settings: longSessions},
		{name: "unmounted-last-copy", script: (*drill).unmountedLastCopy, nodes: largeCluster, lossy: true},
		{name: "second-crash", script: (*drill).secondCrash, nodes: largeCluster, lossy: true, settings: longSessions},
		{name: "unclean-election", script: (*drill).uncleanElection, nodes: largeCluster, lossy: true},
	}
}

// returnInTurn starts nodes some seconds apart.
func (d *drill) returnInTurn(nodes ...*node) {
	for _, n := range nodes {
		d.start(n)
		d.wait(d.between(0, 3*time.Second))
	}
}

// totalCrash kills all replicas. Two of them lose their power too, at once or after a restart.
func (d *drill) totalCrash() {
	d.createStream()
	if d.chance(400) {
		d.setFeature(metadata.FeatureELRVersion, 0)
	}
	d.write()
	order := d.shuffled(d.replicas()...)
	for _, n := range order {
		n.kill()
	}
	for _, n := range order[1:] {
		if d.chance(300) {
			n.restart()
			d.wait(d.between(0, time.Second))
		}
		n.losePower(pick(d.world, 0, d.rng.IntN(101)))
	}
	d.returnInTurn(d.shuffled(order...)...)
}

// latePowerLoss cuts the power of a broker that was killed, has recovered, and has then stopped cleanly as the last replica.
func (d *drill) latePowerLoss() {
	d.createStream()
	d.write()
	d.a.kill()
	d.start(d.a)
	d.settle()
	d.stop(d.b, d.c, d.a)
	d.a.losePower(0)
	d.returnInTurn(d.a, d.b, d.c)
}

// leave stops a follower, and waits until the leader has outlived its departure.
func (d *drill) leave(n *node) {
	d.stop(n)
	d.wait(3 * time.Second)
}

// formerReplica lets a follower leave, and the others lose everything. The follower has the records, or nobody does.
func (d *drill) formerReplica() {
	d.createStream()
	d.write()
	d.settle()
	committed := len(d.stream.known)
	d.leave(d.c)
	if d.chance(400) {
		d.c.destroy(func() { d.c.loseRecords(d.tp) })
	}
	former := d.state().FormerISR
	d.a.losePower(0)
	d.b.losePower(0)
	d.returnInTurn(d.a, d.b, d.c)
	d.settle()
	if former != nil && former.HighWatermark >= int64(committed) { // otherwise nothing shows that the records existed
		d.stream.verifyReported(dataloss.IncompleteLeader)
	}
}

// divergedReplica crashes all replicas while the longest log is one that has diverged.
func (d *drill) divergedReplica() {
	d.createStream()
	d.write()
	d.settle()
	d.diverge()
	d.b.kill()
	d.c.kill()
	d.returnInTurn(d.a, d.b, d.c)
	d.await("the partition has a leader", func() bool { return d.state().Leader != model.NoLeader })
}

// lostDisk cuts the power of all replicas, and one of them returns with a new disk.
func (d *drill) lostDisk() {
	d.createStream()
	d.write()
	d.settle()
	for _, n := range d.replicas() {
		n.losePower(0)
	}
	order := d.shuffled(d.replicas()...)
	pick(d.world, order...).data = newDisk(logDir)
	d.returnInTurn(order...)
	d.settle()
	d.stream.verifyReported(dataloss.IncompleteLeader)
}

// replacedReplica unregisters a broker, and then the other replicas lose everything. Its disk must keep the last copy.
func (d *drill) replacedReplica() {
	d.createStream()
	d.write()
	d.settle()
	d.leave(d.c)
	records, incarnation := d.c.segments(d.tp), d.state().Incarnation(d.c.id)
	d.await("the replica is replaced", func() bool {
		operate(d.world, &kmsg.UnregisterBrokerRequest{BrokerID: d.c.id},
			func(r *kmsg.UnregisterBrokerResponse) int16 { return r.ErrorCode }, "unregister broker %d", d.c.id)
		d.wait(time.Second)
		return d.state().Incarnation(d.c.id) != incarnation
	})
	d.a.losePower(0)
	d.b.losePower(0)
	d.returnInTurn(d.shuffled(d.replicas()...)...)
	d.settle()
	d.wait(3 * time.Second)
	dirs, _ := vfs.ReadNames(d.c.data, logDir) // without them the check fails
	if !slices.ContainsFunc(dirs, func(dir string) bool {
		kept, err := vfs.ReadFile(d.c.data, filepath.Join(logDir, dir, segment.FileName(0, segment.LogSuffix)))
		return err == nil && strings.HasSuffix(dir, "-stray") && bytes.Equal(kept, records)
	}) {
		d.fail("%s: node %d has deleted the last copy of acknowledged records", d.tp, d.c.id)
	}
}

// unmountedDisk starts the only broker that has the last records without its disk, and later with it.
func (d *drill) unmountedDisk() {
	d.createStream(leaderSuffices)
	d.write()
	d.settle()
	d.leave(d.b)
	resume := d.stall(d.a, kmsg.BrokerHeartbeat) // so the controller does not learn that a has outlived c
	d.stop(d.c)
	d.writeBatches(1, 3)
	d.a.kill()
	resume()
	d.returnUnmounted(d.shuffled(d.replicas()...))
}

// returnUnmounted starts nodes in turn. a lacks its disk at first, and has it again at its next start.
func (d *drill) returnUnmounted(order []*node) {
	disk := d.a.data
	d.a.data, d.a.damaged, d.a.sinceLoss = newDisk(logDir), true, nil
	d.returnInTurn(order...)
	d.wait(3 * time.Second)
	if leader := d.state().Leader; leader != model.NoLeader {
		d.fail("%s: broker %d leads without the acknowledged records on the disk of broker %d", d.tp, leader, d.a.id)
	}
	d.stop(d.a)
	d.a.data = disk
}

// unmountedLastCopy does the same after the other replicas have lost records that are known to have been committed.
func (d *drill) unmountedLastCopy() {
	d.createStream()
	d.write()
	d.settle()
	d.leave(d.c)
	if former := d.state().FormerISR; former == nil || former.HighWatermark == 0 {
		d.miss()
	}
	d.c.destroy(func() { d.c.loseRecords(d.tp) })
	d.a.kill()
	d.b.losePower(0)
	d.returnUnmounted([]*node{d.b, d.c, d.a})
}

// secondCrash holds two elections by logs. b has the most records in the second, and has sent no heartbeat since the first.
func (d *drill) secondCrash() {
	d.createStream()
	d.write()
	for _, n := range d.replicas() {
		n.kill()
	}
	d.start(d.a, d.b)
	resumeC := d.stall(d.c, kmsg.BrokerHeartbeat)
	d.c.restart()
	d.wait(2 * time.Second)
	d.stall(d.b, kmsg.BrokerHeartbeat)
	resumeC()
	d.await("all replicas are in sync", func() bool { return d.unhealedPartition() == "" })
	d.write()
	d.stall(d.b, kmsg.Fetch)
	d.await("b has left the ISR", func() bool {
		d.writeBatches(1, 1)
		return !slices.Contains(d.state().ISR, d.b.id)
	})
	d.a.losePower(0)
	d.c.losePower(0)
	d.start(d.a, d.c)
	d.wait(2 * time.Second)
}

// uncleanElection goes on without the only complete replica. Of the others, the one that was in sync last has less.
func (d *drill) uncleanElection() {
	d.createStream(leaderSuffices, "unclean.leader.election.enable=true")
	d.write()
	d.settle()
	resumeB := d.stall(d.b, kmsg.Fetch)
	d.await("a follower lags", func() bool {
		d.write()
		return !slices.Contains(d.state().ISR, d.b.id)
	})
	resumeC := d.stall(d.c, kmsg.Fetch)
	d.c.losePower(0)
	d.start(d.c)
	d.write()
	d.stream.abandon(d.a)
	d.stop(d.a)
	d.awaitLeader(d.b, d.c)
	resumeB()
	resumeC()
	d.write()
	d.start(d.a)
	d.settle()
	d.stream.verifyReported(dataloss.UncleanElection, dataloss.EmptyLeader)
	d.stream.verifyReported(dataloss.Truncation)
}
