package main

import (
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A "·" marks each place that must get a pause.
const marked = `package p

func f(c chan int, mu *sync.Mutex) {
	n := 1
	·mu.Lock()
	·n++
	n++
	·go func() {
		n++
		·close(c)
	}()
·again:
	for {
		·select {
		case c <- n:
			·continue again
		default:
			·n--
		}
		·switch {
		case n > 0:
			·n = <-c
		}
	}
}
`

func TestPausesSurroundWhatSynchronizes(t *testing.T) {
	var in instrumenter
	got, err := in.rewrite("p.go", []byte(strings.ReplaceAll(marked, "·", "")))
	require.NoError(t, err)
	want := strings.Replace(marked, "package p", `package p; import _pause "`+pausePackage+`"`, 1)
	require.Equal(t, want, regexp.MustCompile(`_pause\.At\(\d+\); `).ReplaceAllString(string(got), "·"))
	require.Equal(t, strings.Count(want, "·"), in.sites)

	got, err = in.rewrite("q.go", []byte("package p\n\nfunc g() int { return 1 }\n"))
	require.NoError(t, err)
	require.Nil(t, got, "an unused import would not compile")
}

func TestFailuresAreReportedAndEndTheRunsOfTheirTest(t *testing.T) {
	good, bad := &test{pkg: "p", name: "TestGood", binary: "true"}, &test{pkg: "p", name: "TestBad", binary: "false"}
	var out strings.Builder
	repeat(t.Context(), []*test{good, bad}, options{count: 10, parallel: 1, duration: time.Hour}, &out)
	require.Equal(t, []int{10, enoughFailures}, []int{good.runs, bad.runs})
	require.Contains(t, out.String(), "=== p TestBad failed in run 1: exit status 1")

	require.NoError(t, summarize([]*test{good}, &out))
	require.EqualError(t, summarize([]*test{good, bad}, &out), "1 of 2 tests failed")
	require.Contains(t, out.String(), "FAIL p TestBad: 3 of 3 runs")
	require.ErrorContains(t, summarize([]*test{good, {name: "TestLate"}}, &out), "before 1 of 2 tests had ended")
}

func TestEachTestRunsOnceAlsoAfterTheTimeIsOver(t *testing.T) {
	good, bad := &test{pkg: "p", name: "TestGood", binary: "true"}, &test{pkg: "p", name: "TestBad", binary: "false"}
	repeat(t.Context(), []*test{good, bad}, options{count: 10, parallel: 1}, io.Discard)
	require.Equal(t, []int{1, 1}, []int{good.runs, bad.runs})
	require.EqualError(t, summarize([]*test{good, bad}, io.Discard), "1 of 2 tests failed")
}
