package controller

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

func TestLevelRisesOnlyWhenEveryControllerSupportsIt(t *testing.T) {
	w := newWorld(t, 1)
	w.apply(&metadata.FeatureRecord{Name: metadata.FeatureKbrokerVersion, Level: metadata.OldestServedLevel})
	voter, follower := memberState{node: 2, log: 5, votes: true}, memberState{node: 3, log: 5}
	w.quorumOf(memberState{node: 1, log: 5, votes: true}, voter, follower)
	update := func(level int16, kind int8) *kmsg.UpdateFeaturesResponse {
		return ask[*kmsg.UpdateFeaturesResponse](w, &kmsg.UpdateFeaturesRequest{Version: 2, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
			{Feature: metadata.FeatureKbrokerVersion, MaxVersionLevel: level, UpgradeType: kind},
		}})
	}
	fresh := levelReport{level: metadata.LatestLevel, at: w.v.now}
	for name, report := range map[string]levelReport{
		"silent": {}, "old": {level: metadata.OldestServedLevel, at: w.v.now}, "downgraded": {level: metadata.LatestLevel, at: w.v.now.Add(-time.Minute)},
	} {
		w.v.members.levels = map[model.MemberID]levelReport{voter.id(): fresh, follower.id(): report}
		resp := update(metadata.LatestLevel, upgradeOnly)
		require.Equal(t, kerr.InvalidUpdateVersion.Code, resp.ErrorCode, name)
		require.Contains(t, *resp.ErrorMessage, "Controller 3 has not reported", name)
	}
	w.v.members.levels[follower.id()] = fresh
	require.Zero(t, update(metadata.LatestLevel, upgradeOnly).ErrorCode)
	require.Equal(t, kerr.InvalidUpdateVersion.Code, update(metadata.OldestServedLevel, downgradeAnyhow).ErrorCode)
	require.Equal(t, metadata.LatestLevel, w.v.img.Feature(metadata.FeatureKbrokerVersion))
}
