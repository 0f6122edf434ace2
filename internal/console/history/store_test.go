package history

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/admin"
)

var began = time.UnixMilli(1_700_000_000_000)

func at(step int) time.Time { return began.Add(time.Duration(step) * Step) }

func topics(ends map[string][]int64) *admin.Progress {
	p := &admin.Progress{AllGroups: true}
	for id, offsets := range ends {
		p.Topics = append(p.Topics, admin.TopicProgress{ID: id, Ends: offsets})
	}
	return p
}

// tail writes the last values of a line: a dash for a gap, and a plus after a lower bound.
func tail(l Line, n int) string {
	var words []string
	for i := len(l.Values) - n; i < len(l.Values); i++ {
		switch {
		case l.Values[i] < 0:
			words = append(words, "-")
		case slices.Contains(l.Partial, i):
			words = append(words, fmt.Sprint(l.Values[i], "+"))
		default:
			words = append(words, fmt.Sprint(l.Values[i]))
		}
	}
	return fmt.Sprint(words)
}

func TestWhatWasNotMeasuredIsAGap(t *testing.T) { // history.T2
	s := NewStore(began)
	for step, ends := range [][]int64{
		{0, 0}, {20, 20}, {20, 20},
		{40, -1}, {60, -1}, // one leader is down
		{-1, 900}, {-1, -1}, {100, 900}, {120, 900},
		nil, {200, 900}, {220, 900}, // a sample fails
		{0, 900}, {20, 900}, // a log is truncated
	} {
		var p *admin.Progress
		if ends != nil {
			p = topics(map[string][]int64{"t": ends})
		}
		require.True(t, at(step+1).Equal(s.Add(at(step), p)))
	}
	c := s.Chart(at(13), []string{"t"}, nil)
	require.Equal(t, "[- - 2 0 - 1+ - - - 1 - - 1 - 1]", tail(c.Produced, 15))
	require.Equal(t, at(13).UnixMilli(), c.Start+c.StepMillis*(steps-1))

	require.Equal(t, "[1 - - -]", tail(s.Chart(at(16), []string{"t"}, nil).Produced, 4), "the samples are overdue")
	s.Add(at(16), topics(map[string][]int64{"t": {80, 900}}))
	require.Equal(t, "[1 - - -]", tail(s.Chart(at(16), []string{"t"}, nil).Produced, 4), "the process was suspended")
	s.Add(at(16+int(steps)), topics(map[string][]int64{"t": {80, 900}}))
	require.Equal(t, -1.0, slices.Max(s.Chart(at(16+int(steps)), []string{"t"}, nil).Produced.Values), "the ring keeps nothing old")

	s.Add(at(0), topics(map[string][]int64{"t": {80, 900}}))
	s.Add(at(1), topics(map[string][]int64{"t": {100, 900}}))
	require.Equal(t, "[- - 1]", tail(s.Chart(at(1), []string{"t"}, nil).Produced, 3), "the clock was set back")
}

func TestSumsHaveOnlyWhatIsNamed(t *testing.T) { // history.T2, history.T3
	group := func(name, topic string, committed, lag int64) *admin.Group {
		return &admin.Group{Group: name, Partitions: []admin.GroupOffset{
			{Topic: topic, Committed: committed, Lag: lag},
			{Topic: topic, Partition: 1, Committed: -1, Lag: min(lag, 0)},
			{Topic: "vault", Committed: 1000 * committed, Lag: 1000},
		}}
	}
	s := NewStore(began)
	for step, p := range []admin.Progress{
		{AllGroups: true, Groups: []*admin.Group{group("a", "t", 0, 5)}},
		{AllGroups: true, Groups: []*admin.Group{group("a", "t", 20, 5), group("b", "t", 0, 7)}},
		{AllGroups: true, Groups: []*admin.Group{group("a", "t", 40, 5), group("b", "t", 40, 7)}},
		{Groups: []*admin.Group{group("a", "t", 60, 5)}}, // the coordinator of b is down
		{},
		{AllGroups: true, Groups: []*admin.Group{group("a", "t", 60, -1), group("b", "t", 40, 7)}},
	} {
		s.Add(at(step), &p)
	}
	c := s.Chart(at(5), []string{"new"}, []Reader{{"a", "t"}, {"b", "t"}})
	require.Equal(t, "[5 12 12 5+ - 7+]", tail(c.Lag, 6))
	require.Equal(t, "[5 7 7 5+ - 7+]", tail(c.MaxLag, 6))
	require.Equal(t, "[- 1+ 3 1+ - -]", tail(c.Consumed, 6))
	require.Equal(t, 1, c.Untracked)
}

func TestAResetIsNoConsumption(t *testing.T) {
	s := NewStore(began)
	for step, sample := range []struct {
		state     string
		committed int64
	}{{"Stable", 0}, {"Stable", 20}, {"Empty", 40}, {"Empty", 40}, {"Empty", 9000}, {"Stable", 9020}} {
		s.Add(at(step), &admin.Progress{AllGroups: true, Groups: []*admin.Group{{Group: "g", State: sample.state, Partitions: []admin.GroupOffset{
			{Topic: "t", Committed: sample.committed, Lag: 1}, {Topic: "t", Partition: 1, Committed: -1, Lag: 2},
		}}}})
	}
	c := s.Chart(at(5), nil, []Reader{{"g", "t"}})
	require.Equal(t, "[1 1 0 - 1]", tail(c.Consumed, 5))
	require.Equal(t, "[3]", tail(c.Lag, 1), "a partition without a commit counts")
}

func TestSeriesAreBoundedAndIdleOnesGiveWay(t *testing.T) { // history.T1
	ends := map[string][]int64{}
	for i := range maxSeries {
		ends[fmt.Sprint(i)] = []int64{0}
	}
	s := NewStore(began)
	s.Add(at(0), topics(ends))
	ends["late"] = []int64{0}
	tracked := func(step int, id string) bool {
		ends["0"][0]++
		s.Add(at(step), topics(ends))
		require.LessOrEqual(t, len(s.topics.series), maxSeries)
		return s.Chart(at(step), []string{id}, nil).Untracked == 0
	}
	require.False(t, tracked(1, "late"))
	delete(ends, "7")
	require.True(t, tracked(2, "late"), "a deleted topic gives way at once")
	ends["later"] = []int64{0}
	require.False(t, tracked(3, "later"))
	require.True(t, tracked(int(steps), "later"), "an idle topic gives way after an hour")
	require.True(t, tracked(int(steps)+1, "0"), "a busy topic stays")

	s.Add(at(3*int(steps)), topics(nil))
	require.Empty(t, s.topics.series)
}

func TestALargeClusterIsSampledLessOften(t *testing.T) { // history.T4
	s, ends := NewStore(began), make([]int64, 2*sizePerStep)
	require.True(t, at(3).Equal(s.Add(at(0), topics(map[string][]int64{"t": ends}))))
	ends[0] = 120
	s.Add(at(3), topics(map[string][]int64{"t": ends}))
	require.Equal(t, "[- 2 2 2]", tail(s.Chart(at(5), []string{"t"}, nil).Produced, 4))
}
