package controller

import (
	"cmp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

type (
	brokerIDs = []int32
	logsByID  = map[int32]private.LogEnd
)

// situation is a state of the partition t-0 that is written down, and not reached by requests. That lets a test isolate one of several
// rules that usually hold together. Unless it says otherwise, brokers 1 to 3 run and have incarnation 5 of a replica, and none leads.
type situation struct {
	leader                           int32
	replicas, isr, elr, last, former brokerIDs
	integrity                        *metadata.Integrity
	// The brokers in down are fenced, those in silent answer no queries for log ends, and those in missing have lost their logs.
	down, silent, missing brokerIDs
	ends                  logsByID
	compacted, noELR      bool
}

// nextIncarnation is what a replica of a situation gets when it is renewed.
const nextIncarnation = 9

func (s situation) world(t *testing.T) *world {
	w := newWorld(t, 4)
	w.quiet = true
	if s.replicas == nil {
		s.replicas = brokerIDs{1, 2, 3}
	}
	key := model.PartitionID{Topic: w.create("t", s.replicas).ID}
	w.set("t", minISRKey, "2")
	if s.compacted {
		w.set("t", cleanupPolicyKey, "compact")
	}
	p := w.part("t", 0)
	*p = metadata.Partition{Leader: cmp.Or(s.leader, model.NoLeader), Replicas: s.replicas, ISR: s.isr, ELR: s.elr,
		LastKnownELR: s.last, Integrity: s.integrity, Directories: p.Directories}
	if s.former != nil {
		p.FormerISR = &metadata.FormerISR{Replicas: s.former}
	}
	for i, id := range s.replicas {
		p.Incarnations = append(p.Incarnations, 5)
		b := w.broker(id)
		b.Fenced = slices.Contains(s.down, id)
		if slices.Contains(s.silent, id) {
			w.v.logEndStateOf(id).queriedAt = w.v.now.Add(-w.v.sessions.timeout)
		}
		if slices.Contains(s.missing, id) {
			p.Directories[i] = model.MissingDirectory
		}
		if end, ok := s.ends[id]; ok {
			end.Incarnation = 5
			w.v.logEndStateOf(id).logEnds = map[model.PartitionID]*private.LogEnd{key: &end}
		}
	}
	return w
}

func (s situation) change(t *testing.T) *partitionChange {
	v := s.world(t).v
	c := v.newPartitionChange(v.img.Topic("t"), 0)
	c.incarnation = nextIncarnation
	c.elr = !s.noELR
	return c
}

// forced returns the change and the record of an unclean election on request.
func (s situation) forced(t *testing.T) (*partitionChange, *metadata.PartitionChangeRecord) {
	c := s.change(t)
	c.election = electUnclean
	c.requested = true
	return c, c.record()
}

// endingAt returns the reports of brokers 1, 2 and so on, whose logs have only epoch 0.
func endingAt(offsets ...int64) logsByID {
	ends := logsByID{}
	for i, offset := range offsets {
		ends[int32(i+1)] = private.LogEnd{Offset: offset, Epochs: []private.EpochStart{{}}}
	}
	return ends
}

func TestWhomAComparisonOfLogsElectsOrWaitsFor(t *testing.T) {
	const waits = model.NoLeader
	one, both := brokerIDs{1}, brokerIDs{2, 1}
	for name, c := range map[string]struct {
		situation
		want int32
	}{
		"the last one has not reported":     {situation{last: one}, waits},
		"the longest log is down again":     {situation{last: both, down: one, ends: endingAt(20, 10, 10)}, waits},
		"an equal log is down again":        {situation{last: both, down: one, ends: endingAt(10, 10, 10)}, 2},
		"a member of the ELR is down again": {situation{last: both, elr: one, down: one, ends: endingAt(10, 10, 10)}, waits},
		"an outsider has more":              {situation{last: both, ends: endingAt(10, 10, 20)}, 3},
		"that outsider is down":             {situation{last: both, down: brokerIDs{3}, ends: endingAt(10, 10, 20)}, 1},
		"an outsider has not reported":      {situation{last: both, ends: endingAt(10, 10)}, waits},
		"that outsider does not answer":     {situation{last: both, silent: brokerIDs{3}, ends: endingAt(10, 10)}, 1},
		"a missing disk may have committed records": {situation{last: both, missing: one, ends: endingAt(10, 10, 10),
			integrity: &metadata.Integrity{CompactedBelow: 11}}, waits},
	} {
		change := c.change(t)
		change.targetELR()
		require.Equal(t, c.want, change.electByLogs().leader, name)
	}

	c := situation{last: brokerIDs{1, 2}, silent: one, ends: endingAt(20, 10, 10)}.change(t)
	c.renew(1)
	require.NotEqualValues(t, 1, c.electByLogs().leader, "its report was about the log that it has lost")
}

func TestUncleanElectionAwaitsNoReportOfASoleReplica(t *testing.T) {
	_, r := situation{replicas: brokerIDs{1}}.forced(t)
	require.NotNil(t, r, "the controller never asks for the end of that log")
	require.EqualValues(t, 1, r.Leader)
}

// Earlier releases left the ELR out of LastKnownELR.
func TestLastKnownELRIsWrittenEvenIfNothingElseChanges(t *testing.T) {
	r := situation{leader: 1, isr: brokerIDs{1}, elr: brokerIDs{2}}.change(t).record()
	require.NotNil(t, r)
	require.Equal(t, brokerIDs{2}, r.LastKnownELR)
}

func TestWhoHoldsAllCommittedRecords(t *testing.T) {
	for _, noELR := range []bool{false, true} {
		c := situation{isr: brokerIDs{1, 2}, noELR: noELR}.change(t)
		c.renew(2)
		require.True(t, c.holdsAllCommitted(1))
		require.False(t, c.holdsAllCommitted(2))
		require.False(t, c.holdsAllCommitted(3))
		c.isr = nil
		require.Equal(t, noELR, c.holdsAllCommitted(1), "without an ELR, the last ISR stands in for it")
	}
}

func TestCommittedRecordsOutweighTheEpochThatReusedTheirOffsets(t *testing.T) {
	committed := private.LogEnd{Offset: 20, HighWatermark: 20, Epochs: []private.EpochStart{{}}}
	reusing := func(from, highWatermark int64) private.LogEnd {
		return private.LogEnd{Offset: 30, HighWatermark: highWatermark, Epochs: []private.EpochStart{{Epoch: 1, Offset: from}, {}}}
	}
	both, conflict := brokerIDs{2, 1}, logsByID{1: committed, 2: reusing(10, 15)}
	for name, c := range map[string]struct {
		situation
		want int32
	}{
		"a conflict":                   {situation{last: both, ends: conflict}, 1},
		"the other has committed more": {situation{last: both, ends: logsByID{1: committed, 2: reusing(10, 25)}}, 2},
		"the other continues it":       {situation{last: both, ends: logsByID{1: committed, 2: reusing(20, 15)}}, 2},
		"it has no record left":        {situation{last: both, ends: logsByID{1: {Offset: 20, HighWatermark: 20}, 2: reusing(10, 15)}}, 2},
		"it was given up":              {situation{last: brokerIDs{2}, ends: conflict}, 2},
	} {
		change := c.change(t)
		require.Equal(t, c.want, change.mostComplete(brokerIDs{1, 2}), name)
		require.Equal(t, c.want, change.mostComplete(brokerIDs{2, 1}), name)
	}
	require.EqualValues(t, 3, situation{ends: conflict}.change(t).mostComplete(brokerIDs{3, 1}), "there is nothing to compare with")

	longer := endingAt(30)[1]
	require.False(t, supersedes(&committed, &longer), "a high watermark in the same epoch proves nothing")
	require.False(t, supersedes(&committed, &private.LogEnd{Offset: 30}), "retention has emptied a longer log")
	require.Zero(t, compareLogEnds(nil, nil))
	require.Positive(t, compareLogEnds(&committed, nil))
}

func TestWhatAForcedElectionReportsAndRenews(t *testing.T) {
	one, away := brokerIDs{1}, brokerIDs{2, 3}
	unfinished := logsByID{1: {Offset: 10, Unfinished: true}}
	for name, c := range map[string]struct {
		situation
		loss    dataloss.Kind
		renewed brokerIDs
	}{
		"the logs decide":    {situation{last: one, ends: endingAt(10)}, "", nil},
		"a short log":        {situation{last: away, ends: endingAt(10)}, dataloss.UncleanElection, nil},
		"an unknown log":     {situation{last: away, silent: one}, dataloss.UncleanElection, nil},
		"an empty log":       {situation{last: away, ends: endingAt(0)}, dataloss.EmptyLeader, nil},
		"an unfinished copy": {situation{last: away, ends: unfinished}, dataloss.UncleanElection, away},
		"a lost table":       {situation{last: away, missing: one, compacted: true}, dataloss.EmptyLeader, brokerIDs{1, 2, 3}},
	} {
		c.down = away
		change, r := c.forced(t)
		require.EqualValues(t, 1, r.Leader, name)
		require.Equal(t, c.loss, change.loss, name)
		require.Equal(t, c.renewed, change.renewed, name)
	}
}

func TestOnlyAMissingLogOnARunningBrokerMayLeadEmpty(t *testing.T) {
	c := situation{missing: brokerIDs{1, 3}, down: brokerIDs{1}}.change(t)
	c.placed = &placedReplica{2, model.LostDirectory}
	require.EqualValues(t, 3, c.electUncleanly().leader)
	require.Equal(t, model.LostDirectory, c.directory(2))
}

func TestELRLeadsOnlyIfTheISRIsEmptyAndTheFeatureIsOn(t *testing.T) {
	c := situation{leader: 2, isr: brokerIDs{2}, elr: brokerIDs{1}, last: brokerIDs{1}}.change(t)
	c.election = electPreferred
	require.Nil(t, c.record())
	require.Empty(t, c.v.sessions.elections.byLogs, "there is no election to report")

	r := situation{elr: brokerIDs{1}, noELR: true}.change(t).record()
	require.Equal(t, metadata.NoLeaderChange, r.Leader)
	require.Equal(t, brokerIDs{}, r.ELR)

	c = situation{elr: brokerIDs{1, 2}}.change(t)
	c.minISR = 1
	require.Equal(t, brokerIDs{}, c.record().ELR, "the new leader may commit alone")
}

func TestSoleReplicaStaysInSyncAfterACrashButNotAfterALoss(t *testing.T) {
	c := situation{leader: 1, replicas: brokerIDs{1}, isr: brokerIDs{1}, noELR: true}.change(t)
	c.isr = nil
	c.lost = brokerIDs{1}
	require.True(t, c.keepsLastISR())
	c.renew(1)
	require.False(t, c.keepsLastISR())
}

func TestChangesOfTheAssignment(t *testing.T) {
	healthy := situation{leader: 1, isr: brokerIDs{1, 2, 3}}
	c := healthy.change(t)
	c.replicas = brokerIDs{1, 2, 3, 4}
	require.Equal(t, c.v.img.Broker(4).LogDirs[0], c.record().Directories[3])

	c = healthy.change(t)
	clear(c.old.Directories)
	c.replicas = brokerIDs{3, 2, 1}
	r := c.record()
	require.Len(t, r.Directories, 3, "the lists go with the assignment, even if they look the same")
	require.Len(t, r.Incarnations, 3)

	c.replicas = brokerIDs{2, 3}
	require.EqualValues(t, 2, c.record().Leader, "a replica that is removed does not lead")
}

func TestAnyOneFieldMakesAChange(t *testing.T) {
	for _, r := range []metadata.PartitionChangeRecord{{Replicas: brokerIDs{1}}, {Adding: brokerIDs{}}, {Removing: brokerIDs{}},
		{Incarnations: []int64{1}}, {FormerISR: &metadata.FormerISR{}}} {
		r.Leader = metadata.NoLeaderChange
		require.False(t, isNoChange(&r), "%+v", r)
	}
}

func TestMissingReplicaWaitsForTheLeadersReport(t *testing.T) {
	require.Nil(t, situation{leader: 1, isr: brokerIDs{1, 2}, last: brokerIDs{3}, missing: brokerIDs{3}}.change(t).record())
}

func TestPreferredElectionTakesAnImpairedBrokerOnlyIfNobodyLeads(t *testing.T) {
	elect := func(s situation, impairments ...model.Impairment) error {
		w := s.world(t)
		w.broker(1).Impairments = impairments
		_, err := w.v.electLeader("t", 0, preferredElection)
		return err
	}
	require.Equal(t, errPreferredAbsent, elect(situation{leader: 2, isr: brokerIDs{1, 2}}, model.Impairment{}))
	require.NoError(t, elect(situation{elr: brokerIDs{1}}, model.Impairment{}))
	require.Equal(t, errPreferredAbsent, elect(situation{leader: 2, isr: brokerIDs{2, 3}, missing: brokerIDs{1}}),
		"a change without a new leader is no success")
}

func TestLostOrAddedLogOfATableCountsAsANewCopy(t *testing.T) { // R17
	s := situation{compacted: true, last: brokerIDs{1, 2, 3}, missing: brokerIDs{1}, down: brokerIDs{2, 3}}
	c := s.change(t)
	require.Equal(t, model.NoLeader, c.electUncleanly().leader)
	require.True(t, c.onlyNewCopiesRun())
	require.True(t, c.mayLackOldKeys(4))
	for _, s.down = range []brokerIDs{{3}, {1, 2, 3}} {
		require.False(t, s.change(t).onlyNewCopiesRun())
	}
}
