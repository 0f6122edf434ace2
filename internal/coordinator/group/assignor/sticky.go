package assignor

import (
	"cmp"
	"math"
	"slices"
)

// Task is one partition of a subtopology of a Kafka Streams application.
type Task struct {
	Subtopology string
	Partition   int32
}

// Thread is a member of a streams group. The threads of a process share its local state.
type Thread struct {
	Process string
	// Tags holds the member's value for each tag over which standbys are spread. All threads have equally many.
	Tags []string
	// Previous is the member's last target. It may hold tasks that are gone or also in another target.
	Previous Tasks
	// Offsets tells how far the state on the process's disk has come.
	Offsets map[Task]int64
}

// Tasks is the assignment of a Thread.
type Tasks struct{ Active, Standby, Warmup []Task }

// Application is the input of Sticky.
type Application struct {
	// Tasks is ordered by subtopology. Stateful tells which subtopologies need standbys.
	Tasks    []Task
	Stateful map[string]bool
	Standbys int
	Threads  []Thread // at least one
}

type thread struct {
	Tasks
	process *process
}

func (t *thread) load() int { return len(t.Active) + len(t.Standby) }

type process struct {
	threads []*thread
	tags    []string
	load    int
	// open counts the active tasks that its threads lack to reach the base share. extra is how many may exceed it by one.
	open, extra int
}

// compareLoad orders by tasks per thread.
func (p *process) compareLoad(o *process) int { return p.load*len(o.threads) - o.load*len(p.threads) }

func (p *process) idlest() *thread {
	return slices.MinFunc(p.threads, func(a, b *thread) int { return a.load() - b.load() })
}

// stateCopy says that a thread's process has the state of a task. A higher rank means fresher state.
type stateCopy struct {
	*thread
	rank int64
}

// Previous roles rank above every reported offset.
const (
	wasActive  = math.MaxInt64
	wasStandby = math.MaxInt64 - 1
)

type sticky struct {
	threads   []*thread
	processes []*process
	copies    map[Task][]stateCopy // the freshest first
	placed    map[Task][]*process
	// Every thread gets base active tasks, and extra threads get one more.
	base, extra int
}

// Sticky assigns the active and standby tasks of a streams group (assignor.A5, assignor.A6). The result has one entry for each thread.
func Sticky(app *Application) []Tasks {
	s := newSticky(app)
	s.assignActive(app.Tasks)
	stateful := slices.DeleteFunc(slices.Clone(app.Tasks), func(t Task) bool { return !app.Stateful[t.Subtopology] })
	standbys := min(app.Standbys, len(s.processes)-1)
	for replica := range standbys {
		for _, onlySticky := range []bool{true, false} {
			for _, task := range stateful {
				if len(s.placed[task]) == replica+1 {
					s.assignStandby(task, len(app.Tasks)+standbys*len(stateful), onlySticky)
				}
			}
		}
	}
	out := make([]Tasks, len(s.threads))
	for i, t := range s.threads {
		out[i] = t.Tasks
	}
	return out
}

func newSticky(app *Application) *sticky {
	n := len(app.Threads)
	s := &sticky{copies: map[Task][]stateCopy{}, placed: map[Task][]*process{}, base: len(app.Tasks) / n, extra: len(app.Tasks) % n}
	byID := map[string]*process{}
	for _, in := range app.Threads {
		if byID[in.Process] == nil {
			byID[in.Process] = &process{tags: in.Tags}
			s.processes = append(s.processes, byID[in.Process])
		}
		t := &thread{process: byID[in.Process]}
		s.threads, t.process.threads = append(s.threads, t), append(t.process.threads, t)
		for _, task := range in.Previous.Active {
			s.copies[task] = append(s.copies[task], stateCopy{t, wasActive})
		}
		for _, task := range slices.Concat(in.Previous.Standby, in.Previous.Warmup) {
			s.copies[task] = append(s.copies[task], stateCopy{t, wasStandby})
		}
		for task, offset := range in.Offsets {
			s.copies[task] = append(s.copies[task], stateCopy{t, min(offset, wasStandby-1)})
		}
	}
	for _, copies := range s.copies {
		slices.SortStableFunc(copies, func(a, b stateCopy) int { return cmp.Compare(b.rank, a.rank) })
	}
	for _, p := range s.processes {
		p.open, p.extra = s.base*len(p.threads), s.fairShare(s.extra, len(p.threads))
	}
	return s
}

// fairShare returns the part of total that falls to some threads, rounded up.
func (s *sticky) fairShare(total, threads int) int {
	return (total*threads + len(s.threads) - 1) / len(s.threads)
}

// assignActive tries for each task its previous thread, then a process with its state, then the least loaded process.
func (s *sticky) assignActive(tasks []Task) {
	// Interleaving makes a thread that must give up tasks keep some of each subtopology.
	interleaved := slices.SortedStableFunc(slices.Values(tasks), func(a, b Task) int { return cmp.Compare(a.Partition, b.Partition) })
	for _, task := range interleaved {
		if copies := s.copies[task]; len(copies) > 0 && copies[0].rank == wasActive {
			s.offerActive(task, copies[0].thread)
		}
	}
	for _, task := range interleaved {
		for _, c := range s.copies[task] {
			s.offerActive(task, c.thread)
			s.offerActive(task, c.process.idlest())
		}
	}
	for _, task := range tasks {
		if s.placed[task] != nil {
			continue
		}
		var best *process
		for _, p := range s.processes {
			if hasRoom := p.open > 0 || p.extra > 0 && s.extra > 0; hasRoom && (best == nil || p.compareLoad(best) < 0) {
				best = p
			}
		}
		s.offerActive(task, best.idlest())
	}
}

// offerActive gives a task to a thread, unless the task has an owner or the thread has its share.
func (s *sticky) offerActive(task Task, t *thread) {
	switch p := t.process; {
	case s.placed[task] != nil:
		return
	case len(t.Active) < s.base:
		p.open--
	case len(t.Active) == s.base && p.extra > 0 && s.extra > 0:
		p.extra--
		s.extra--
	default:
		return
	}
	s.place(task, t, &t.Active)
}

func (s *sticky) place(task Task, t *thread, role *[]Task) {
	*role, s.placed[task] = append(*role, task), append(s.placed[task], t.process)
	t.process.load++
}

// assignStandby adds a standby where it brings the most new tag values. Among such processes it prefers one that has the
// state and less than its share of all total tasks, and then, unless onlySticky is set, the least loaded one.
func (s *sticky) assignStandby(task Task, total int, onlySticky bool) {
	placed := s.placed[task]
	best := slices.MinFunc(s.processes, func(a, b *process) int { return cmp.Or(b.diversity(placed)-a.diversity(placed), a.compareLoad(b)) })
	for _, c := range s.copies[task] {
		if t, p := c.thread, c.process; p.diversity(placed) == best.diversity(placed) && p.load < s.fairShare(total, len(p.threads)) {
			if t.load() >= s.fairShare(total, 1) {
				t = p.idlest()
			}
			s.place(task, t, &t.Standby)
			return
		}
	}
	if !onlySticky {
		t := best.idlest()
		s.place(task, t, &t.Standby)
	}
}

// diversity counts the tags in which p differs from all the given processes. It is -1 if p is one of them.
func (p *process) diversity(others []*process) (n int) {
	if slices.Contains(others, p) {
		return -1
	}
	for i, value := range p.tags {
		if value != "" && !slices.ContainsFunc(others, func(o *process) bool { return o.tags[i] == value }) {
			n++
		}
	}
	return n
}
