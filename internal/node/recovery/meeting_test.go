package recovery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

func meetingAt(t *testing.T, node int32, offset int64, epoch int32) *Meeting {
	b := metadata.NewBuilder(oldImage(t))
	b.SetPosition(offset, epoch)
	img, _ := b.Build()
	return NewMeeting(node, uuid(byte(node)), true, &Contents{ClusterID: "old", Remains: quorum.Remains{Image: img, Voters: []int32{1, 2}}}, time.Minute)
}

func (m *Meeting) ask(other *Meeting) Step {
	return m.Next([]Answer{{Address: "other", Response: other.Answer(m.Question())}}, time.Now())
}

// recovery.R2: the long log of a deposed leader loses against a short one of a later epoch.
func TestALaterEpochBeatsALongerLog(t *testing.T) {
	long, late := meetingAt(t, 1, 100, 2), meetingAt(t, 2, 50, 3)
	require.Contains(t, long.ask(late).Obstacle, "newest metadata")
	require.Contains(t, late.ask(long).Obstacle, "controller 1 has not reported")
	require.Equal(t, "other", long.ask(late).ReportTo)
	late.Answer(long.Report())
	require.Empty(t, long.ask(late).Found)
	require.Contains(t, late.ask(long).Obstacle, "may not list", "a broker that has joined later gets a moment to report")
	require.Len(t, late.Next([]Answer{{Response: long.Answer(late.Question())}}, time.Now().Add(time.Second)).Found, 2)
}

func TestWhoHoldsUpARecovery(t *testing.T) {
	own := uint64(oldImage(t).HistoryID())
	for want, r := range map[string]private.RecoveryResponse{
		"run 'kbroker recover' there too": {Stage: private.RecoveryRunning, Node: private.RecoveryNode{NodeID: 2, ClusterID: "old", History: own}},
		"still belongs to the old":        {Stage: private.RecoveryEmpty, Node: private.RecoveryNode{NodeID: 2, ClusterID: "old"}},
		"another cluster (other)":         {Stage: private.RecoveryWaiting, Node: private.RecoveryNode{NodeID: 2, ClusterID: "other"}},
		"another cluster (old)":           {Stage: private.RecoveryWaiting, Node: private.RecoveryNode{NodeID: 2, ClusterID: "old", History: 7, Epoch: 9}},
		"has this node's id":              {Stage: private.RecoveryRunning, Node: private.RecoveryNode{NodeID: 1, ClusterID: "old"}},
	} {
		step := meetingAt(t, 1, 100, 2).Next([]Answer{{Response: &r}}, time.Now())
		require.Contains(t, step.Obstacle, want)
	}
}
