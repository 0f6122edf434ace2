package staleness

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// A sample is h if somebody was heard, b if the broker is behind, and a dot for silence. The result is c for cut off and o for
// outdated, in upper case if clients are disconnected.
func TestJudge(t *testing.T) {
	for name, tc := range map[string]struct {
		samples, want string
		last          bool
	}{
		"cut off":               {samples: "h.......h.", want: "---Ccccc--"},
		"cut off twice":         {samples: "h...h....h", want: "---C---Cc-"},
		"short silences":        {samples: "h..h..h..h", want: "----------"},
		"the last running node": {samples: "h.........", want: "----------", last: true},
		"outdated":              {samples: "hbbbbbbbhh", want: "---OoooO--"},
		"behind for moments":    {samples: "hbhbhbhbhb", want: "----------"},
	} {
		j := judge{interval: minSampleInterval, patience: 3 * minSampleInterval, repeat: 4 * minSampleInterval}
		var got []byte
		for _, s := range tc.samples {
			letters := "-co"
			if j.sample(s != '.', s == 'b', func() bool { return !tc.last }) {
				letters = "!CO"
			}
			got = append(got, letters[j.state])
		}
		require.Equal(t, tc.want, string(got), name)
	}
}

func TestGuardRefusesOnlyWhatAnotherBrokerMayServe(t *testing.T) {
	shared, alone := &metadata.Partition{Leader: 1, ISR: []int32{1, 2}}, &metadata.Partition{Leader: 1, ISR: []int32{1}}
	for s, want := range map[state]struct{ write, read error }{current: {}, cutOff: {errCutOff, nil}, outdated: {errOutdated, errOutdated}} {
		g := NewGuard(1)
		g.state.Store(int32(s))
		require.Equal(t, want.write, g.CheckWrite(shared))
		require.Equal(t, want.read, g.CheckRead(shared))
		require.Equal(t, want.write, g.CheckCoordinator(model.TransactionStateTopic, shared))
		require.Equal(t, want.read, g.CheckCoordinator(model.GroupMetadataTopic, shared))
		require.NoError(t, g.CheckWrite(alone))
		require.NoError(t, g.CheckRead(alone))
	}
}

func TestOnlyFollowersInOtherRacksShowContact(t *testing.T) {
	for racks, want := range map[[3]string]bool{{"", "", ""}: true, {"a", "a", "a"}: true, {"a", "b", "c"}: true, {"a", "a", "b"}: false} {
		var records []metadata.Record
		for id, rack := range racks {
			records = append(records, &metadata.RegisterBrokerRecord{ID: int32(id), Epoch: int64(id + 1), Rack: rack})
		}
		img, _, err := metadata.Empty().Apply(records)
		require.NoError(t, err)
		g := NewGuard(0)
		g.state.Store(int32(cutOff))
		sample := func() bool { return g.followers.sample(img, racks[0], minSampleInterval, 2*minSampleInterval) }
		require.False(t, sample(), racks)
		g.FollowerFetched(1)
		require.Equal(t, want, sample(), racks)

		near := &metadata.Partition{ISR: []int32{0, 1}}
		require.Equal(t, errCutOff, g.CheckWrite(&metadata.Partition{ISR: []int32{0, 1, 2}}))
		sample()
		require.NoError(t, g.CheckWrite(near))
		sample()
		require.Equal(t, errCutOff, g.CheckWrite(near))
	}
}

func TestAFencedBrokerMakesNoSecondRack(t *testing.T) {
	img, _, err := metadata.Empty().Apply([]metadata.Record{
		&metadata.RegisterBrokerRecord{ID: 0, Epoch: 1, Rack: "a"},
		&metadata.RegisterBrokerRecord{ID: 1, Epoch: 2, Rack: "a"},
		&metadata.RegisterBrokerRecord{ID: 2, Epoch: 3, Rack: "b", Fenced: true},
	})
	require.NoError(t, err)
	var fs followers
	require.False(t, fs.sample(img, "a", minSampleInterval, minSampleInterval))
	fs.noteFetch(1)
	require.True(t, fs.sample(img, "a", minSampleInterval, minSampleInterval))
}
