package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCensusCountsAMethodOfTwoReleasesOnce(t *testing.T) {
	methods, err := parseCensus("unlisted\told.A\tone\nselected\tnew.A\tone\nunlisted\tnew.B\tone\nunlisted\told.B\tone\n" +
		"unloadable\told.A\t\nunloadable\told.C\t\n")
	require.NoError(t, err)
	require.Equal(t, map[testMethod]string{{"A", "one"}: "selected", {"B", "one"}: "unlisted", {"C", ""}: "unloadable"}, methods)
	_, err = parseCensus("a warning\n")
	require.Error(t, err)
}

func TestEveryMethodThatIsLeftOutNeedsAReason(t *testing.T) {
	methods := map[testMethod]string{{"A", "a"}: "selected", {"A", "b"}: "excluded", {"A", "c"}: "unlisted", {"A", "d"}: "unlisted"}
	var out strings.Builder
	require.NoError(t, printCensus(methods, map[string]string{"A": "Meters.", "A.d": "Timing."}, &out))
	require.Regexp(t, `^ +1 methods are run.\n +2 .* Meters.\n +2 A\n +1 .* Timing.\n +1 A\n$`, out.String())
	require.ErrorContains(t, printCensus(methods, map[string]string{"A.d": "Timing."}, &out), "leftout.txt: A")
}
