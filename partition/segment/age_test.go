package segment

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition/checkpoint"
)

func TestAfterARestartAFutureTimestampThatHasPassedPostponesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, created := &Folder{FS: memory(t), Dir: "/s", Cache: NewCache(4)}, time.Now().UnixMilli()
		require.NoError(t, checkpoint.WriteTopicID(in.FS, in.Dir, model.UUID{1}))
		s, err := Create(in, 0)
		require.NoError(t, err)
		require.NoError(t, s.Append(batch(t, 0, created+50*60_000), 200))
		time.Sleep(time.Hour)
		require.NoError(t, s.Append(batch(t, 1, time.Now().UnixMilli()), 200))
		require.NoError(t, s.Seal())

		s, err = Open(in, 0)
		require.NoError(t, err)
		first, _, err := s.LagTimes(nil)
		require.NoError(t, err)
		require.Equal(t, created, first.UnixMilli())
	})
}
