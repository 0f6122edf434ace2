package sim

import (
	"bytes"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/storage/journal"
)

// firstSyncedSeed is where the seeds begin whose topics sync. Any number of nodes may lose power together, and that excuses no loss.
// Every second run of a scenario has no flush setting at all. In the others the cluster has opted out, and the clients set
// flush.messages=1 on their topics, but nobody does on those of the coordinators.
const firstSyncedSeed = 3_000_000

// kafkasDefault is the value of flush.messages that opts out of syncs. All other scenarios do that, because syncs would hide what
// replication alone has to survive.
const kafkasDefault = "9223372036854775807"

func syncedScenarios() []scenario {
	all := append([]scenario{
		{name: "synced-streams", workloads: []func(*world){startBlackouts, startStreams}},
		{name: "synced-compaction", workloads: []func(*world){startBlackouts, startCompaction}},
		{name: "synced-groups", workloads: []func(*world){startBlackouts, startGroups}},
		{name: "synced-transactions", workloads: []func(*world){startBlackouts, startTransactions, weakenSyncs}},
		{name: "synced-shares", workloads: []func(*world){startBlackouts, startShares}, settings: shareSettings},
		{name: "synced-mixed", workloads: []func(*world){startBlackouts, startStreams, startCompaction, startGroups, startTransactions}},
	}, journalDrills()...)
	for i := range all {
		all[i].synced = true
	}
	return all
}

// startBlackouts adds outages to the random faults. Late in the run, when there is most to lose, all nodes lose power.
func startBlackouts(w *world) {
	w.faults = append(w.faults, slices.Repeat([]fault{w.outage}, 1+len(w.faults)/pick(w, 8, 16))...)
	w.schedule(nil, w.between(unsafeTime/2, unsafeTime-time.Second), func() {
		for _, n := range w.nodes {
			w.cutPowerLater(n)
		}
	})
}

// weakenSyncs takes flush.messages=1 from one of the transactions' topics. In some runs the other has only a flush.ms, which is never
// reached. The transactions must survive all the same.
func weakenSyncs(w *world) {
	w.unsyncedTopic, w.timedSyncs = pick(w, w.ledgers...).tp.Topic, w.chance(500)
}

func (w *world) configureSyncs(t *kmsg.CreateTopicsRequestTopic) {
	switch {
	case w.scenario.syncsByDefault && t.Topic == w.unsyncedTopic:
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: "flush.messages", Value: new(kafkasDefault)})
	case !w.scenario.synced || t.Topic == w.unsyncedTopic || w.scenario.syncsByDefault:
	case w.timedSyncs:
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: "flush.ms", Value: new("3600000")})
	default:
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: "flush.messages", Value: new("1")})
	}
}

// delayJournal makes syncs of the journal take time. Otherwise no fault could strike between an append and its sync.
func (n *node) delayJournal(disk *faultfs.FS) {
	w := n.w
	longest := pick(w, grain, 5*grain, 30*grain)
	disk.SetHook(func(c faultfs.Call) error {
		if c.Op == faultfs.OpSync && filepath.Ext(c.Path) == ".wal" {
			l := w.current.life
			l.Sleep(l.ctx, w.between(0, longest), nil)
		}
		return nil
	})
}

// journalFiles returns the files of the journal that covers a replica.
func (n *node) journalFiles(disk *memfs.FS, tp model.TopicPartition) []journal.File {
	files, _ := journal.List(disk, n.logDirOf(tp)) // a missing directory has none
	return files
}

// replayed returns the data disk as the recovery of a replica would find it. It leaves the real one alone.
func (n *node) replayed(tp model.TopicPartition) *memfs.FS {
	if len(n.journalFiles(n.data, tp)) == 0 {
		return n.data
	}
	disk := n.data.KillClone()
	disk.SetCapacity(1 << 40)
	inTurn := func(count int, fn func(int)) {
		for i := range count {
			fn(i)
		}
	}
	damaged, err := journal.Replay(n.journalFiles(disk, tp), []*journal.Target{{FS: disk, Dir: n.replicaDir(tp)}}, inTurn)
	if damaged != journal.Intact || err != nil {
		n.w.fail("%s: the journal of node %d cannot be replayed: damaged %d, error %v", tp, n.id, damaged, err)
	}
	return disk
}

// verifyJournal checks that a replay would not change the logs of a running node, and so would bring back nothing that they have removed.
func (n *node) verifyJournal() {
	if !n.w.scenario.synced || n.life == nil {
		return
	}
	for tp := range n.w.partitions() {
		_, before := n.segmentsOn(n.data, tp)
		if _, after := n.segmentsOn(n.replayed(tp), tp); !bytes.Equal(before, after) {
			n.w.fail("%s: a replay on node %d turns %s into %s", tp, n.id, describe(before), describe(after))
		}
	}
}

// verifySynced checks that a power failure has taken no promised record from a replica that is in sync, even if others still have it.
func (n *node) verifySynced() {
	if !n.w.scenario.synced {
		return
	}
	for tp, p := range n.w.partitions() {
		if s := n.w.streams[tp]; s != nil && slices.Contains(slices.Concat(p.ISR, p.ELR), n.id) {
			s.verifyReplica(n)
		}
	}
}
