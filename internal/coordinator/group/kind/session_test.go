package kind

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/coordinator"
)

func TestSessionsAreExtendedOnceAfterAPause(t *testing.T) {
	env := &Env{Timers: &coordinator.Timers{}}
	var expired []string
	start := func(name string, second int64) *Session {
		s := &Session{}
		s.Init(env, func(time.Time) coordinator.Result {
			expired = append(expired, name)
			return coordinator.ReadOnly()
		})
		s.Set(time.Unix(second, 0))
		return s
	}
	runAt := func(second int64) []string {
		expired = nil
		now := time.Unix(second, 0)
		for timer := env.Timers.Pop(now); timer != nil; timer = env.Timers.Pop(now) {
			timer.Fire(now)
		}
		return expired
	}
	start("punctual", 1)
	start("dead", 4)
	during, after := start("due during the pause", 5), start("due just after it", 11)
	require.Equal(t, []string{"punctual"}, runAt(1))
	require.Empty(t, runAt(10))
	require.Empty(t, runAt(11))
	during.Set(time.Unix(60, 0))
	after.Set(time.Unix(60, 0))
	require.Equal(t, []string{"dead"}, runAt(20), "a second late timer earns no second extension")
}
