package assignor

import "slices"

// move is a stateful task that is to leave a running thread for another process. The threads are indexes.
type move struct {
	task     Task
	from, to int
}

// DeferMoves changes a result of Sticky so that a running stateful task stays where it is while its new thread would first have
// to restore it (assignor.A7). isCold reports that for the index of the new thread. Up to limit such threads get the task as a warm-up,
// and those that had it before come first. With a limit of 0 nothing changes.
func DeferMoves(app *Application, out []Tasks, limit int, isCold func(thread int, task Task) bool) {
	if limit == 0 {
		return
	}
	kept := map[Task]move{}
	warming := map[Task]bool{}
	for i, m := range coldMoves(app, out, isCold) {
		kept[m.task], warming[m.task] = m, i < limit
		out[m.from].Active = append(out[m.from].Active, m.task)
		if i < limit {
			out[m.to].Warmup = append(out[m.to].Warmup, m.task)
		}
	}
	for i := range out {
		out[i].Active = slices.DeleteFunc(out[i].Active, func(task Task) bool {
			m, stays := kept[task]
			return stays && m.to == i
		})
		// A process that keeps a task cannot also be its standby. The waiting thread holds that copy instead.
		out[i].Standby = slices.DeleteFunc(out[i].Standby, func(task Task) bool {
			m, stays := kept[task]
			clashes := stays && app.Threads[m.from].Process == app.Threads[i].Process
			if clashes && !warming[task] {
				out[m.to].Standby = append(out[m.to].Standby, task)
			}
			return clashes
		})
	}
}

// coldMoves lists the moves that must wait, beginning with those whose warm-up is under way.
func coldMoves(app *Application, out []Tasks, isCold func(int, Task) bool) []move {
	running := map[Task]int{}
	for i, t := range app.Threads {
		for _, task := range t.Previous.Active {
			running[task] = i
		}
	}
	var begun, rest []move
	for to, t := range app.Threads {
		for _, task := range out[to].Active {
			switch from, runs := running[task]; {
			case !runs || !app.Stateful[task.Subtopology] || app.Threads[from].Process == t.Process || !isCold(to, task):
			case slices.Contains(t.Previous.Warmup, task):
				begun = append(begun, move{task, from, to})
			default:
				rest = append(rest, move{task, from, to})
			}
		}
	}
	return append(begun, rest...)
}
