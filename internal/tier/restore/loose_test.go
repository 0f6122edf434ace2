package restore

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// A node that stops does not wait for an erasure's search, so the search must not go on sleeping.
func TestWaitForTheStoreEndsWithItsContext(t *testing.T) {
	for _, patience := range []time.Duration{time.Millisecond, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			c := &RollbackCheck{o: RollbackOptions{Image: metadata.Empty}, recheck: loop.NewHint()}
			c.stored.Store(&inventory{tiers: []*storedTier{{id: model.UUID{1}}}})
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			began := time.Now()
			require.Len(t, c.LooseCopies(ctx), 1, "the tier is still in the way")
			require.Equal(t, min(patience, maxRecheckTime), time.Since(began))
		})
	}
}
