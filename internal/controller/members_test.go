package controller

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// memberState is a controller in a test: its node, its log, and how the leader sees it.
type memberState struct {
	node          int32
	log           uint32
	votes         bool
	silent, lacks time.Duration
}

func (m memberState) id() model.MemberID { return model.NewMemberID(m.node, m.log) }

// directory is that of a member's log.
func directory(node int32, log uint32) model.UUID { return model.UUID{byte(node), byte(log), 0xdd} }

// quorumOf makes the world's quorum a dynamic one with these members.
func (w *world) quorumOf(ms ...memberState) {
	w.t.Helper()
	w.v.members = members{Description: quorum.Description{Leadership: quorum.Leadership{LeaderID: 1, Epoch: 7, Active: true}}, silence: 2 * time.Second}
	records := []metadata.Record{&metadata.FeatureRecord{Name: metadata.FeatureKRaftVersion, Level: 1}}
	for _, m := range ms {
		records = append(records, &metadata.ControllerRecord{Controller: metadata.Controller{Member: m.id(), Directory: directory(m.node, m.log), Voter: m.votes}})
		r := quorum.Replica{ID: m.node, Member: m.id(), LastFetch: w.v.now.Add(-m.silent), LastCaughtUp: w.v.now.Add(-max(m.silent, m.lacks))}
		if m.votes {
			w.v.members.Voters = append(w.v.members.Voters, r)
		} else {
			w.v.members.Observers = append(w.v.members.Observers, r)
		}
	}
	w.apply(records...)
}

var (
	three   = []memberState{{node: 1, log: 5, votes: true}, {node: 2, log: 5, votes: true}, {node: 3, log: 5, votes: true}}
	oneDown = []memberState{{node: 1, log: 5, votes: true}, {node: 2, log: 5, votes: true}, {node: 3, log: 5, votes: true, silent: time.Minute}}
)

func TestAddRaftVoter(t *testing.T) {
	for name, tc := range map[string]struct {
		quorum   []memberState
		node     int32
		log      uint32
		changing bool
		code     *kerr.Error
		text     string
	}{
		"a follower that has everything": {quorum: append(three, memberState{node: 4, log: 5}), node: 4, log: 5},
		"although another one is down":   {quorum: append(oneDown, memberState{node: 4, log: 5}), node: 4, log: 5},
		"one that votes":                 {quorum: three, node: 2, log: 5, code: kerr.DuplicateVoter, text: "is already part of the set of voters [ReplicaKey(id=1,"},
		"the new disk of one that votes": {quorum: append(oneDown, memberState{node: 3, log: 6}), node: 3, log: 6, code: kerr.DuplicateVoter},
		"one that nobody has heard of":   {quorum: three, node: 4, log: 5, code: kerr.RequestTimedOut, text: "does not follow the metadata log"},
		"one that is gone":               {quorum: append(three, memberState{node: 4, log: 5, silent: time.Minute}), node: 4, log: 5, code: kerr.RequestTimedOut},
		"one that lags behind":           {quorum: append(three, memberState{node: 4, log: 5, lacks: time.Minute}), node: 4, log: 5, code: kerr.RequestTimedOut, text: "does not have the whole metadata log yet"},
		"in the middle of a change":      {quorum: append(three, memberState{node: 4, log: 5}), node: 4, log: 5, changing: true, code: kerr.RequestTimedOut},
		"without a majority": {quorum: []memberState{{node: 1, log: 5, votes: true}, {node: 2, log: 5, votes: true, silent: time.Minute}, {node: 3, log: 5, votes: true, silent: time.Minute}, {node: 4, log: 5}},
			node: 4, log: 5, code: kerr.InvalidRequest, text: "of the 4 voters that there would be, 2, 3 cannot be reached"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1)
			w.quorumOf(tc.quorum...)
			w.v.members.changing = tc.changing
			req := kmsg.NewPtrAddRaftVoterRequest()
			req.VoterID, req.VoterDirectoryID = tc.node, directory(tc.node, tc.log)
			d, err := w.v.decide(req)
			require.NoError(t, err)
			w.requireChange(d, tc.code, tc.text, quorum.Change{Member: model.NewMemberID(tc.node, tc.log), To: quorum.Voter})
		})
	}
}

