//go:build race

package cluster

import (
	"runtime"
	"testing"
)

// TestMain keeps the tests on one thread. In Go 1.26 all timers of a synctest bubble share one context of the race detector, which
// crashes when two threads fire them at once. The detector finds races without parallel threads, too.
func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1)
	m.Run()
}

// courses is the default number of random fault sequences. Each takes ten times as long under the race detector.
const courses = 4
