package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

func TestNothingExpiresByADoubtfulClock(t *testing.T) {
	w := newWorld(t, 1)
	w.apply(&metadata.DelegationTokenRecord{Token: metadata.DelegationToken{ID: "expired"}},
		&metadata.TierDeletionRecord{Deletion: metadata.TierDeletion{ID: model.UUID{1}, Topic: "t", Partitions: 1, Phase: metadata.TierKept}})
	for doubtful, want := range map[bool]int{true: 0, false: 1} {
		w.v.doubtfulClock = doubtful
		require.Len(t, w.v.removeExpiredTokens(), want)
		require.Len(t, w.v.advanceTierDeletions(&private.TierReport{}), want)
	}
}
