package sim

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/protocol/record"
)

// firstRebuildSeed is where the seeds begin in which replicas often get new incarnations.
const firstRebuildSeed = 5_000_000

func rebuildScenarios() []scenario {
	return []scenario{
		{name: "rebuild-tables", rebuilds: true, workloads: []func(*world){startCompaction, startTransactions, startRebuilds}},
		// With five nodes, the controllers outlast two of the three replicas.
		{name: "rebuild-elections", rebuilds: true, workloads: []func(*world){startUncleanTable}, lossy: true, nodes: 5},
	}
}

// startRebuilds adds faults that last long enough for compaction to go on without a replica.
func startRebuilds(w *world) {
	w.faultLength = w.between(6*time.Second, 14*time.Second)
	faults := []fault{w.loseCheckpoints, w.loseCheckpoints, w.removeAndAddAgain, w.shrinkInternalSegments}
	w.faults = append(w.faults, slices.Repeat(faults, 1+len(w.faults)/6)...)
}

// loseCheckpoints crashes a node, which returns with missing or empty checkpoint files.
func (w *world) loseCheckpoints(n *node) func() {
	restart := w.crash(n)
	if restart == nil {
		return nil
	}
	emptied := w.chance(500)
	names, _ := vfs.ReadNames(n.data, logDir)
	if w.powerFails && n.hasOnlyLogsLikeKafkas(names) {
		w.faultCounts.skip("the node would refuse to start without its checkpoints")
		return restart
	}
	w.note(n, "loses its checkpoints; empty files are left: %t", emptied)
	w.withoutCheckpoints = append(w.withoutCheckpoints, &lostCheckpoints{
		node: n.id, folders: names, epoch: w.image.LastEpoch(n.id), image: w.image, rejoined: map[model.TopicPartition]int32{},
	})
	for _, name := range names {
		path := filepath.Join(logDir, name)
		if strings.HasSuffix(path, "-checkpoint") && n.data.Remove(path) == nil && emptied {
			_ = vfs.WriteFileAtomic(n.data, path, nil) // On a full disk, the file stays missing.
		}
	}
	return restart
}

// hasOnlyLogsLikeKafkas reports whether some folders have records, and none has a summary. A power failure can take those of new logs.
func (n *node) hasOnlyLogsLikeKafkas(folders []string) (withRecords bool) {
	for _, folder := range folders {
		path := filepath.Join(logDir, folder)
		files, err := vfs.ReadNames(n.data, path)
		for _, name := range files {
			if _, isSummary := seglog.ParseSummary(name); isSummary {
				return false
			}
		}
		withRecords = withRecords || (err == nil && logdir.HasRecords(n.data, path))
	}
	return withRecords
}

// lostCheckpoints describes a node that has lost its checkpoints.
type lostCheckpoints struct {
	node int32
	// folders has the names in the log directory at the loss, and epoch the node's last registration before it.
	folders []string
	epoch   int64
	// image follows the metadata until the node is back. It is wrong to doubt a replica that is assigned later.
	image *metadata.Image
	// rejoined has the leader epoch in which a replica was first in sync after that. No later election may doubt it.
	rejoined map[model.TopicPartition]int32
}

func (l *lostCheckpoints) isBack() bool {
	b := l.image.Broker(l.node)
	return b != nil && b.Epoch != l.epoch && !b.Fenced
}

func (l *lostCheckpoints) observe(img *metadata.Image) {
	if !l.isBack() {
		l.image = img
	}
}

func (l *lostCheckpoints) observePartition(tp model.TopicPartition, p *metadata.Partition) {
	if _, known := l.rejoined[tp]; !known && l.isBack() && p.Leader != model.NoLeader && slices.Contains(p.ISR, l.node) {
		l.rejoined[tp] = p.LeaderEpoch
	}
}

// mayLookLost reports whether a replica had no folder yet when its node lost the checkpoints. The node then cannot tell that it
// never had one, so an election has to report that records may be lost. The streams still check that none are.
func (w *world) mayLookLost(e dataloss.Event) bool {
	tp := model.TopicPartition{Topic: e.Topic, Partition: e.Partition}
	now := w.image.Partition(tp)
	isCertain := e.From != model.NoOffset && e.From < e.Committed
	if now == nil || isCertain {
		return false
	}
	return slices.ContainsFunc(w.withoutCheckpoints, func(l *lostCheckpoints) bool {
		if epoch, rejoined := l.rejoined[tp]; rejoined && now.LeaderEpoch > epoch {
			return false
		}
		p := l.image.Partition(tp)
		return p != nil && slices.Contains(p.Replicas, l.node) && !slices.Contains(l.folders, tp.String())
	})
}

