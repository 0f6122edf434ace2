package streams

import (
	"cmp"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/coordtest"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
)

// Apache Kafka 4.4.0 wrote the log while it answered the script streams-groups of test/compat/diff.
func TestRecordsAreKafkasByteForByte(t *testing.T) {
	log, err := os.ReadFile("../testdata/kafka-4.4.0-streams-groups.log")
	require.NoError(t, err)
	groups, compared := New(&kind.Env{}, &modern.Stats{}).(*Groups), map[int16]bool{}
	for _, r := range coordtest.Records(t, log) {
		key := kbin.Reader{Src: r.Key}
		recordType, id, name := key.Int16(), key.String(), key.String()
		if !groups.Owns(recordType) {
			continue
		}
		_, err := groups.Replay(coordinator.Position{}, r)
		if require.NoError(t, err); r.Value == nil {
			continue
		}
		g := groups.Table[id]
		again, err := g.Change(time.Time{}, func() error {
			map[int16]func(){
				17: func() { g.Write(17, "", (&groupValue{g.Epoch, g.inputs}).layout) },
				19: func() { g.Write(19, name, func(c *flex.Codec) { metadataLayout(c, &g.Members[name].Metadata) }) },
				20: func() { g.SealTarget((&kbin.Reader{Src: r.Value[min(9, len(r.Value)):]}).Int64()) },
				21: func() { g.SetTarget(name, g.Members[name].Target) },
				22: func() { g.SetCurrent(name, g.Members[name].Current) },
				23: func() { g.Write(23, "", g.topology.layout) },
			}[recordType]()
			return nil
		})
		require.NoError(t, err)
		require.Equal(t, []coordinator.Record{r}, again.Records)
		compared[recordType] = true
	}
	require.Len(t, compared, 6)
	require.Equal(t, []string{"changelog", "copartition", "delayed", "missing"}, lists.SortedKeys(groups.Table))
}

func TestPartitionCountsOfInternalTopics(t *testing.T) {
	type names = []string
	type topics = []kmsg.TopicInfo
	top := &topology{Subtopologies: []subtopology{
		{SubtopologyID: "0", RepartitionSourceTopics: topics{{Topic: "merged"}}, RepartitionSinkTopics: names{"chained", "merged", "fixed"}},
		{SubtopologyID: "1", SourceTopics: names{"aa"}, RepartitionSinkTopics: names{"merged", "small", "joined"}},
		{SubtopologyID: "2", SourceTopics: names{"bbbbb", "c"}, RepartitionSinkTopics: names{"merged"}, StateChangelogTopics: topics{{Topic: "c"}, {Topic: "log"}}},
		{SubtopologyID: "3", RepartitionSourceTopics: topics{{Topic: "chained"}, {Topic: "small"}, {Topic: "fixed", NumPartitions: 7}, {Topic: "joined"}},
			CopartitionGroups: []copartitionGroup{{RepartitionSourceTopics: []int16{0, 1}}, {RepartitionSourceTopics: []int16{2, 3}}}},
	}}
	require.NoError(t, top.validate())
	p := indexTopology(top)
	require.Empty(t, p.sizeInputs(func(name string) int32 { return int32(len(name)) }))
	require.Nil(t, cmp.Or(p.copartition(), p.sizeTasks()))
	require.Equal(t, map[string]int32{"aa": 2, "bbbbb": 5, "c": 1, "merged": 5, "chained": 5, "small": 5, "fixed": 7, "joined": 7, "log": 5}, p.partitions)
	require.Equal(t, map[string]int32{"0": 5, "1": 2, "2": 5, "3": 7}, p.tasks)

	p.partitions["aa"] = maxTasks
	require.Contains(t, p.sizeTasks().StatusDetail, "at most 100000")
	top.Subtopologies[3].CopartitionGroups[0].SourceTopics = []int16{0}
	require.ErrorIs(t, top.validate(), kerr.StreamsInvalidTopology)
	top.Subtopologies[1].SubtopologyID = "0"
	require.ErrorIs(t, top.validate(), kerr.InvalidRequest)
}
