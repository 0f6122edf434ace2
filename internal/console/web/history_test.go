package web_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/console/history"
)

func TestChartsShowOnlyWhatTheUserMayDescribe(t *testing.T) { // web.W1
	inWorld(t, secured, func(w *world) {
		root := w.logIn("admin")
		root.allow("DESCRIBE", "TOPIC", "open")
		root.allow("DESCRIBE", "GROUP", "known")
		w.create("open", "vault")
		for _, group := range []string{"known", "hidden"} {
			w.commit(group, "open", 0)
			w.commit(group, "vault", 0)
		}
		time.Sleep(history.Step)
		w.produce("open", make([]string, 20)...)
		w.produce("vault", make([]string, 200)...)
		w.commit("known", "open", 10)
		time.Sleep(history.Step)

		peaks := func(v *visitor, page string) []float64 {
			var answer struct{ Chart history.Chart }
			v.get("api/"+page, &answer)
			c := answer.Chart
			require.Zero(t, c.Untracked)
			require.Equal(t, -1.0, c.Lag.Values[0], "the time before the start is a gap")
			return []float64{
				slices.Max(c.Produced.Values), slices.Max(c.Consumed.Values), slices.Max(c.Lag.Values), slices.Max(c.MaxLag.Values),
			}
		}
		require.Equal(t, []float64{11, 0.5, 430, 200}, peaks(root, "history"))
		require.Equal(t, []float64{1, 0.5, 30, 20}, peaks(root, "topic/history?name=open"))
		require.Equal(t, []float64{-1, 0.5, 210, 200}, peaks(root, "group/history?name=known"))
		carol := w.logIn("carol")
		require.Equal(t, []float64{1, 0.5, 10, 10}, peaks(carol, "history"))
		require.Equal(t, []float64{1, 0.5, 10, 10}, peaks(carol, "topic/history?name=open"))
		require.Equal(t, []float64{-1, 0.5, 10, 10}, peaks(carol, "group/history?name=known"))
		carol.ask(403, "api/group/history?name=hidden", "")

		root.allow("DESCRIBE", "CLUSTER", "kafka-cluster") // this lists all groups, but describes none
		require.Equal(t, []float64{1, 0.5, 10, 10}, peaks(carol, "history"))

		root.ask(200, "api/topic/delete?name=open", `{"confirm":"open"}`)
		w.create("open")
		time.Sleep(time.Second)
		require.Contains(t, root.ask(200, "api/topic/history?name=open", ""), `"untracked":1`, "a new topic inherits nothing")
	})
}

func TestOnlyAConsoleThatIsOnTakesSamples(t *testing.T) { // web.W5
	for access, want := range map[string]bool{"off": false, "metadata": true} {
		inWorld(t, []string{"http.console.access=" + access}, func(w *world) {
			time.Sleep(2 * history.Step)
			metrics := w.visitor().ask(200, "metrics", "")
			require.Equal(t, want, listGroupsServed.MatchString(metrics), access)
			require.Equal(t, want, strings.Contains(w.banner.String(), "metadata access through listener PLAINTEXT"))
		})
	}
}

var listGroupsServed = regexp.MustCompile(`api="ListGroups".*} [1-9]`)
