package tier

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/rules"
)

type unhinderedDownloader struct{}

func (unhinderedDownloader) Pace(context.Context, int) error { return nil }
func (unhinderedDownloader) Room(int) error                  { return nil }
func (unhinderedDownloader) BeforeCommit(int64) error        { return nil }

func TestCopyDownloadsNoTierThatTheOriginalHasCompactedSince(t *testing.T) {
	run(t, "local.retention.ms=1", func(r *rig) {
		r.elect(Leadership{})
		r.write(2)
		settle()
		drill := r.twin("remote.log.leave=download")
		defer drill.stop()
		settle()
		drill.m.o.Cluster = func() metadata.TierStore {
			return metadata.TierStore{Owner: model.UUID{3}, Access: metadata.TierReadOnly, Origin: testOwner}
		}
		r.write(1)
		old, err := bucket.Load(r.Context(), r.bucket, testID, nil)
		require.NoError(r.T, err)
		next := old.Clone()
		next.Compaction.CleanUpTo, next.Compaction.Sifts = next.End, []rules.Sift{{CleanUpTo: next.End}}
		_, err = bucket.Swap(r.Context(), r.bucket, old, next, bucket.SwapOptions{})
		require.NoError(r.T, err)

		require.ErrorContains(r.T, drill.Download(r.Context(), unhinderedDownloader{}), "may lack keys")
		require.EqualValues(r.T, 4, drill.log.LocalStart())
	})
}
