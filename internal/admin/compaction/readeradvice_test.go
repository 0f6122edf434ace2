package compaction

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/protocol/private"
)

func TestAdviceIsGivenOnceForEachGroupAndTopic(t *testing.T) {
	u := finishReaders(&admin.Client{}, []*private.DescribeReadersResponse{
		{Readers: []private.Reader{
			{Group: "a", Topic: "t", Held: true, DueMs: 1000},
			{Group: "b", Topic: "t", Partition: 1, Held: true, DueMs: 2000, DeadlineMs: 2000},
			{Group: "b", Topic: "t", Held: true, DueMs: 5000, DeadlineMs: 5000},
		}},
		{Readers: []private.Reader{
			{Group: "at risk on 0.10.0", Topic: "t", DueMs: 1000, DeadlineMs: 1000},
			{Group: "e", Topic: "t", Held: true, MissedMs: 1000, MissedFrom: 7},
		}},
	}, nil)
	require.True(t, u.Complete)
	var commands []string
	for _, a := range u.Advice {
		commands = append(commands, a.Command)
	}
	require.Equal(t, []string{
		"kbroker group delete-offsets e --topic t && kbroker group reset e --topic t --to-earliest --execute",
		"kbroker group delete-offsets a --topic t",
		"kbroker group delete-offsets b --topic t",
	}, commands)
	require.Equal(t, "Tombstones in t-0, t-1 are kept until group b has read them. "+
		"From 1970-01-01T00:00:02.000Z on, compaction.coordination.group.timeout.ms ends that hold.", u.Advice[2].Problem)

	partitions := []Partition{{Topic: "t", Partition: 1}, {Topic: "other", Partition: 1}}
	u.Distribute(partitions)
	require.Len(t, partitions[0].Unread.Readers, 1)
	require.Equal(t, &UnreadTombstones{true, []Reader{}, []ReaderAdvice{}, nil}, partitions[1].Unread)
	finishReaders(&admin.Client{}, nil, errors.New("no answer")).Distribute(partitions)
	require.False(t, partitions[1].Unread.Complete)
}

func TestAdvisedCommandsKeepNamesAsText(t *testing.T) {
	for name, want := range map[string]string{
		"app.v2_a-b":  "kbroker group reset app.v2_a-b --execute",
		"it's $(two)": `kbroker group reset 'it'\''s $(two)' --execute`,
		"--all":       "kbroker group reset --execute -- --all",
		"":            "kbroker group reset '' --execute",
		"two\nlines":  "",
	} {
		require.Equal(t, want, commandLine("group reset", name, "--execute"))
	}
}
