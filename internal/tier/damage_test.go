package tier

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/tier/manifest"
)

func TestFormerLeaderVerifiesObjectsAfterARestart(t *testing.T) {
	run(t, "", func(r *rig) {
		r.elect(Leadership{})
		r.write(4)
		require.True(t, r.bucket.Damage(r.stored().Objects[1].Key(testID), 70))
		restarted := r.twin("local.retention.bytes=1")
		defer restarted.stop()
		restarted.Follow()
		settle()
		require.Equal(t, []int64{0, 2, 8}, restarted.offsets())
		restarted.elect(Leadership{Epoch: 1})
		settle()
		restarted.requireWhole(8)
	})
}

func TestFollowerSoonForgetsDamageThatTheLeaderHasRepaired(t *testing.T) {
	run(t, "", func(r *rig) {
		r.elect(Leadership{})
		r.write(2)
		follower, o := r.twin(""), r.stored().Objects[0]
		defer follower.stop()
		require.True(t, r.bucket.Damage(o.Key(testID), 70))
		follower.ReportDamage(o.ID, context.Canceled)
		settle()
		require.Contains(t, follower.problems()["tier-objects-damaged"], "does not lead")
		r.ReportDamage(o.ID, context.Canceled)
		time.Sleep(3 * taskInterval)
		require.Empty(t, follower.problems())
	})
}

func TestLeaderRepairsAManifestThatWasDamagedInPlace(t *testing.T) {
	run(t, "", func(r *rig) {
		r.elect(Leadership{})
		r.write(2)
		require.True(t, r.bucket.Damage(manifest.Key(testID), 30))
		r.Refresh()
		settle()
		r.write(1)
		require.Empty(t, r.problems())
		require.Equal(t, []int64{0, 0, 6}, r.offsets())
	})
}

func TestBadManifestIsReportedAtOnceWithItsOwnRemedy(t *testing.T) {
	for _, recovering := range []bool{false, true} {
		run(t, "", func(r *rig) {
			r.elect(Leadership{})
			r.write(1)
			r.overwrite([]byte("x"))
			r.elect(Leadership{Epoch: 1, Recovering: recovering})
			time.Sleep(reportRecoveryAfter)
			synctest.Wait()
			require.Contains(t, r.problems()["tier-manifest-unusable"], "--rewrite-manifests")
			require.NotContains(t, r.problems(), "tier-comparison-waiting")
			require.NotContains(t, r.problems()["tier-manifest-unusable"], "reachable")
		})
	}
}
