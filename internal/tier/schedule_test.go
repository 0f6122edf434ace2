package tier

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/removal"
)

func TestEmptyReplicaDoesNotWaitForTheUploadOfDeletedRecords(t *testing.T) {
	run(t, "", func(r *rig) {
		r.elect(Leadership{})
		r.write(1)
		r.store.SetLatency(time.Second)
		r.write(2)
		require.False(t, r.ReadyForCopy(time.Now()))

		operator := r.log.By(removal.Operator("a test"))
		require.NoError(t, operator.SetLogStartOffset(4))
		require.False(t, r.ReadyForCopy(time.Now()), "one segment is still to be uploaded")
		require.NoError(t, operator.SetLogStartOffset(6))
		require.True(t, r.ReadyForCopy(time.Now()))
	})
}
