package ordinary

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/admin/findings"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/rig"
)

// event is something that happens to a cluster on an ordinary day.
type event struct {
	name string
	// do gets a node that the seed has drawn, and returns with all nodes running. The services are checked then, and do may also call
	// requireServices on its way.
	do       func(d *day, n *kafka.Node)
	explains explanation
	// before, if set, runs first, while the bucket still works.
	before func(d *day, n *kafka.Node)
	// bucket is the state of the bucket during do and the check of the services.
	bucket bucketState
	// withoutBucket, if set, has the event combined with each of bucketFaults. It is what only the two together explain.
	withoutBucket *explanation
	// withSlowBucket is the same for a bucket that is only slow.
	withSlowBucket explanation
	// ownCluster is set for an event that needs another cluster than the shared one, or changes it for good.
	ownCluster *layout
}

// explanation is what users have to accept during an event.
type explanation struct {
	// findings are codes of kbroker health.
	findings []string
	// stops names the services and workloads that may wait until the event is over.
	stops []string
	// delays names the prompt services that may take as long as the others.
	delays []string
	// extraRounds is added to the limits of all services and workloads.
	extraRounds int64
}

func (e explanation) and(o explanation) explanation {
	return explanation{
		findings: slices.Concat(e.findings, o.findings), stops: slices.Concat(e.stops, o.stops), delays: slices.Concat(e.delays, o.delays),
		extraRounds: e.extraRounds + o.extraRounds,
	}
}

var (
	// noAnswer is what health says if it asks a node at the moment at which that stops or starts.
	noAnswer = explanation{findings: []string{
		"broker-unreachable", "broker-not-checked", "controller-not-checked", "disks-not-checked", "quorum-unavailable", "voter-down",
	}}
	oneNodeDown  = noAnswer.and(explanation{findings: []string{"broker-down", "node-stopping", "node-starting", "partitions-under-replicated"}})
	allNodesDown = oneNodeDown.and(explanation{findings: []string{
		"partitions-offline", "partitions-under-min-isr", "election-waiting",
		"broker-heartbeat-failing", "replica-fetch-failing", "transaction-waiting",
	}})
	// nodeStaysDown is for events that check the services without a node. Both commands wait for every replica.
	nodeStaysDown = oneNodeDown.and(explanation{stops: []string{forcedCompaction, keyErasure}})

	bucketAway = explanation{findings: []string{
		"tier-store-unusable", "tier-upload-failing", "tier-read-failing", "tier-deletion-failing", "tier-backup-failing",
		"compaction-failing", // of the tiered topics
	}}
	// bucketNotSeen applies when a node starts without the bucket. The receipt of an erasure vouches for the bucket too, where even an
	// untiered topic may have an earlier tier.
	bucketNotSeen = explanation{stops: []string{keyErasure}}
	// restoreNotRuledOut applies when all nodes start without the bucket. Their disks could then be from a backup, and the bucket could
	// have later records and schema ids.
	restoreNotRuledOut = bucketNotSeen.and(explanation{
		findings: []string{"tier-comparison-waiting", "schema-changes-waiting"},
		stops:    []string{newSchemas, rig.SchemaWorkload},
		delays:   []string{tieredWrites},
	})
	// eachLogCompared applies after a crash of all replicas, which looks like the restore of snapshots of running nodes. The
	// comparison takes several requests in a row.
	eachLogCompared = explanation{findings: []string{"tier-comparison-waiting"}, extraRounds: usualRounds}
	// lateStartPoint applies to a follower that retention has overtaken. It continues where the tier says, or without the tier once the
	// leader has given up on the bucket. It must still catch up during the event.
	lateStartPoint = explanation{findings: []string{"replica-fetch-failing"}}
	nothingMore    = explanation{}
)

