package sim

import (
	"syscall"
	"time"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
)

// journalDrills cut the power after a journal's entries have become void or were given up.
func journalDrills() []scenario {
	return []scenario{
		{name: "synced-truncation", script: (*drill).syncedTruncation, nodes: smallCluster},
		{name: "synced-checkpoint", script: (*drill).syncedCheckpoint, nodes: smallCluster},
		{name: "synced-failed-checkpoint", script: (*drill).failedCheckpoint, nodes: smallCluster},
	}
}

// syncedTruncation has a deposed leader truncate records that are in its journal. A restart would empty that, so it only freezes.
func (d *drill) syncedTruncation() {
	d.createStream()
	d.write()
	d.settle()
	var thaw func()
	resume := d.divergeBy(func() { thaw = d.freeze(d.a) })
	thaw()
	resume()
	d.settle()
	for _, n := range d.nodes {
		n.losePower(pick(d.world, 0, 50, 100))
	}
}

// fillJournal creates a stream whose only replica is a, and leaves records in its journal.
func (d *drill) fillJournal() {
	d.createSoleStream()
	d.write()
	if !d.hasJournal() {
		d.fail("%s: node %d syncs small appends without a journal", d.tp, d.a.id)
	}
}

func (d *drill) hasJournal() bool { return len(d.a.journalFiles(d.a.data, d.tp)) > 0 }

// outliveJournal cuts the power once a checkpoint has removed the journal.
func (d *drill) outliveJournal() {
	d.awaitWithin(40*time.Second, "the journal is removed", func() bool { return !d.hasJournal() })
	d.a.losePower(0)
	d.start(d.a)
	d.write()
}

func (d *drill) syncedCheckpoint() {
	d.fillJournal()
	d.outliveJournal()
}

// failedCheckpoint fails the checkpoint's sync of the segment, and drops the unwritten pages from memory. The journal then has the only copy.
func (d *drill) failedCheckpoint() {
	d.fillJournal()
	path, cause, failed := d.a.files(d.tp, ".log")[0], pick(d.world, syscall.ENOSPC, syscall.EIO), false
	d.a.failing.SetHook(func(c faultfs.Call) error {
		if failed || c.Op != faultfs.OpSync || c.Path != path {
			return nil
		}
		failed = true
		_, durable := d.a.segmentsOn(d.a.data.CrashClone(0, 0), d.tp)
		d.a.overwrite(path, len(durable), make([]byte, len(d.a.readFile(path))-len(durable))...)
		return cause
	})
	d.await("the sync has failed", func() bool { return failed })
	d.outliveJournal()
}