// removeAndAddAgain takes a partition away from a node that is down, and gives it back just before the node returns.
func (w *world) removeAndAddAgain(n *node) func() {
	tp, ok := w.somePartition()
	if !ok {
		w.faultCounts.skip(noPartition)
		return nil
	}
	replicas := w.image.Partition(tp).Replicas
	others := slices.DeleteFunc(slices.Clone(replicas), func(id int32) bool { return id == n.id })
	if len(others) < 2 {
		w.faultCounts.skip("the partition would have had fewer than two replicas")
		return nil
	}
	restart := pick(w, w.crash, w.loseCheckpoints)(n)
	if restart == nil {
		return nil
	}
	w.assign(tp, others)
	return func() {
		w.assign(tp, replicas)
		restart()
	}
}

// shrinkInternalSegments lets a few markers outweigh a segment of the offsets topic, so that it stops waiting for an absent replica.
func (w *world) shrinkInternalSegments(*node) func() {
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: model.GroupMetadataTopic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "internal.segment.bytes", Value: new("500")}},
	}}}
	operate(w, req, func(r *kmsg.IncrementalAlterConfigsResponse) int16 { return r.Resources[0].ErrorCode }, "shrink the offsets' segments")
	return nil
}

// oldKey is written once, and every replica has it before the faults begin.
const oldKey = "old"

// startUncleanTable writes to a compacted topic that allows unclean elections. Those may lose the newest records, so the producer
// keeps no account. But the old key has to stay, and the replicas have to agree in the end.
func startUncleanTable(w *world) {
	tp := model.TopicPartition{Topic: w.newName()}
	w.faults = []fault{w.electPreferred}
	w.powerFails = false
	w.spawn("table producer", func(c *client) {
		configs := append([]string{"unclean.leader.election.enable=true", "min.insync.replicas=1"}, compactedTopic...)
		c.createTopics(newTopic(tp.Topic, 1, 3, configs...))
		leader := c.toLeader(tp)
		first := []*write{{consumed: consumed{key: oldKey, value: "v"}}}
		lacksOldKey := func(id int32) bool { return !strings.Contains(string(w.node(id).segments(tp)), oldKey) }
		for slices.ContainsFunc(w.image.Partition(tp).Replicas, lacksOldKey) {
			_, _ = send(c, leader, produceRequest(tp, -1, buildBatch(record.Options{}, first)), produceCode)
			c.pause(time.Second)
		}
		w.finalChecks = append(w.finalChecks, func() {
			if slices.ContainsFunc(w.image.Partition(tp).Replicas, lacksOldKey) {
				w.fail("%s has lost a key that all its replicas had", tp)
			}
		})
		w.faults = []fault{w.crash, w.freeze, w.cutLinks, w.loseCheckpoints, w.removeAndAddAgain, w.leaveAlone(tp), w.leaveAlone(tp)}
		w.faultLength = w.between(6*time.Second, 14*time.Second)
		keys := &ledger{w: w, compacted: true, byValue: map[string]*write{}}
		for ; !w.safe; c.pause(500 * time.Millisecond) {
			_, _ = send(c, c.toLeader(tp), produceRequest(tp, -1, buildBatch(record.Options{}, keys.newWrites(nil))), produceCode)
		}
	})
}

// leaveAlone returns a fault that crashes the in-sync replicas of a partition, and starts the others.
func (w *world) leaveAlone(tp model.TopicPartition) fault {
	return func(*node) func() {
		p := w.image.Partition(tp)
		if len(p.ISR) == len(p.Replicas) {
			return nil
		}
		for _, id := range p.Replicas {
			if slices.Contains(p.ISR, id) {
				w.strike(w.crash, w.node(id))
			} else {
				w.node(id).restart()
			}
		}
		return nil
	}
}

// awaitLastPass checks that the cleaners come to rest without faults and writes. The rest has to outlast all timers of compaction.
func (w *world) awaitLastPass() {
	const rest = 4 * time.Second
	var passes float64
	since := w.now
	w.runUntil(func() string {
		if now := w.countPasses(); now != passes {
			passes = now
			since = w.now
		}
		if w.now-since < rest {
			return "the cleaners still make passes"
		}
		return ""
	})
}

func (w *world) countPasses() (passes float64) {
	const metric = "kbroker_compaction_passes_total"
	found := 0
	for _, n := range w.nodes {
		registry := prometheus.NewRegistry()
		registry.MustRegister(n.life.data.broker)
		families, _ := registry.Gather()
		for _, f := range families {
			if f.GetName() == metric {
				passes += f.GetMetric()[0].GetCounter().GetValue()
				found++
			}
		}
	}
	if found < len(w.nodes) {
		w.fail("only %d nodes report %s", found, metric)
	}
	return passes
}
