package logging

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestLevelsDecideByLogger(t *testing.T) {
	core, lines := observer.New(zap.InfoLevel)
	log, levels := WithLevels(zap.New(core))
	debugging := func(changes map[string]Level) (names []string) {
		levels.Change(changes)
		for _, name := range []string{"", "broker", "broker.cleaner", "broker.other", "hosted.controller", "authorizer"} {
			Limit(log.Named(name).With(zap.Int("a", 1)), time.Hour, 1).Debug("line")
		}
		for _, line := range lines.TakeAll() {
			names = append(names, line.LoggerName)
		}
		return names
	}
	require.Empty(t, debugging(nil))
	require.False(t, log.Core().Enabled(zap.DebugLevel), "debug lines cost nothing while no logger wants them")
	require.Equal(t, []string{"authorizer"}, debugging(map[string]Level{"kafka.authorizer.logger": "TRACE"}))
	require.Equal(t, []string{"broker", "broker.other", "hosted.controller"},
		debugging(map[string]Level{"kafka.authorizer.logger": "", "state.change.logger": "DEBUG", "kafka": "ERROR"}))
	require.Equal(t, []string{"hosted.controller"}, debugging(map[string]Level{"broker": "INFO"}), "its own name wins")
	require.Empty(t, debugging(map[string]Level{"state.change.logger": "", Root: "DEBUG"}), "kafka is nearer than the root")
	require.Equal(t, []string{"", "broker.cleaner", "hosted.controller", "authorizer"},
		debugging(map[string]Level{"kafka": "", Root: ""}))

	levels.Change(map[string]Level{"kafka.server": "ERROR", "no.such.logger": "INFO"})
	log.Named("api").Warn("line")
	require.Zero(t, lines.Len())
	all := levels.All()
	require.Equal(t, Level("ERROR"), all["kafka.server.ReplicaManager"])
	require.Equal(t, Level("DEBUG"), all["kafka"])
	require.NotContains(t, all, "no.such.logger")

	_, same := WithLevels(log.Named("hosted"))
	require.Same(t, levels, same)
}
