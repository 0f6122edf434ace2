package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCensusCountsAMethodOfTwoReleasesOnce(t *testing.T) {
	var out strings.Builder
	require.NoError(t, printCensus("unlisted\told.A\tone\nselected\tnew.A\tone\nunlisted\tnew.B\tone\nunlisted\told.B\tone\n"+
		"unloadable\told.A\t\nunloadable\told.C\t\n", &out))
	require.Regexp(t, `^ +1 methods are run\n +0 .*\n +0 .*\n +1 .*their class\n +1 B\n +1 classes.*\n +1 C\n$`, out.String())
	require.Error(t, printCensus("a warning\n", &out))
}
