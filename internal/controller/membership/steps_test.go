package membership

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

func TestMembershipNextStep(t *testing.T) {
	self := metadata.Controller{Member: model.NewMemberID(3, 7), Directory: model.UUID{7}, Listeners: []metadata.Listener{{Name: "C", Host: "h3", Port: 9}}}
	follower, voter, moved, lost := self, self, self, self
	voter.Voter, moved.Voter, lost.Voter = true, true, true
	moved.Listeners = []metadata.Listener{{Name: "C", Host: "elsewhere", Port: 9}}
	lost.Member = model.NewMemberID(3, 6)
	for name, tc := range map[string]struct {
		s       membershipState
		members []metadata.Controller
		static  bool
		want    step
	}{
		"new, and nobody has said anything":    {s: membershipState{empty: true}, want: discover},
		"new, and the leader is heard of":      {s: membershipState{led: true}, want: announce},
		"restarted, and no leader yet":         {s: membershipState{}, members: []metadata.Controller{voter}, want: rest},
		"no leader for long":                   {s: membershipState{silentFor: rediscoverAfter}, members: []metadata.Controller{voter}, want: discover},
		"it votes":                             {s: membershipState{led: true, autoJoin: true}, members: []metadata.Controller{voter}, want: rest},
		"its address is another one":           {s: membershipState{led: true}, members: []metadata.Controller{moved}, want: announce},
		"it follows":                           {s: membershipState{led: true}, members: []metadata.Controller{follower}, want: rest},
		"it follows and wants to vote":         {s: membershipState{led: true, autoJoin: true}, members: []metadata.Controller{follower}, want: vote},
		"a log that it has lost has its vote":  {s: membershipState{led: true, autoJoin: true}, members: []metadata.Controller{lost, follower}, want: replace},
		"static, under a new leader":           {s: membershipState{led: true, epoch: 4, announced: 3}, static: true, want: announce},
		"static, and the leader has been told": {s: membershipState{led: true, epoch: 4, announced: 4}, static: true, want: rest},
		"static, without a leader":             {s: membershipState{silentFor: time.Hour}, static: true, want: rest},
	} {
		t.Run(name, func(t *testing.T) {
			tc.s.self = self
			var records []metadata.Record
			if tc.static {
				tc.s.self.Member = model.NewMemberID(3, 0)
			} else {
				records = append(records, &metadata.FeatureRecord{Name: metadata.FeatureKRaftVersion, Level: 1})
			}
			for _, m := range tc.members {
				records = append(records, &metadata.ControllerRecord{Controller: m})
			}
			var err error
			tc.s.img, _, err = metadata.Empty().Apply(records)
			require.NoError(t, err)
			next, rival := tc.s.next()
			require.Equal(t, tc.want, next)
			require.Equal(t, next == replace, rival != nil && rival.Member == lost.Member)
		})
	}
}
