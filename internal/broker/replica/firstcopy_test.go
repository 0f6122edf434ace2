package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/replication"
)

func TestAVerificationDoesNotUseUpTheSyncOfANewReplica(t *testing.T) {
	var c firstCopy
	c.noteRole(&metadata.Partition{}, 1, true)
	c.noteFetched(replication.LogChange{Bytes: 100}, 5)
	c.noteFetched(replication.LogChange{Bytes: 100, LogEnd: true}, 9)
	require.EqualValues(t, 9, c.end.Load())
}
