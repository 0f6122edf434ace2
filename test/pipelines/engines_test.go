package pipelines

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/internal/kit"
)

// engines has the JVMs of Flink and Spark, which all cases share.
type engines struct{ flink, spark *engine }

// The cases run the procedures of docs/operate/flink-spark.md. Each has clusters of its own.
func TestEngines(t *testing.T) {
	requireEnabled(t)
	e := engines{flink: startEngine(t, compileFlink(t)), spark: startEngine(t, compileSpark(t))}
	t.Run("bounded", e.boundedReads)
	t.Run("dstreams", e.dstreams)
	t.Run("pause", e.pause)
	t.Run("failover", e.failover)
	t.Run("kills", e.thenRestartFlink(e.kills))
	t.Run("id-limit", e.thenRestartFlink(e.idLimit))
	t.Run("promotion", e.thenRestartFlink(e.promotion))
	t.Run("takeover", e.takeover)
}

// thenRestartFlink wraps a case that uses POOLING. Such a sink leaves an admin client behind, which would keep calling ports that
// another cluster may have by then.
func (e engines) thenRestartFlink(run func(*testing.T)) func(*testing.T) {
	return func(t *testing.T) {
		t.Cleanup(e.flink.crash)
		run(t)
	}
}

// engine is a JVM that outlives the case that restarts it.
type engine struct {
	*jvm
	owner   *testing.T
	program javaProgram
}

func startEngine(t *testing.T, p javaProgram) *engine {
	return &engine{jvm: p.start(t), owner: t, program: p}
}

// crash kills the JVM with all its jobs, and starts an empty one.
func (e *engine) crash() {
	e.kill()
	e.jvm = e.program.start(e.owner)
}

// awaitJob repeats an attempt until it succeeds. It gives up as soon as failure returns an error.
func awaitJob(s *site, failure func() error, what string, attempt func() error) {
	s.T.Helper()
	wait := kit.Wait{Patience: patience, Pause: 500 * time.Millisecond, Abort: failure}
	require.NoError(s.T, wait.For(s.T.Context(), what, func(context.Context) error { return attempt() }))
}

func atLeast(want, got int) error {
	if got < want {
		return fmt.Errorf("there are %d of %d records", got, want)
	}
	return nil
}
