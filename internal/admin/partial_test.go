package admin

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestListingWaitsBrieflyForANewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for readyAfter, want := range map[time.Duration]error{time.Second: nil, time.Minute: kerr.OffsetNotAvailable} {
			elected := time.Now()
			listed, err := listWithRetries(t.Context(), func(context.Context, ...string) (kadm.ListedOffsets, error) {
				if time.Since(elected) < readyAfter {
					return kadm.ListedOffsets{"t": {0: {Err: kerr.OffsetNotAvailable}}}, nil
				}
				return kadm.ListedOffsets{"t": {0: {Offset: 7}}}, nil
			}, nil)
			require.NoError(t, err)
			require.Equal(t, want, listed.Error())
		}
	})
}