var basicEvents = []event{
	{name: "steady", do: func(d *day, _ *kafka.Node) { d.requireOutageReported() }, withoutBucket: &nothingMore},
	{name: "rolling-restart", do: (*day).restartInTurn, explains: oneNodeDown, withoutBucket: &bucketNotSeen},
	{name: "full-restart", do: (*day).restartAll, explains: allNodesDown, withoutBucket: &restoreNotRuledOut},
	// After the rolling restart, the next leader of the quiet topic has neither led it nor got a record since its start.
	{name: "failover", before: (*day).restartInTurn, do: (*day).stopOne, explains: nodeStaysDown, withoutBucket: &nothingMore},
	{name: "crash", do: (*day).crashOne, explains: nodeStaysDown, withoutBucket: &nothingMore},
	{name: "crash-all", do: (*day).crashAll, explains: allNodesDown, withoutBucket: &restoreNotRuledOut, withSlowBucket: eachLogCompared},
	{name: "slow-disks", do: (*day).useSlowDisks},
	{name: "tier-on", do: (*day).turnTierOn, withoutBucket: &nothingMore},
	{name: "support-bundle", do: func(d *day, _ *kafka.Node) { d.AwaitSupportBundle(nil) }},
	{name: "source-restart", do: (*day).restartSource},
	{
		name: "mirror-undo", do: func(d *day, _ *kafka.Node) { d.PromoteAndUndo(func() {}) },
		explains: explanation{findings: []string{"mirror-resume-unfinished"}}, // While the command runs, the topic takes no writes and is not copied.
	},
	{name: "erase-records", do: func(d *day, _ *kafka.Node) { d.EraseRecords(func(request func()) { request() }) }},
	{name: "demote", do: (*day).demote, explains: explanation{findings: []string{"broker-demoted"}}},
	{name: "delete-topic", do: (*day).deleteTopicsWithout, explains: oneNodeDown},
	{name: "protected-topic", do: (*day).restartBesideProtectedTopic, explains: oneNodeDown},
	{name: "copy-in-two-passes", do: (*day).copyInTwoPasses, explains: oneNodeDown},
	{name: "copy-with-new-dates", do: copyWithDates(newDate), explains: oneNodeDown},
	{name: "copy-with-old-dates", do: copyWithDates(oldDate), explains: oneNodeDown},
	{name: "add-broker", do: (*day).addBroker, explains: oneNodeDown.and(explanation{findings: []string{"broker-cordoned"}})},
	{name: "grow-to-three", do: (*day).growToThree, ownCluster: &layout{nodes: 1, workloads: true},
		explains: allNodesDown.and(explanation{findings: []string{"quorum-not-redundant", "controller-not-in-quorum"}})},
	{name: "pause", do: (*day).pause, explains: allNodesDown},
	{name: "aged", do: (*day).growOld, ownCluster: &layout{nodes: 3}},
	{name: "edit-and-browse", do: (*day).editAndBrowse, ownCluster: &layout{nodes: 1}},
	// The workloads compare the brokers' times with the test's own, whose clock does not jump.
	{name: "sleep-alone", do: (*day).sleep, ownCluster: &layout{nodes: 1}},
	{name: "sleep-together", do: (*day).sleep, ownCluster: &layout{nodes: 3}},
}

var bucketFaults = []struct {
	state    bucketState
	explains explanation
}{{slow, lateStartPoint}, {absent, bucketAway}, {hanging, bucketAway.and(lateStartPoint)}}

// shortEvents run with -short, which has a few minutes.
var shortEvents = []string{
	"failover-hanging-bucket", "crash-all-absent-bucket", "delete-topic", "grow-to-three", "sleep-alone", "edit-and-browse",
}

// allEvents returns the basic events and their combinations with the faults of the bucket.
func allEvents() []event {
	all := slices.Clone(basicEvents)
	for _, basic := range basicEvents {
		if basic.withoutBucket == nil {
			continue
		}
		for _, fault := range bucketFaults {
			e := basic
			e.name, e.bucket, e.explains = fmt.Sprintf("%s-%s-bucket", e.name, fault.state), fault.state, e.explains.and(fault.explains)
			if fault.state.isAway() {
				e.explains = e.explains.and(*e.withoutBucket)
			} else {
				e.explains = e.explains.and(e.withSlowBucket)
			}
			all = append(all, e)
		}
	}
	return all
}

func TestTablesNameOnlyWhatExists(t *testing.T) {
	var names []string
	for _, e := range allEvents() {
		names = append(names, e.name)
		for _, code := range slices.Concat(e.explains.findings, machineFindings) {
			require.NotEqual(t, findings.Remedy("no such code"), findings.Remedy(code), "%s explains the unknown finding %s", e.name, code)
		}
	}
	require.Subset(t, names, shortEvents)
}
