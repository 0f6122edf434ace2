package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGroupSessionMustOutlastItsHeartbeat(t *testing.T) {
	for _, kind := range []string{"consumer", "share", "streams"} {
		heartbeat, session := kind+".heartbeat.interval.ms", kind+".session.timeout.ms"
		c, _, err := Load(Options{Overrides: []string{
			"group." + kind + ".max.heartbeat.interval.ms=55000", "group." + kind + ".min.session.timeout.ms=1000",
		}})
		require.NoError(t, err)
		for _, overrides := range []map[string]string{{heartbeat: "45000"}, {session: "5000"}, {heartbeat: "9000", session: "8000"}} {
			require.EqualError(t, c.ValidateGroup(overrides), session+" must be greater than "+heartbeat)
		}
		require.NoError(t, c.ValidateGroup(map[string]string{heartbeat: "50000", session: "50001"}))
	}
}

func TestSmallestDedupeBufferLoadsButCannotBeSet(t *testing.T) {
	c := Default()
	stored := map[string]string{cleanerThreads: "2", dedupeBuffer: "2097152"}
	require.ErrorContains(t, c.ValidateBrokerChange(nil, stored, true), "more than 1MB per cleaner thread")

	c, skipped := c.WithDynamic(nil, stored)
	require.Empty(t, skipped)
	require.EqualValues(t, 2<<20, c.Cleaner.DedupeBuffer)
	next := map[string]string{cleanerThreads: "2", dedupeBuffer: "2097152", "log.retention.ms": "1000"}
	require.NoError(t, c.ValidateBrokerChange(stored, next, true))
}

func TestListsOfKafka40MayEndWithAComma(t *testing.T) {
	c, _, err := Load(Options{Overrides: []string{
		"controller.listener.names=CONTROLLER,", "listeners=PLAINTEXT://h:1,CONTROLLER://h:2,", "log.dirs=/a,/b, ",
	}})
	require.NoError(t, err)
	require.Equal(t, []string{"CONTROLLER"}, c.Node.ControllerListeners)
	require.Equal(t, []string{"/a", "/b"}, c.Node.LogDirs)
	for _, bad := range []string{"log.dirs=,", "log.dirs=/a,,/b", "log.dir=,"} {
		_, _, err = Load(Options{Overrides: []string{bad}})
		require.Error(t, err, bad)
	}
}
