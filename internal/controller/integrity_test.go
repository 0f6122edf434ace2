package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/metadata"
)

func replicaOf(broker int32, incarnation int64) metadata.Replica {
	return metadata.Replica{Broker: broker, Incarnation: incarnation}
}

func riseTo(offset int64) []metadata.LimitRise {
	return []metadata.LimitRise{{TombstonesBelow: offset, MarkersBelow: offset, AtMs: 1}}
}

func TestWhoseReportAboutALogCounts(t *testing.T) { // controller.C11
	all := brokerIDs{1, 2, 3}
	stored := metadata.Integrity{CompactedBelow: 10, Rises: riseTo(10)}
	progress := metadata.LogReport{CompactedBelow: 20, CompactedBy: []metadata.Replica{replicaOf(1, 5), replicaOf(2, 4)}, Rises: riseTo(20)}
	present := progress.CompactedBy[:1]
	for name, c := range map[string]struct {
		from   int32
		report metadata.LogReport
		want   metadata.Integrity
		isr    brokerIDs
	}{
		"the leader's progress":  {1, progress, metadata.Integrity{CompactedBelow: 20, CompactedBy: present, Rises: riseTo(20)}, all},
		"a follower's progress":  {2, progress, stored, all},
		"less progress":          {1, metadata.LogReport{CompactedBelow: 9}, stored, all},
		"too many rises":         {1, metadata.LogReport{Rises: make([]metadata.LimitRise, coord.MaxStoredRises+1)}, stored, all},
		"an incomplete leader":   {1, metadata.LogReport{Incomplete: true, Rises: riseTo(20)}, stored, nil},
		"one of another epoch":   {1, metadata.LogReport{Incomplete: true, LeaderEpoch: -1}, stored, all},
		"an incomplete follower": {2, metadata.LogReport{Incomplete: true, LeaderEpoch: -1}, stored, brokerIDs{1, 3}},
	} {
		change := situation{leader: 1, isr: all, integrity: &stored}.change(t)
		change.takeReport(c.from, c.report)
		require.Equal(t, c.want, change.integrity, name)
		require.Equal(t, c.isr, change.isr, name)
	}
}

func TestElectionForgetsTheProgressThatItsLeaderMayLack(t *testing.T) {
	one, away := brokerIDs{1}, brokerIDs{2, 3}
	abandoned := []metadata.Replica{replicaOf(2, 5), replicaOf(3, 5)}
	for name, c := range map[string]struct {
		situation
		want metadata.Integrity
	}{
		"a short log": {situation{last: away, down: away, ends: endingAt(10)},
			metadata.Integrity{CompactedBelow: 10, Rises: riseTo(10), Abandoned: abandoned}},
		"an empty log":               {situation{last: away, down: away, missing: one}, metadata.Integrity{Abandoned: abandoned}},
		"an unknown log":             {situation{last: away, down: away, silent: one}, metadata.Integrity{Abandoned: abandoned}},
		"a sole replica has crashed": {situation{replicas: one, last: one}, metadata.Integrity{Rises: riseTo(20)}},
		"a sole replica is lost":     {situation{replicas: one, last: one, missing: one}, metadata.Integrity{}},
	} {
		c.integrity = &metadata.Integrity{CompactedBelow: 20, Rises: riseTo(20)}
		_, r := c.forced(t)
		require.Equal(t, &c.want, r.Integrity, name)
	}

	shrinking := situation{replicas: brokerIDs{1, 2}, last: one, integrity: &metadata.Integrity{Rises: riseTo(20)}}.change(t)
	shrinking.replicas = one
	require.Equal(t, &metadata.Integrity{}, shrinking.record().Integrity, "the replica that leaves may have reported the rise")
}

func TestIntegrityIsWrittenExactlyIfItChanges(t *testing.T) {
	unclean := situation{last: brokerIDs{2}, down: brokerIDs{2, 3}, ends: endingAt(10)}
	_, r := unclean.forced(t)
	require.NotNil(t, r.Integrity)

	c := situation{leader: 1, isr: brokerIDs{1, 2, 3}, integrity: &metadata.Integrity{CompactedBelow: 10}}.change(t)
	c.newPartitionEpoch = true
	require.Nil(t, c.record().Integrity)
	c.integrity = metadata.Integrity{}
	require.Equal(t, &metadata.Integrity{}, c.record().Integrity)
}

func TestReplicaCountsAsRebuiltUntilItIsReplacedOrTheOldLogMayMatter(t *testing.T) {
	rebuilt := &metadata.Integrity{Rebuilt: []metadata.Replica{replicaOf(1, 5), replicaOf(2, 5), replicaOf(3, 5)}}
	c := situation{leader: 1, isr: brokerIDs{1}, integrity: rebuilt}.change(t)
	c.renew(2)
	c.replicas = brokerIDs{1, 2}
	require.Equal(t, rebuilt.Rebuilt[:1], c.record().Integrity.Rebuilt)

	_, r := situation{last: brokerIDs{2}, down: brokerIDs{2, 3}, ends: endingAt(10), integrity: rebuilt}.forced(t)
	require.Empty(t, r.Integrity.Rebuilt)
}

func TestWhatIsListedOfAnAbandonedReplica(t *testing.T) {
	type list = []metadata.Replica
	present, earlier := replicaOf(2, 5), replicaOf(2, 4)
	for name, c := range map[string]struct {
		compacted, renewed bool
		before, want       list
	}{
		"it was never abandoned":    {compacted: true, renewed: true},
		"it is still away":          {compacted: true, before: list{present}, want: list{present}},
		"it is replaced":            {renewed: true, before: list{present}},
		"it is replaced in a table": {compacted: true, renewed: true, before: list{present}, want: list{replicaOf(2, nextIncarnation-1)}},
		"its successor is copying":  {compacted: true, before: list{earlier}, want: list{earlier}},
	} {
		change := situation{compacted: c.compacted, integrity: &metadata.Integrity{Abandoned: c.before}}.change(t)
		if c.renewed {
			change.renew(2)
		}
		require.Equal(t, c.want, change.abandonedEntries(2, false), name)
	}
}
