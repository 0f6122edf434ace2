package staleness

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// A sample is h if somebody was heard, b if the broker is behind, m if writes wait in silence, and a dot for silence. The result is w
// for waiting, c for cut off and o for outdated, in upper case if clients are disconnected.
func TestJudge(t *testing.T) {
	for name, tc := range map[string]struct {
		samples, want string
		last          bool
	}{
		"cut off":               {samples: "h.......h.", want: "---Ccccc--"},
		"cut off twice":         {samples: "h...h....h", want: "---C---Cc-"},
		"short silences":        {samples: "h..h..h..h", want: "----------"},
		"the last running node": {samples: "h.........", want: "----------", last: true},
		"writes wait":           {samples: "h.mmmh.mh", want: "--wCc--w-"},
		"outdated":              {samples: "hbbbbbbbhh", want: "---OoooO--"},
		"behind for moments":    {samples: "hbhbhbhbhb", want: "----------"},
	} {
		j := judge{interval: minSampleInterval, patience: 3 * minSampleInterval, repeat: 4 * minSampleInterval}
		var got []byte
		for _, s := range tc.samples {
			letters := "-wco"
			if j.sample(s == 'h' || s == 'b', s == 'b', s == 'm', func() bool { return !tc.last }) {
				letters = "!!CO"
			}
			got = append(got, letters[j.state])
		}
		require.Equal(t, tc.want, string(got), name)
	}
}

func TestGuardRefusesOnlyWhatAnotherBrokerMayServe(t *testing.T) {
	shared, alone := &metadata.Partition{ISR: []int32{0, 1}}, &metadata.Partition{ISR: []int32{0}}
	for s, want := range map[state]struct{ write, read error }{current: {}, waiting: {}, cutOff: {errCutOff, nil}, outdated: {errOutdated, errOutdated}} {
		g := NewGuard(newTestLease(t, "--"))
		g.lease.base = time.Now().Add(-time.Hour)
		g.state.Store(int32(s))
		require.Equal(t, want.write, g.CheckWrite(shared))
		require.Equal(t, want.read, g.CheckRead(shared))
		require.Equal(t, want.write, g.CheckCoordinator(model.TransactionStateTopic, shared))
		require.Equal(t, want.read, g.CheckCoordinator(model.GroupMetadataTopic, shared))
		require.NoError(t, g.CheckWrite(alone))
		require.NoError(t, g.CheckRead(alone))
	}
}

func TestCutOffBrokerTakesWritesWhoseFollowersAllFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestLease(t, "aab")
		g := NewGuard(l)
		g.state.Store(int32(cutOff))
		time.Sleep(time.Minute)
		l.FollowerFetched(1)
		near := &metadata.Partition{ISR: []int32{0, 1}}
		require.Equal(t, errCutOff, g.CheckWrite(&metadata.Partition{ISR: []int32{0, 1, 2}}))
		require.NoError(t, g.CheckWrite(near))
		time.Sleep(g.patience())
		require.Equal(t, errCutOff, g.CheckWrite(near))
	})
}