// requireChange compares a decision with the refusal or the change that was to be expected.
func (w *world) requireChange(d decision, code *kerr.Error, text string, change quorum.Change) {
	w.t.Helper()
	got, message := int16(0), new(string)
	switch r := d.response.(type) {
	case *kmsg.AddRaftVoterResponse:
		got, message = r.ErrorCode, r.ErrorMessage
	case *kmsg.RemoveRaftVoterResponse:
		got, message = r.ErrorCode, r.ErrorMessage
	case *kmsg.UnregisterControllerResponse:
		got, message = r.ErrorCode, r.ErrorMessage
	case *kmsg.UpdateRaftVoterResponse:
		got = r.ErrorCode
	}
	if code != nil {
		require.Equal(w.t, code.Code, got)
		require.Contains(w.t, *message, text)
		require.Empty(w.t, d.records)
		require.Nil(w.t, d.change)
		return
	}
	require.Zero(w.t, got, "%v", message)
	require.Equal(w.t, &change, d.change)
	w.apply(d.records...)
	c := w.v.img.Controller(change.Member)
	require.Equal(w.t, change.To == quorum.Gone, c == nil)
	require.Equal(w.t, change.To == quorum.Voter, c != nil && c.Voter)
}

func TestRemoveRaftVoter(t *testing.T) {
	for name, tc := range map[string]struct {
		quorum []memberState
		node   int32
		log    uint32
		to     quorum.Role
		code   *kerr.Error
		text   string
	}{
		"one that goes on following":    {quorum: three, node: 2, log: 5, to: quorum.Follower},
		"one that is down":              {quorum: oneDown, node: 3, log: 5, to: quorum.Gone},
		"one that lost its disk":        {quorum: append(three, memberState{node: 3, log: 6}), node: 3, log: 5, to: quorum.Gone},
		"the one that holds a majority": {quorum: oneDown, node: 2, log: 5, code: kerr.InvalidRequest, text: "3 cannot be reached"},
		"one with another disk":         {quorum: three, node: 2, log: 6, code: kerr.VoterNotFound},
		"one that does not vote":        {quorum: append(three, memberState{node: 4, log: 5}), node: 4, log: 5, code: kerr.VoterNotFound},
		"the last one":                  {quorum: three[:1], node: 1, log: 5, code: kerr.VoterNotFound, text: "Cannot remove voter"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1)
			w.quorumOf(tc.quorum...)
			req := kmsg.NewPtrRemoveRaftVoterRequest()
			req.VoterID, req.VoterDirectoryID = tc.node, directory(tc.node, tc.log)
			d, err := w.v.decide(req)
			require.NoError(t, err)
			w.requireChange(d, tc.code, tc.text, quorum.Change{Member: model.NewMemberID(tc.node, tc.log), To: tc.to})
		})
	}
	w := newWorld(t, 1)
	w.quorumOf(three...)
	req := kmsg.NewPtrRemoveRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID = 1, directory(1, 5)
	d, err := w.v.decide(req)
	require.NoError(t, err)
	require.True(t, d.resign, "the active controller hands over first")
	require.Empty(t, d.records)
}

func TestUnregisterController(t *testing.T) {
	w := newWorld(t, 1)
	w.quorumOf(append(three, memberState{node: 4, log: 5})...)
	unregister := func(id int32) decision {
		return w.v.unregisterController(&kmsg.UnregisterControllerRequest{ControllerID: id})
	}
	w.requireChange(unregister(1), kerr.InvalidRequest, "cannot unregister itself", quorum.Change{})
	w.requireChange(unregister(2), kerr.InvalidRequest, "is a voter", quorum.Change{})
	w.requireChange(unregister(4), nil, "", quorum.Change{Member: model.NewMemberID(4, 5), To: quorum.Gone})
	require.Equal(t, decision{response: kmsg.NewPtrUnregisterControllerResponse()}, unregister(4))
}

func announcement(node int32, log uint32, host string) *kmsg.UpdateRaftVoterRequest {
	req := kmsg.NewPtrUpdateRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID = node, directory(node, log)
	l := kmsg.NewUpdateRaftVoterRequestListener()
	l.Name, l.Host, l.Port = "CONTROLLER", host, 9093
	req.Listeners = append(req.Listeners, l)
	private.SetMember(req, model.NewMemberID(node, log))
	return req
}

