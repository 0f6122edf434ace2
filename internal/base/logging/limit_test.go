package logging

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestLimitCountsDerivedLoggersTogetherInEachPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, lines := observer.New(zap.InfoLevel)
		limited := Limit(zap.New(core), time.Second, 2)
		for i := range 30 {
			limited.With(zap.Int("peer", i)).Warn("bad frame")
			time.Sleep(100 * time.Millisecond)
		}
		require.Equal(t, 6, lines.Len())
	})
}

func TestLimitBoundsEverNewMessages(t *testing.T) {
	core, lines := observer.New(zap.InfoLevel)
	limited := Limit(zap.New(core), time.Hour, 2)
	for i := range 3 * maxLineKinds {
		limited.Warn(fmt.Sprint("fault ", i))
	}
	require.Equal(t, maxLineKinds+2, lines.Len())
}
