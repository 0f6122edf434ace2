package healthreport

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const twoFindings = `a warning of the client
{"findings": [{"code": "broker-down", "message": "broker 2"}, {"code": "disk-full", "message": "broker 3"}]}`

func TestADetailCountsOnlyUnderItsCode(t *testing.T) {
	r := Parse(twoFindings)
	require.NoError(t, r.Check("broker-down", "broker 2"))
	require.Error(t, r.Check("broker-down", "broker 3"))
	require.Error(t, r.Check("data-loss"))
}

func TestAbsenceNeedsAnAnswerAndAKnownCode(t *testing.T) {
	r := Parse(twoFindings)
	require.NoError(t, r.CheckWithout("data-loss"))
	require.Error(t, r.CheckWithout("data-loss", "disk-full"))
	require.Error(t, r.CheckWithout("data-lost"))
	require.NoError(t, Parse(`{"findings": []}`).CheckWithout("data-loss"))
	require.Error(t, Parse("no broker answers").CheckWithout("data-loss"))
}
