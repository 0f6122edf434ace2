package api

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/metadata"
)

func TestLastKnownELRNamesOnlyTheLastLeader(t *testing.T) {
	pager := topicPager{view: newTopicView(newWorld(t).image, "PLAINTEXT")}
	for name, tc := range map[string]struct {
		leader          int32
		isr, last, want []int32
	}{
		"empty ISR":                {-1, nil, []int32{3, 1, 2}, []int32{3}},
		"nobody is known":          {-1, nil, nil, []int32{}},
		"with a leader":            {3, []int32{3}, []int32{1, 2}, []int32{}},
		"the ISR keeps the leader": {-1, []int32{3}, []int32{1, 2}, []int32{}},
	} {
		p := &metadata.Partition{Replicas: []int32{1, 2, 3}, Leader: tc.leader, ISR: tc.isr, LastKnownELR: tc.last}
		require.Equal(t, tc.want, pager.partition(0, p).LastKnownELR, name)
	}
}
