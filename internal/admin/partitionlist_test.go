package admin

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPartitionListsPutInternalTopicsLast(t *testing.T) {
	names := []string{"__consumer_offsets-0", "my-topic-1", "my-topic-2", "z-0"}
	require.Equal(t, "my-topic-1, my-topic-2, z-0, __consumer_offsets-0", AbridgePartitions(names))
	for i := 1; i < 50; i++ {
		names = append(names, fmt.Sprint("__consumer_offsets-", i))
	}
	require.Equal(t, "my-topic (2 partitions), z-0, __consumer_offsets (50 partitions)", AbridgePartitions(names))
	for i := range 9 {
		names = append(names, fmt.Sprintf("n%d-0", i))
	}
	require.Regexp(t, `^my-topic .*, n8-0 and partitions of 2 more topics$`, AbridgePartitions(names))
}