func TestUpdateRaftVoter(t *testing.T) {
	w := newWorld(t, 1)
	w.quorumOf(three...)
	d, err := w.v.decide(announcement(4, 5, "h4"))
	require.NoError(t, err)
	w.requireChange(d, nil, "", quorum.Change{Member: model.NewMemberID(4, 5), To: quorum.Follower})

	// A voter's endpoints may change. Repeating the request writes nothing.
	for _, records := range []int{1, 0} {
		d, err = w.v.decide(announcement(2, 5, "h2"))
		require.NoError(t, err)
		require.Nil(t, d.change)
		require.Len(t, d.records, records)
		w.apply(d.records...)
	}
	c := w.v.img.Controller(model.NewMemberID(2, 5))
	require.True(t, c.Voter)
	require.Equal(t, "h2", c.Listeners[0].Host)

	stranger := announcement(9, 5, "h9")
	stranger.ClusterID = new("another")
	unknown := announcement(9, 5, "h9")
	unknown.UnknownTags = kmsg.Tags{}
	swapped := announcement(2, 5, "h2")
	swapped.VoterDirectoryID = directory(2, 6)
	for code, req := range map[*kerr.Error]*kmsg.UpdateRaftVoterRequest{kerr.InconsistentClusterID: stranger, kerr.VoterNotFound: unknown, kerr.InvalidVoterKey: swapped} {
		d, err = w.v.decide(req)
		require.NoError(t, err)
		require.Equal(t, code.Code, d.response.(*kmsg.UpdateRaftVoterResponse).ErrorCode)
		require.Empty(t, d.records)
	}
}

// A static quorum becomes dynamic once all members have announced their endpoints. Until then it admits no new member.
func TestStaticQuorumBecomesDynamic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, memfs.New(), config.Default())
		n.join(1, 1)
		upgrade := kmsg.NewPtrUpdateFeaturesRequest()
		upgrade.Version = 2
		upgrade.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: metadata.FeatureKRaftVersion, MaxVersionLevel: 1, UpgradeType: upgradeOnly}}
		require.Contains(t, *handle[*kmsg.UpdateFeaturesResponse](n, upgrade).ErrorMessage, "Controller 1 has not made itself known")
		require.Equal(t, kerr.VoterNotFound.Code, handle[*kmsg.UpdateRaftVoterResponse](n, announcement(2, 5, "h2")).ErrorCode)
		require.Zero(t, handle[*kmsg.UpdateRaftVoterResponse](n, announcement(1, 0, "h1")).ErrorCode)
		require.Empty(t, n.q.Image().Controllers(), "an older version could not read it")
		require.Zero(t, handle[*kmsg.UpdateFeaturesResponse](n, upgrade).ErrorCode)
		require.Len(t, n.q.Image().Controllers(), 1)
		require.True(t, n.q.Image().Controllers()[0].Voter)
		require.Zero(t, handle[*kmsg.UpdateRaftVoterResponse](n, announcement(2, 5, "h2")).ErrorCode)
		require.Len(t, n.q.Image().Controllers(), 2)

		// The second one does not exist, and is forgotten.
		time.Sleep(2*followerSession + time.Second)
		require.Len(t, n.q.Image().Controllers(), 1)
		require.Equal(t, []int32{1}, n.q.Voters())
		n.stop()
	})
}

func TestTheOnlyControllerMayChangeItsDirectoryID(t *testing.T) {
	edited := model.UUID{7}
	for log, want := range map[uint32]model.UUID{5: edited, 0: directory(1, 0)} { // log 0 is that of a former static voter
		w := newWorld(t, 1)
		w.quorumOf(memberState{node: 1, log: log, votes: true})
		req := announcement(1, log, "h1")
		req.VoterDirectoryID = edited
		d, err := w.v.decide(req)
		require.NoError(t, err)
		w.apply(d.records...)
		require.Equal(t, want, w.v.img.Controller(model.NewMemberID(1, log)).Directory)
	}
}

// The active controller resigns when it is to be removed, and the repeated request can arrive before its loop has heard of that.
func TestAControllerThatHasJustResignedJudgesNoVoter(t *testing.T) {
	v := &view{now: time.Now(), members: members{silence: time.Second}}
	require.True(t, new(Controller).tooEarly(v, &kmsg.RemoveRaftVoterRequest{}))
	v.members.Active = true
	require.False(t, new(Controller).tooEarly(v, &kmsg.RemoveRaftVoterRequest{}))
}
