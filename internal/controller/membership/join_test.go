package membership

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnOrdinaryStartDoesNotLookLikeALoss(t *testing.T) {
	require.Contains(t, WhyWaiting(nil), "waiting for a majority")
	require.NotRegexp(t, "recover|lost", WhyWaiting(nil))
	require.Regexp(t, "check that they are running.*'kbroker recover' only if", WhyTimedOut(nil))
}
