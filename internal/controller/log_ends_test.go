package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

func TestUnsettledPartitionsAreSurveyedAfterEachChange(t *testing.T) {
	w := newWorld(t, 2)
	w.create("t", brokerIDs{1})
	e := &w.v.sessions.elections
	e.surveyDue = true
	w.create("healthy", brokerIDs{2})
	require.Empty(t, w.v.unsettled())
	require.True(t, e.surveyDue, "a scan does not cancel a survey")

	w.quiet = true
	w.silence(1)
	for _, due := range []bool{true, false} {
		e.surveyDue = false
		require.Len(t, w.v.unsettled(), 1)
		require.Equal(t, due, e.surveyDue)
	}
}

func TestAnswerEndsWithItsRegistrationAndIncarnation(t *testing.T) {
	c := situation{ends: endingAt(10, 10, 10)}.change(t)
	require.NotNil(t, c.logEnd(1))
	c.old.Incarnations[0]++
	c.v.img.Broker(2).Epoch++
	delete(c.v.sessions.byID, 3)
	for _, id := range c.replicas {
		require.Nil(t, c.logEnd(id), "broker %d", id)
		require.False(t, c.v.ignoresQueries(id), "broker %d", id)
	}
	require.False(t, c.canReport(9), "it is not registered")
}

func TestOnlyACurrentAnswerOfTheLeaderCounts(t *testing.T) {
	v := situation{leader: 1, isr: brokerIDs{1, 2}, last: brokerIDs{3}}.world(t).v
	take := func(from int32, ends ...private.LogEnd) []metadata.Record {
		return v.takeLogEnds(from, v.logEndStateOf(from), ends)
	}
	current := private.LogEnd{Topic: v.img.Topic("t").ID}
	require.Len(t, take(1, current, current), 1)
	require.Empty(t, take(2, current))
	require.Empty(t, take(1, private.LogEnd{Topic: model.UUID{7, 7}}))
	require.Empty(t, take(1, private.LogEnd{Topic: current.Topic, LeaderEpoch: -1}))
	require.Empty(t, take(1, private.LogEnd{Topic: current.Topic, PartitionEpoch: -1}))
}

func TestAnswersAreKeptAsLongAsTheyAreNeeded(t *testing.T) {
	w := situation{last: brokerIDs{1, 2}}.world(t)
	s := w.v.logEndStateOf(1)
	deleted := model.PartitionID{Topic: model.UUID{7, 7}}
	s.logEnds = map[model.PartitionID]*private.LogEnd{deleted: {}}
	w.v.takeLogEnds(1, s, w.logEnds(1, w.v.queryLogEnds(1, s), private.LogEnd{}))
	require.Len(t, s.logEnds, 2)
	require.Empty(t, w.v.queryLogEnds(1, s))
	require.Len(t, s.logEnds, 1)
	w.part("t", 0).Leader = 2
	w.v.queryLogEnds(1, s)
	require.Nil(t, s.logEnds)
}

func TestQueriesAreBoundedAndWaitForOneSession(t *testing.T) {
	v := situation{last: brokerIDs{1, 2}}.world(t).v
	v.sessions.elections.unsettled = slices.Repeat(v.unsettled(), private.MaxLogEnds+1)
	for _, pause := range []time.Duration{v.sessions.timeout - 1, 1} {
		require.Equal(t, private.MaxLogEnds, len(v.queryLogEnds(1, v.logEndStateOf(1))))
		require.False(t, v.ignoresQueries(1))
		v.now = v.now.Add(pause)
	}
	require.True(t, v.ignoresQueries(1))
}

func TestOnlyAnAcceptedHeartbeatGetsQueries(t *testing.T) {
	v := situation{last: brokerIDs{1, 2}}.world(t).v
	delete(v.sessions.byID, 2)
	asked := func(id int32, code int16) bool {
		resp := &kmsg.BrokerHeartbeatResponse{ErrorCode: code}
		_, err := v.exchangeLogEnds(&kmsg.BrokerHeartbeatRequest{BrokerID: id}, decision{response: resp})
		require.NoError(t, err)
		return resp.UnknownTags.Len() > 0
	}
	require.True(t, asked(1, 0))
	require.Same(t, v.img, v.sessions.elections.scanned, "the next heartbeat needs no scan")
	require.False(t, asked(1, kerr.StaleBrokerEpoch.Code))
	require.False(t, asked(2, 0), "it has no session")

	unfit := decision{response: &kmsg.BrokerHeartbeatResponse{}, records: []metadata.Record{&metadata.PartitionChangeRecord{}}}
	_, err := v.exchangeLogEnds(&kmsg.BrokerHeartbeatRequest{BrokerID: 1}, unfit)
	require.ErrorContains(t, err, "does not fit")
}

func TestWhatAPartitionRemembersOfItsISR(t *testing.T) {
	c := situation{leader: 2, isr: brokerIDs{1, 2}, last: brokerIDs{3}}.change(t)
	require.Equal(t, brokerIDs{2, 1, 3}, c.lastInSync())
	c.replicas = brokerIDs{1, 3}
	require.Equal(t, brokerIDs{1, 3}, c.lastInSync())
	c.isr = nil
	require.Empty(t, c.lastInSync(), "nobody can stand in for the removed leader")

	c = situation{last: brokerIDs{1}, former: brokerIDs{2}, ends: endingAt(10, 10, 10)}.change(t)
	c.old.FormerISR.LogEnd = 20
	require.EqualValues(t, 10, c.record().FormerISR.LogEnd, "what the new leader lacks is gone")
}
