package equalcopies

import (
	"errors"
	"fmt"
	"math"
	"math/bits"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/erased"
)

func TestFirstDifferenceOfAllSmallLogs(t *testing.T) {
	rangesOf := func(set uint) (ranges []erased.Range) {
		for offset := range int64(7) {
			if set&(1<<offset) != 0 {
				ranges = erased.Append(ranges, erased.Range{First: offset, Last: offset, Epoch: int32(offset / 4)})
			}
		}
		return ranges
	}
	for a := range uint(128) {
		for b := range uint(128) {
			want := int64(math.MaxInt64)
			if a != b {
				want = int64(bits.TrailingZeros(a ^ b))
			}
			require.Equal(t, want, firstDifference(rangesOf(a), rangesOf(b)), "%07b and %07b", a, b)
		}
	}
}

func TestWhatIsCompared(t *testing.T) {
	down := errors.New("it is down")
	plain, compacted, gaps := Copy{End: 100}, Copy{End: 100, CompactedBelow: 50}, Copy{End: 100, GapsBelow: 70}
	for name, c := range map[string]struct {
		leader         []Copy
		follower       Copy
		failure        error
		logStart, from int64
		everyReplica   bool
		want           string
	}{
		"never compacted":          {leader: []Copy{plain}, follower: plain},
		"a follower is compacted":  {leader: []Copy{plain}, follower: compacted, from: 49, want: "0-50 "},
		"newer offsets":            {leader: []Copy{plain}, follower: compacted, from: 50},
		"retention has passed":     {leader: []Copy{compacted}, failure: down, logStart: 50},
		"gaps of another program":  {leader: []Copy{gaps}, follower: compacted, want: "0-70 "},
		"gaps, and a broker down":  {leader: []Copy{gaps}, failure: down},
		"compacted, and one down":  {leader: []Copy{compacted}, failure: down, from: 99, want: "unavailable"},
		"a receipt, and one down":  {leader: []Copy{plain}, failure: down, everyReplica: true, want: "unavailable"},
		"a takeover":               {leader: []Copy{plain}, failure: errKafka, everyReplica: true},
		"compacted, in a takeover": {leader: []Copy{compacted}, failure: errKafka, want: "unavailable"},
		"the policy is changing":   {leader: []Copy{plain}, follower: Copy{End: 100, Compacts: true}, want: "unfinished"},
		"a tier": {leader: []Copy{{Start: 40, End: 100}, {Tier: true, End: 80, CompactedBelow: 50}}, follower: Copy{Start: 20, End: 100},
			want: "40-50 40-50 20-50 "},
	} {
		s := survey{logStart: c.logStart, logEnd: 100}
		s.add(1, true, c.leader, nil)
		s.add(2, true, []Copy{c.follower}, c.failure)
		pairs, obstacle := s.plan(c.from, c.everyReplica)
		got := ""
		for _, p := range pairs {
			got += fmt.Sprintf("%d-%d ", p.from, p.below)
		}
		if obstacle != nil {
			got += string(obstacle.Outcome)
		}
		require.Equal(t, c.want, got, name)
	}
}
