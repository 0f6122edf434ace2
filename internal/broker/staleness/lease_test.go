package staleness

import (
	"testing"
	"testing/synctest"
	"time"
	"unicode"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
)

// newTestLease returns the watched lease of broker 0. racks has a letter for each broker, in upper case if that is fenced.
func newTestLease(t *testing.T, racks string) *Lease {
	var records []metadata.Record
	for id, rack := range racks {
		records = append(records, &metadata.RegisterBrokerRecord{ID: int32(id), Epoch: int64(id + 1), Rack: string(rack), Fenced: unicode.IsUpper(rack)})
	}
	img, _, err := metadata.Empty().Apply(records)
	require.NoError(t, err)
	c := &config.Config{}
	c.FailureDetection.Timeout, c.Controller.SessionTimeout = 2*time.Second, 3*time.Second
	c.Controller.HeartbeatInterval = 500 * time.Millisecond
	l := NewLease(c, func() *metadata.Image { return img })
	l.Watched(true)
	return l
}

// Each event comes 450 ms after the last. It is n for an answer of broker 1, f for its fetch, s for the sight of stopped neighbors,
// c for a confirmed heartbeat, a for one that is only accepted, o for the late answer to a heartbeat from the beginning,
// u for the loss of all neighbors, and a dot for silence. The result is L while the lease is held.
func TestLease(t *testing.T) {
	for name, tc := range map[string]struct{ events, want string }{
		"no neighbors":                    {"u...c....", "LLLLLLLLL"},
		"no controller":                   {"nnnnnnnnn", "LLLLLLLLL"},
		"only a follower":                 {"fffffffff", "LLLLLLLLL"},
		"no neighbor answers":             {"nc.c..c..", "LLLLL-LL-"},
		"a gap that a controller ends":    {"n...nac..nn", "LLL---LL---"},
		"neighbors keep the new lease":    {"n...ncn.n", "LLL--LLLL"},
		"neighbors end no gap":            {"n...nnnnnnnnnn", "LLL-----------"},
		"a gap without a controller":      {"fff...ffff", "LLLLL---LL"},
		"fetches that have waited":        {"fff...f..f..f", "LLLLL--------"},
		"a controller before the gap":     {"fcf...fffffffff", "LLLLL--------LL"},
		"a controller after the gap":      {"fff...fafffffff", "LLLLL--------LL"},
		"the last running node pauses":    {"sss...ssss", "LLLLL---LL"},
		"a heartbeat from before the gap": {"n...nnonn", "LLL------"},
		"the last neighbor leaves":        {"nu....nnn", "LLLLLLLLL"},
		"the broker reads its eviction":   {"n...u...cn", "LLL-----LL"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, began, got := newTestLease(t, "---"), time.Now(), ""
			for _, event := range tc.events {
				time.Sleep(450 * time.Millisecond)
				switch event {
				case 'n':
					l.NeighborAnswered(1)
				case 'f':
					l.FollowerFetched(1)
				case 's':
					l.AllStopped()
				case 'c', 'a':
					l.HeartbeatAccepted(time.Now(), event == 'c')
				case 'o':
					l.HeartbeatAccepted(began, true)
				case 'u':
					l.Watched(false)
				}
				got += map[bool]string{true: "L", false: "-"}[l.Held()]
			}
			require.Equal(t, tc.want, got, name)
		})
	}
}

func TestWhatABrokerInTheSameRackShows(t *testing.T) {
	for racks, want := range map[string]struct{ fetch, answer bool }{
		"---": {true, true}, "abc": {true, true}, "aaB": {true, true}, "aabb": {false, true}, "aabC": {false, true}, "aabc": {false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			fetched, answered := newTestLease(t, racks), newTestLease(t, racks)
			for range 4 {
				time.Sleep(450 * time.Millisecond)
				fetched.FollowerFetched(1)
				answered.NeighborAnswered(1)
			}
			require.Equal(t, want.fetch, fetched.Held(), racks)
			require.Equal(t, want.fetch, fetched.heard.Load(), racks)
			require.Equal(t, want.answer, answered.Held(), racks)
			require.False(t, answered.heard.Load(), "answers do not keep a broker from being cut off")
		})
	}
}
