package sim

import (
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
)

const secondLogDir = "/data2"

// directoryDrills run brokers with two log directories.
func directoryDrills() []scenario {
	return []scenario{
		{name: "failed-directory", script: (*drill).failedDirectory, nodes: smallCluster, twoDirs: true},
		{name: "offline-directory", script: (*drill).offlineDirectory, nodes: smallCluster, twoDirs: true},
		{name: "interrupted-move", script: (*drill).interruptedMove, nodes: smallCluster, twoDirs: true},
	}
}

func (w *world) logDirs() []string {
	if w.scenario.twoDirs {
		return []string{logDir, secondLogDir}
	}
	return []string{logDir}
}

// replicaDir returns the directory with a replica's files. In the last step of a move that is the copy.
func (n *node) replicaDir(tp model.TopicPartition) string {
	found := filepath.Join(logDir, tp.String())
	if !n.w.scenario.twoDirs {
		return found
	}
	for _, dir := range n.w.logDirs() {
		names, _ := vfs.ReadNames(n.data, dir) // a missing directory has no replicas
		for _, name := range names {
			if name == tp.String() {
				return filepath.Join(dir, name)
			}
			if strings.HasPrefix(name, tp.String()+".") && strings.HasSuffix(name, "-future") {
				found = filepath.Join(dir, name)
			}
		}
	}
	return found
}

func (n *node) logDirOf(tp model.TopicPartition) string { return filepath.Dir(n.replicaDir(tp)) }

// breakDir returns a defect that fails every operation in a log directory.
func breakDir(dir string) func(*faultfs.FS) {
	return func(disk *faultfs.FS) {
		for _, below := range []string{"", "/*", "/*/*"} {
			disk.Add(faultfs.Rule{Ops: faultfs.Any &^ faultfs.OpClose, Path: dir + below})
		}
	}
}

// failedDirectory breaks one of the leader's directories. All partitions in it must get other leaders, also those that nobody
// writes to. The other directory must go on.
func (d *drill) failedDirectory() {
	const partitions = 4
	d.createStream()
	idle := newTopic(d.newName(), -1, -1, plainTopic)
	for i := range int32(partitions) {
		idle.ReplicaAssignment = append(idle.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: i, Replicas: []int32{d.a.id, d.b.id, d.c.id}})
	}
	d.do("create an idle topic", func(c *client) { c.createTopics(idle) })
	d.write()
	d.settle()
	d.wait(6 * time.Second) // the controller learns the directories, and the checkpoints come to rest
	broken := d.a.logDirOf(d.tp)
	breakDir(broken)(d.a.failing)
	d.write()
	for i := range int32(partitions) {
		tp := model.TopicPartition{Topic: idle.Topic, Partition: i}
		d.awaitWithin(5*time.Second, "the broker is in sync exactly where its directory works", func() bool {
			return slices.Contains(d.image.Partition(tp).ISR, d.a.id) == (d.a.logDirOf(tp) != broken)
		})
	}
	d.a.kill()
}

// offlineDirectory starts a broker while the directory with its replica cannot be read. That replica is not lost, so nothing may
// take its place.
func (d *drill) offlineDirectory() {
	d.createStream()
	d.write()
	d.settle()
	pick(d.world, func() { d.stop(d.a) }, d.a.kill)()
	incarnation := d.state().Incarnation(d.a.id)
	d.a.defect = breakDir(d.a.logDirOf(d.tp))
	d.start(d.a)
	d.write()
	d.wait(3 * time.Second)
	if p := d.state(); p.Incarnation(d.a.id) != incarnation || slices.Contains(p.ISR, d.a.id) {
		d.fail("%s: node %d has begun a new replica while its directory is offline", d.tp, d.a.id)
	}
	d.a.kill()
	d.a.defect = nil
}

// interruptedMove cuts the power at some step of a move of the only replica to the other directory.
func (d *drill) interruptedMove() {
	d.createSyncedStream()
	d.write()
	d.settle()
	others := slices.DeleteFunc(d.logDirs(), func(dir string) bool { return dir == d.a.logDirOf(d.tp) })
	left, percent := 1+d.rng.IntN(16), pick(d.world, 0, 50, 100)
	l := d.a.life
	d.a.failing.SetHook(func(c faultfs.Call) error {
		if left > 0 && c.Op&(faultfs.OpRename|faultfs.OpSyncDir) != 0 {
			left--
			if left == 0 {
				d.note(d.a, "gets no further than %s", c)
				d.schedule(nil, 0, func() { d.a.losePower(percent) })
			}
		}
		if left == 0 {
			return syscall.EIO
		}
		return nil
	})
	d.schedule(l, 0, func() {
		if err := l.data.broker.MoveReplica(d.tp, others[0]); err != nil {
			d.fail("%s does not move: %v", d.tp, err)
		}
	})
	d.wait(time.Second)
	if d.a.life != nil {
		left = -1
		d.a.losePower(percent)
	}
	d.start(d.a)
	d.write()
}
