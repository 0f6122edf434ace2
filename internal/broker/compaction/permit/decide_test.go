package permit

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// twoRuns has tombstones from offset 10 on that were compacted at time 100, and are due at 1100 and 2100. The topic has a
// max.compaction.lag.ms.
func twoRuns(nowMs int64) (*Leader, *Facts) {
	runs := []coord.Run{{End: 20, DueMs: 1100}, {End: 30, DueMs: 2100}}
	l := &Leader{tombstones: Tombstones{Horizons: runs, Runs: runs, First: 10, CleanUpTo: 40, CompactedBelow: 40, LastData: 39}}
	return l, &Facts{config: &config.Topic{DeleteRetention: time.Second, HoldTimeout: -1}, interval: 50 * time.Millisecond, now: time.UnixMilli(nowMs)}
}

func (l *Leader) unasked(f *Facts) (metadata.Removal, bool) { return l.record(f, l.dueLocked(f).free) }

func TestFirstRecordOfAnOlderTopicPermitsNoRemovalAndReportsNoGroup(t *testing.T) {
	l, f := twoRuns(5000)
	f.untracked = true
	next, worthWriting := l.unasked(f)
	require.True(t, worthWriting)
	require.Equal(t, metadata.Removal{Below: 10, Upcoming: l.tombstones.Runs}, next)
	_, worthWriting = new(Leader).unasked(f)
	require.False(t, worthWriting, "a log that was never compacted here shows nothing")
}

func TestValuesCountAsExposedUntilTheLastReplicaHasCompacted(t *testing.T) {
	l, f := twoRuns(1500)
	log := &l.tombstones
	next, _ := l.unasked(f)
	require.Equal(t, metadata.Removal{Below: 20, ReleasedMs: 1500, ExposedMs: 600, Upcoming: log.Runs[1:]}, next)
	late := coord.ReaderFacts{Seen: coord.Rises{{TombstonesBelow: 40, AtMs: 1400}}, RetentionMs: 1000}
	log.Runs = late.Postpone(log.Runs, log.First, log.CompactedBelow)
	next, _ = l.unasked(f)
	require.Equal(t, metadata.Removal{Upcoming: log.Horizons}, next)
	f.now = time.UnixMilli(2400)
	next, _ = l.unasked(f)
	require.Equal(t, []int64{30, 1900}, []int64{next.Below, next.ExposedMs})
}

func TestNewLeaderWritesOnlyIfItsLogDiffers(t *testing.T) {
	l, f := twoRuns(500)
	l.epoch, f.permitted = 1, 8
	f.recorded = &metadata.Removal{Below: 8, Upcoming: []coord.Run{{End: 30, DueMs: 1120}}}
	work, at := l.planLocked(f)
	require.Equal(t, []any{false, time.UnixMilli(1100)}, []any{work, at})
	f.permitted = 3 // An unclean election has given the other offsets to new records.
	next, worthWriting := l.unasked(f)
	require.Equal(t, []any{true, int64(3)}, []any{worthWriting, next.Below})
}

func TestTimeoutNeedsNoCoordinator(t *testing.T) {
	l, f := twoRuns(2200)
	f.config.HeldGroups, f.config.HoldTimeout = []string{"*"}, time.Second
	require.Equal(t, due{free: 20, ifGroupsAgree: 30, onlyNamed: true}, l.dueLocked(f))
	_, at := l.planLocked(f)
	require.EqualValues(t, 3100, at.UnixMilli())
}

// This is the example of the package comment: one pass has compacted the tombstones at 63 and 90, and a group stands at 70.
func TestPermitEndsAfterTheLastTombstoneThatAGroupHasRead(t *testing.T) {
	l, f := twoRuns(5000)
	l.tombstones = Tombstones{Horizons: []coord.Run{{End: 91, DueMs: 1100}}, Runs: []coord.Run{{End: 91, DueMs: 1100}}, First: 63, CleanUpTo: 100, CompactedBelow: 100, LastData: 99}
	f.config.HeldGroups = []string{"search"}
	ask := func(groupAt int64) int64 {
		f.now = f.now.Add(f.interval)
		_, q, _ := l.begin(f, 1, func() bool { return true })
		require.EqualValues(t, 91, q.Question())
		q.Answer(groupAt)
		return l.conclude(f, q)
	}
	require.Zero(t, ask(70), "the leader does not know yet where the tombstones of that run are")
	search, wanted := l.WantedSearch()
	require.Equal(t, []any{true, int64(63), int64(70)}, []any{wanted, search.From, search.To})
	search.Found([]coord.Run{{End: 64, DueMs: 1100}})
	require.EqualValues(t, 64, ask(70))
	require.True(t, l.Waits())

	l.hold.Outdate() // The coordinator says that the group has moved.
	require.EqualValues(t, 91, ask(coord.NoHold))
	require.False(t, l.Waits())
}

// The tombstone at 19 is beyond the hold of all groups, and the one at 29 is not.
func TestNamedGroupsAreAskedAboutOldTombstonesAndAllGroupsAboutYoungOnes(t *testing.T) {
	l, f := twoRuns(8500)
	f.config.MaxCompactionLag, f.config.HeldGroups = math.MaxInt64, []string{"search"}
	l.tombstones.Requests.RemoveBelow = 40
	ask := func(groupAt int64) (groups []string, question, below int64) {
		f.now = f.now.Add(f.interval)
		work, _ := l.planLocked(f)
		require.True(t, work)
		_, q, groups := l.begin(f, 1, func() bool { return true })
		q.Answer(groupAt)
		f.permitted = l.conclude(f, q)
		return groups, q.Question(), f.permitted
	}
	groups, question, below := ask(coord.NoHold)
	require.Equal(t, []any{[]string{"search"}, int64(20), int64(20)}, []any{groups, question, below})
	groups, question, below = ask(20)
	require.Equal(t, []any{[]string{"*"}, int64(30), int64(20)}, []any{groups, question, below})
	require.EqualValues(t, -1, l.Describe(f, 0).HeldSince, "such a hold ends by itself, and is no reason for a warning")
	require.Equal(t, &private.TombstoneStay{Why: private.StaysForGroup, UntilMs: 9100, KeptFrom: 40, KeepMs: 30_000}, l.Stay(&l.tombstones, f))

	f.now = time.UnixMilli(9100) // The group that is in the way no longer counts, although its coordinator has said nothing.
	groups, _, below = ask(coord.NoHold)
	require.Equal(t, []any{[]string{"search"}, int64(30)}, []any{groups, below})
}
