package sharefetch

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
)

// emptyCluster has a configuration and no topics.
type emptyCluster struct {
	Cluster
	cfg *config.Config
}

func (c emptyCluster) Config() *config.Config { return c.cfg }

func (emptyCluster) Image() *metadata.Image { return metadata.Empty() }

// A client that reconnects may arrive just before the broker notices the end of a connection.
func TestRefusedShareConsumerWaitsOnlyUntilASessionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := config.Default()
		cfg.ShareGroups.MaxSessions = 1
		m := New(emptyCluster{cfg: cfg}, nil, zap.NewNop(), nil)
		open := func(ctx context.Context, member string) (time.Duration, error) {
			began, answer := time.Now(), make(chan Response, 1)
			m.Serve(ctx, &Request{Group: "g", Member: member, Epoch: OpenEpoch, IsFetch: true, MaxWait: 5 * time.Second}, func(r Response) { answer <- r })
			err := (<-answer).Err
			return time.Since(began), err
		}
		connection, disconnect := context.WithTimeout(t.Context(), 6*time.Second)
		defer disconnect()
		_, err := open(connection, "first")
		require.NoError(t, err)
		for _, want := range []time.Duration{5 * time.Second, time.Second} {
			waited, err := open(t.Context(), "second")
			require.ErrorIs(t, err, kerr.ShareSessionLimitReached)
			require.Equal(t, want, waited)
		}
		_, err = open(t.Context(), "second")
		require.NoError(t, err)
	})
}
