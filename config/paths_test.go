package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOddPathsAreWarnedOf(t *testing.T) {
	for setting, want := range map[string]string{
		"log.dirs=data   # fast disk": "a comment needs a line of its own",
		`log.dirs=a,"data"`:           "quotes are part of the name",
		"log.dirs=~/data":             "home directory",
		"metadata.log.dir=~/meta":     "home directory",
		"log.dirs=/var/lib/k~1":       "",
	} {
		_, report, err := Load(Options{Overrides: []string{setting}})
		require.NoError(t, err)
		if want == "" {
			require.Empty(t, report.Warnings)
			continue
		}
		require.Len(t, report.Warnings, 1, setting)
		require.Contains(t, report.Warnings[0], want)
	}
}
