package mirrors

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
)

func TestAVolumeCountsOnceForTheFreeSpace(t *testing.T) {
	dirs := []admin.LogDir{
		{Broker: 1, TotalBytes: 100, UsableBytes: 40},
		{Broker: 1, TotalBytes: 100, UsableBytes: 40},
		{Broker: 2, TotalBytes: 100, UsableBytes: 39},
	}
	require.EqualValues(t, 79, freeBytes(dirs, nil))
	require.EqualValues(t, 40, freeBytes(dirs, map[int32]bool{1: true, 2: true}))
	require.EqualValues(t, mirrorapi.Unknown, freeBytes(nil, nil))
}
