package streams

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
)

func TestSubtopologyIDsAreBounded(t *testing.T) {
	for length, want := range map[int]error{maxSubtopologyID: nil, maxSubtopologyID + 1: kerr.InvalidRequest} {
		id, none := strings.Repeat("x", length), []kmsg.TaskIDs{}
		top := &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []subtopology{{SubtopologyID: id, SourceTopics: []string{"t"}}}}
		for i, req := range []*kmsg.StreamsGroupHeartbeatRequest{
			{Topology: top, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none},
			{MemberEpoch: 1, ActiveTasks: none, StandbyTasks: none, WarmupTasks: []kmsg.TaskIDs{{SubtopologyID: id}}},
			{MemberEpoch: 1, TaskEndOffsets: []kmsg.TaskOffset{{SubtopologyID: id}}},
		} {
			req.Group, req.MemberID = "g", "m"
			_, err := NewHeartbeat(identity.Caller{}, req)
			require.ErrorIs(t, err, want, "request %d", i)
		}
	}
}

func TestTopologiesAreBounded(t *testing.T) {
	for entries, want := range map[int]error{maxTopologyEntries: nil, maxTopologyEntries + 1: kerr.StreamsInvalidTopology} {
		changelog := kmsg.TopicInfo{Topic: "changelog", Configs: make([]kmsg.TopicInfoConfig, 1000)}
		s := subtopology{SourceTopics: slices.Repeat([]string{"t"}, entries-1002), StateChangelogTopics: []kmsg.TopicInfo{changelog}}
		none := []kmsg.TaskIDs{}
		_, err := NewHeartbeat(identity.Caller{}, &kmsg.StreamsGroupHeartbeatRequest{
			Group: "g", MemberID: "m", ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
			Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []subtopology{s}},
		})
		require.ErrorIs(t, err, want)
	}
}

func TestRepeatedSourceTopicCountsOnce(t *testing.T) {
	p := indexTopology(&topology{Subtopologies: []subtopology{{SubtopologyID: "0", SourceTopics: []string{"b", "a", "b", "a"}}}})
	require.Equal(t, []string{"b", "a"}, p.inputs["0"])
	require.Equal(t, []string{"b", "a", "b", "a"}, p.Subtopologies[0].SourceTopics, "copartition groups refer to these positions")
}
