package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/test/sim/wholenode"
)

// scenario is a set of clients. The seed selects it.
type scenario struct {
	name string
	// share is how many seeds of each cycle run this scenario. Expensive scenarios get fewer.
	share     int
	workloads []func(*world)
	// unreplicated scenarios have topics with one replica, so they cannot survive a power failure.
	unreplicated bool
	// damaging scenarios damage files (damage.go). The other replicas must then keep theirs.
	damaging bool
	// lossy scenarios let faults destroy every copy of a record. Their clients cope with that.
	lossy bool
	// synced scenarios sync every record (synced.go).
	synced bool
	// points scenarios advance the durable points several times a second (points.go).
	points bool
	// rebuilds scenarios give replicas new incarnations often, and lose checkpoints (rebuilds.go).
	rebuilds bool
	// smallDisks scenarios run on volumes that their clients fill.
	smallDisks bool
	// twoDirs gives each node a second log directory.
	twoDirs bool
	// leases gives the brokers leases, which a drill must feed with probes (drill_pauses.go).
	leases bool

	// script is set for a drill (drill.go), which has no share, no workloads and no random faults.
	script func(*drill)
	// wholeNodes is set instead for a drill on whole nodes (package wholenode).
	wholeNodes *wholenode.Drill
	// nodes is the size of a drill's cluster.
	nodes int
	// syncsByDefault is set unless the cluster opts out of syncs.
	syncsByDefault bool
	// settings replace those that all nodes have.
	settings []string
}

func scenarios() []scenario {
	return []scenario{
		{name: "replication", share: 7, workloads: []func(*world){startStreams}},
		{name: "shares", share: 2, workloads: []func(*world){startShares}, settings: shareSettings},
		{name: "outages", share: 4, workloads: []func(*world){startOutages}, lossy: true},
		{name: "consumers", share: 3, workloads: []func(*world){startConsumers}},
		{name: "compaction", share: 9, workloads: []func(*world){startCompaction}},
		{name: "groups", share: 6, workloads: []func(*world){startGroups}},
		{name: "transactions", share: 7, workloads: []func(*world){startTransactions}},
		{name: "mixed", share: 1, workloads: []func(*world){startStreams, startCompaction, startGroups, startTransactions}},
		{name: "disks", share: 2, workloads: []func(*world){startStreams, startHoarder}, smallDisks: true},
		{name: "damage", share: 4, workloads: []func(*world){startDamage, startCompaction, startTransactions}, damaging: true},
		{name: "topics", share: 1, workloads: []func(*world){startTopics}, unreplicated: true},
	}
}

func scenarioOf(seed uint64) scenario {
	if seed >= firstRebuildSeed {
		all := rebuildScenarios()
		return all[(seed-firstRebuildSeed)%uint64(len(all))]
	}
	if seed >= firstPointSeed {
		all := pointScenarios()
		return all[(seed-firstPointSeed)%uint64(len(all))]
	}
	if seed >= firstSyncedSeed {
		all := syncedScenarios()
		s := all[(seed-firstSyncedSeed)%uint64(len(all))]
		s.syncsByDefault = (seed-firstSyncedSeed)/uint64(len(all))%2 == 0
		return s
	}
	if seed >= firstTierSeed {
		all := tierScenarios()
		return all[(seed-firstTierSeed)%uint64(len(all))]
	}
	if seed >= firstDrillSeed {
		all := drills()
		return all[(seed-firstDrillSeed)%uint64(len(all))]
	}
	var cycle []scenario
	for _, s := range scenarios() {
		cycle = append(cycle, slices.Repeat([]scenario{s}, s.share)...)
	}
	return cycle[seed%uint64(len(cycle))]
}

// commonSettings shrink Kafka's timers, so that everything happens many times within a run.
var commonSettings = []string{
	"broker.heartbeat.interval.ms=500",
	"broker.session.timeout.ms=2000",
	"failure.detection.timeout.ms=300",
	"replica.fetch.backoff.ms=300",
	"min.insync.replicas=2",
	"num.replica.fetchers=1", // the default depends on the machine
	"num.recovery.threads.per.data.dir=1",
	"replica.high.watermark.checkpoint.interval.ms=2000",
	"log.flush.offset.checkpoint.interval.ms=5000",
	"log.flush.start.offset.checkpoint.interval.ms=5000",
	reserveSetting,
	"log.roll.ms=1500",
	"log.segment.delete.delay.ms=2000",
	"log.cleaner.backoff.ms=100",
	"log.cleaner.delete.retention.ms=300",
	"log.cleaner.max.compaction.lag.ms=31536000000", // Without a deadline, tombstones would stay for readers and hide the faults of replicas.
	"log.cleaner.min.cleanable.ratio=0.01",
	"offsets.topic.num.partitions=1",
	"offsets.topic.replication.factor=3",
	"group.initial.rebalance.delay.ms=200",
	"group.min.session.timeout.ms=1000",
	"group.consumer.min.session.timeout.ms=2500",
	"group.consumer.session.timeout.ms=2500",
	"group.consumer.min.heartbeat.interval.ms=500",
	"group.consumer.heartbeat.interval.ms=500",
	"transaction.state.log.num.partitions=1",
	"transaction.state.log.replication.factor=3",
	"transaction.abort.timed.out.transaction.cleanup.interval.ms=500",
}

// drawSettings returns the settings that differ between runs.
func (w *world) drawSettings() []string {
	settings := []string{
		"replica.fetch.max.bytes=" + pick(w, "1", "1048576"), // 1 fetches a batch at a time
		"replica.lag.time.max.ms=" + pick(w, "1500", "3000"),
		"leader.imbalance.check.interval.seconds=" + pick(w, "3", "300"),
		"compaction.coordination.replica.timeout.ms=" + pick(w, "-1", "2000"),
		"log.cleaner.io.max.bytes.per.second=" + pick(w, "1e15", "1e15", "10000"), // faults can strike within a slow pass
	}
	if w.scenario.rebuilds && w.chance(400) { // Only without a timeout do the coordinators' topics rebuild a replica by themselves.
		settings = slices.DeleteFunc(settings, func(s string) bool { return strings.HasPrefix(s, "compaction.coordination.") })
	} else if w.scenario.rebuilds {
		settings = append(settings, "compaction.coordination.replica.timeout.ms=2000")
	}
	if !w.scenario.syncsByDefault {
		settings = append(settings, "log.flush.interval.messages="+kafkasDefault)
	}
	if w.scenario.damaging { // a released replica may be the only intact one
		settings = append(settings, "compaction.coordination.replica.timeout.ms=-1")
	}
	return settings
}

// configs caches loaded configurations. A process runs one world at a time.
var configs = map[string]*config.Config{}

func (n *node) config() *config.Config {
	// The fetch wait differs between nodes, so that no two of them wake a leader at the same instant.
	own := append([]string{fmt.Sprint("node.id=", n.id), fmt.Sprint("replica.fetch.wait.max.ms=", 1000+n.id)}, n.w.settings...)
	own = slices.Concat(own, commonSettings, n.w.scenario.settings, n.settings)
	key := strings.Join(own, " ")
	if configs[key] == nil {
		c, _, err := config.Load(config.Options{Overrides: own})
		if err != nil {
			panic(err)
		}
		configs[key] = c
	}
	return configs[key]
}
