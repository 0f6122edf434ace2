package metadata

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func numberedACL(i int) ACL {
	return ACL{
		kmsg.ACLResourceTypeTopic, fmt.Sprint("topic-", i), kmsg.ACLResourcePatternTypeLiteral, fmt.Sprint("User:", i%7), "*",
		kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow,
	}
}

func imageWithACLs(t *testing.T, n int) *Image {
	var records []Record
	for i := range n {
		records = append(records, &ACLRecord{numberedACL(i)})
	}
	img, _, err := Empty().Apply(records)
	require.NoError(t, err)
	return img
}

func TestACLRecords(t *testing.T) {
	img := imageWithACLs(t, 100)
	snapshot, err := DecodeBatch(AppendBatch(nil, slices.Collect(img.Records())))
	require.NoError(t, err)
	restored, _, err := Empty().Apply(snapshot)
	require.NoError(t, err)
	require.Equal(t, slices.Collect(img.ACLsFrom("", "")), slices.Collect(restored.ACLsFrom("", "")), "metadata.M7")

	for _, r := range []Record{&ACLRecord{numberedACL(1)}, &RemoveACLRecord{numberedACL(100)}, &ACLRecord{ACL{ResourceType: 8}}, &ACLRecord{ACL{ResourceType: -1}}} {
		_, _, err := img.Apply([]Record{r})
		require.ErrorIs(t, err, ErrMismatch, "metadata.M6")
	}
	var removals []Record
	for i := range 100 {
		removals = append(removals, &RemoveACLRecord{numberedACL(i)})
	}
	emptied, _, err := img.Apply(removals)
	require.NoError(t, err)
	require.Zero(t, emptied.ACLCount())
	require.Zero(t, emptied.aclIndexes, "the index gives its memory back")
	require.Equal(t, 100, img.ACLCount(), "metadata.M1")
	require.True(t, img.ACLIndex(kmsg.ACLResourceTypeTopic).Covers("topic-5"), "metadata.M1")
}

func TestOneACLChangeDoesNotRebuildTheIndex(t *testing.T) {
	img, change := imageWithACLs(t, 5000), []Record{&ACLRecord{numberedACL(5000)}}
	require.Less(t, testing.AllocsPerRun(5, func() { img.Apply(change) }), 100.0)
}
