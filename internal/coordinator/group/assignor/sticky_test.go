package assignor

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// application has a stateless and a stateful subtopology. Each letter of processes is a thread of that process. Processes
// a and b are in one zone, c and d in the next.
func application(partitions int32, standbys int, processes string) *Application {
	app := &Application{Stateful: map[string]bool{"1": true}, Standbys: standbys}
	for i := range 2 * partitions {
		app.Tasks = append(app.Tasks, Task{fmt.Sprint(i / partitions), i % partitions})
	}
	for _, p := range processes {
		app.Threads = append(app.Threads, Thread{Process: string(p), Tags: []string{fmt.Sprint((p - 'a') / 2)}})
	}
	return app
}

// assignor.A5, assignor.A6, KAFKA-20899
func TestStickyPlacesEveryReplica(t *testing.T) {
	rng := rand.New(rand.NewPCG(4, 4))
	var previous []Tasks
	for range 500 {
		letters, processes, zones := "", map[rune]bool{}, map[rune]bool{}
		for range 1 + rng.IntN(9) {
			p := rng.Int32N(6)
			letters, processes[p], zones[p/2] = letters+string('a'+p), true, true
		}
		app := application(1+rng.Int32N(9), rng.IntN(3), letters)
		for i := range min(len(previous), len(letters)) {
			app.Threads[i].Previous = previous[rng.IntN(len(previous))]
		}
		previous = Sticky(app)
		var active []Task
		hosts, hostZones := map[Task][]string{}, map[Task][]string{}
		for i, got := range previous {
			require.Contains(t, []int{0, 1}, len(got.Active)-len(app.Tasks)/len(letters))
			active, app.Threads[i].Previous = append(active, got.Active...), got
			for _, task := range slices.Concat(got.Active, got.Standby) {
				require.NotContains(t, hosts[task], app.Threads[i].Process)
				hosts[task], hostZones[task] = append(hosts[task], app.Threads[i].Process), append(hostZones[task], app.Threads[i].Tags[0])
			}
		}
		require.ElementsMatch(t, app.Tasks, active)
		for task := range hosts {
			replicas := map[string]int{"0": 1, "1": 1 + app.Standbys}[task.Subtopology]
			require.Len(t, hosts[task], min(replicas, len(processes)))
			require.Len(t, slices.Compact(slices.Sorted(slices.Values(hostZones[task]))), min(replicas, len(zones)))
		}
		for i, again := range Sticky(app) {
			require.ElementsMatch(t, previous[i].Active, again.Active)
		}
	}
}

func TestStickyFollowsTheState(t *testing.T) {
	stateful := Task{"1", 0}
	app := application(1, 1, "aceg")
	app.Threads[1].Offsets, app.Threads[2].Offsets = map[Task]int64{stateful: 5}, map[Task]int64{stateful: 9}
	got := Sticky(app)
	require.Equal(t, []Tasks{{Standby: []Task{stateful}}, {Active: []Task{stateful}}}, got[1:3])
	app.Threads[3].Previous.Standby = []Task{stateful}
	require.Equal(t, []Task{stateful}, Sticky(app)[3].Active)

	app = application(1, 0, "aabb")
	app.Threads[0].Previous.Active, app.Threads[1].Previous.Active = app.Tasks[:1], app.Tasks[1:]
	require.Len(t, Sticky(app)[2].Active, 1, "a new process gets work although no thread was overloaded")
}
