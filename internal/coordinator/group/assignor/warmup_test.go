package assignor

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// assignor.A7. Each round stands for the warm-ups of the last one catching up.
func TestDeferredMovesEndInBalance(t *testing.T) {
	deferred := 0
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 0))
		app, limit := &Application{Stateful: map[string]bool{"a": true}, Standbys: rng.IntN(3)}, 1+rng.IntN(3)
		for _, name := range []string{"a", "b"} {
			for p := range rng.Int32N(20) {
				app.Tasks = append(app.Tasks, Task{name, p})
			}
		}
		for range 3 {
			for range 1 + rng.IntN(3) {
				app.Threads = append(app.Threads, Thread{Process: fmt.Sprint(rng.IntN(5))})
			}
			for round := 0; deferOnce(t, app, limit) > 0; round++ {
				require.LessOrEqual(t, round, len(app.Tasks), "seed %d", seed)
				deferred++
			}
			for _, thread := range app.Threads {
				require.Contains(t, []int{0, 1}, len(thread.Previous.Active)-len(app.Tasks)/len(app.Threads), "seed %d", seed)
			}
		}
	}
	require.Greater(t, deferred, 300)
}

// deferOnce assigns, checks the result, makes it the previous one, and returns the number of warm-ups.
func deferOnce(t *testing.T, app *Application, limit int) (warmups int) {
	type copyIn struct {
		process string
		task    Task
	}
	had, has, copies, active := map[copyIn]bool{}, map[copyIn]bool{}, map[Task]int{}, map[Task]int{}
	processes := map[string]bool{}
	for _, thread := range app.Threads {
		processes[thread.Process] = true
		for _, task := range slices.Concat(thread.Previous.Active, thread.Previous.Standby, thread.Previous.Warmup) {
			had[copyIn{thread.Process, task}] = true
		}
	}
	isCold := func(i int, task Task) bool { return !had[copyIn{app.Threads[i].Process, task}] }
	out := Sticky(app)
	DeferMoves(app, out, limit, isCold)
	for i, tasks := range out {
		for _, task := range tasks.Active {
			active[task]++
			require.False(t, len(had) > 0 && app.Stateful[task.Subtopology] && isCold(i, task), "%v starts without state", task)
		}
		for _, task := range slices.Concat(tasks.Active, tasks.Standby, tasks.Warmup) {
			c := copyIn{app.Threads[i].Process, task}
			require.False(t, has[c], "%v has two roles", c)
			has[c], copies[task] = true, copies[task]+1
		}
		app.Threads[i].Previous, warmups = tasks, warmups+len(tasks.Warmup)
	}
	for _, task := range app.Tasks {
		if require.Equal(t, 1, active[task]); app.Stateful[task.Subtopology] {
			require.GreaterOrEqual(t, copies[task], min(1+app.Standbys, len(processes)))
		}
	}
	require.LessOrEqual(t, warmups, limit)
	return warmups
}
