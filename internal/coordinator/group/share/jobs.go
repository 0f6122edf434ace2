package share

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
)

const (
	// jobGrace is how long a job may outlast the share coordinator's timeout before it counts as lost.
	jobGrace = 30 * time.Second
	// initializeBackoff is the wait after a failed initialization.
	initializeBackoff = time.Second
)

// Job is a request for the share coordinator. Once the records beside it are committed, the caller sends it and calls Finish.
type Job struct {
	Op       kmsg.Key
	Group    string
	Entries  []sharestate.Entry
	deadline time.Time
}

// NewEntry returns the entry for one partition.
func NewEntry(topic model.UUID, index int32, startOffset int64) sharestate.Entry {
	return sharestate.Entry{PartitionID: model.PartitionID{Topic: topic, Partition: index}, State: sharestate.State{StartOffset: startOffset}}
}

func (s *Groups) isBusy(now time.Time, id string) bool {
	return s.jobs[id] != nil && now.Before(s.jobs[id].deadline)
}

// begin reserves the group for a job, unless its records fail.
func (s *Groups) begin(now time.Time, r coordinator.Result, job *Job, err error) (coordinator.Result, *Job, error) {
	if job == nil || err != nil {
		return r, nil, err
	}
	s.jobs[job.Group], job.deadline = job, now.Add(s.Env.Config().ShareCoordinator.WriteTimeout).Add(jobGrace)
	r.Then = func(_ time.Time, err error) coordinator.Result {
		if err != nil && s.jobs[job.Group] == job {
			delete(s.jobs, job.Group)
		}
		return coordinator.ReadOnly()
	}
	return r, job, nil
}

// initialize records the intent to create states in the current group epoch (group/share.H14).
func (g *group) initialize(entries []sharestate.Entry) *Job {
	states := g.liveStates()
	for i, e := range entries {
		entries[i].StateEpoch = g.Epoch
		if t, topic := states[e.Topic], g.Env.Image().TopicByID(e.Topic); topic != nil && !contains(t.initialized, e.Partition) {
			states[e.Topic] = topicState{name: topic.Name, initializing: append(t.initializing, e.Partition), initialized: t.initialized}
		}
	}
	g.Write(statesRecord, "", states.layout)
	return &Job{Op: sharestate.Initialize, Group: g.ID, Entries: entries}
}

// whileEmpty starts a job that must not run beside members.
func (s *Groups) whileEmpty(now time.Time, id string, start func(*group) *Job) (coordinator.Result, *Job, error) {
	g := s.findOrNew(id)
	var job *Job
	r, err := g.Change(now, func() error {
		switch {
		case !g.IsEmpty():
			return kerr.NonEmptyGroup
		case s.isBusy(now, id):
			return coordinator.Refuse(kerr.CoordinatorLoadInProgress, "Another change to the offsets of group %s is in progress.", id)
		}
		job = start(g)
		return nil
	})
	return s.begin(now, r, job, err)
}

// AlterOffsets starts to replace the states of existing partitions. It creates a group that does not exist.
func (s *Groups) AlterOffsets(now time.Time, id string, entries []sharestate.Entry) (coordinator.Result, *Job, error) {
	return s.whileEmpty(now, id, func(g *group) *Job {
		if len(entries) == 0 {
			return nil
		}
		if s.Table[id] != nil {
			g.BumpEpoch() // group/share.H15
			g.SealTarget(0)
		}
		return g.initialize(entries)
	})
}

// DeleteOffsets starts to delete the states of the chosen topics. The job is nil if they have none.
func (s *Groups) DeleteOffsets(now time.Time, id string, chosen func(topic string) bool) (coordinator.Result, *Job, error) {
	return s.whileEmpty(now, id, func(g *group) *Job {
		states, job := g.liveStates(), &Job{Op: sharestate.Delete, Group: id}
		for _, topicID := range states.ids() {
			if t := g.Env.Image().TopicByID(topicID); t != nil && chosen(t.Name) {
				states[t.ID] = topicState{name: t.Name, deleting: true}
				for i := range int32(len(t.Partitions)) {
					job.Entries = append(job.Entries, NewEntry(t.ID, i, 0))
				}
			}
		}
		if len(job.Entries) == 0 {
			return nil
		}
		g.Write(statesRecord, "", states.layout)
		return job
	})
}

// Finish records the share coordinator's answers to a job.
func (s *Groups) Finish(now time.Time, job *Job, answers []sharestate.Entry) (coordinator.Result, error) {
	g := s.Table[job.Group]
	if s.jobs[job.Group] != job {
		return coordinator.ReadOnly(), coordinator.Refuse(kerr.CoordinatorLoadInProgress, "The change to the offsets of group %s was interrupted.", job.Group)
	}
	if delete(s.jobs, job.Group); g == nil {
		return coordinator.ReadOnly(), kerr.GroupIDNotFound
	}
	states, done, failed := g.liveStates(), map[model.UUID][]int32{}, map[model.UUID]bool{}
	for i, a := range answers {
		if a.Err == nil {
			done[a.Topic] = append(done[a.Topic], a.Partition)
			continue
		}
		g.retryAt = now.Add(initializeBackoff)
		// A new topic counts as a whole. Its failed partitions would otherwise look like added ones, and start at offset 0.
		failed[a.Topic] = job.Op == sharestate.Delete || job.Entries[i].StartOffset < 0
	}
	for id, indexes := range done {
		switch t, live := states[id]; {
		case !live || failed[id]:
		case job.Op == sharestate.Delete:
			delete(states, id)
		default:
			lists.Sort(indexes)
			t.initializing = slices.DeleteFunc(t.initializing, func(i int32) bool { return contains(indexes, i) })
			t.initialized = append(t.initialized, indexes...)
			states[id] = t
		}
	}
	return g.Change(now, func() error {
		awaitsAssignor := g.needsTarget() && g.hashTopics() == g.topicsHash
		g.Write(statesRecord, "", states.layout)
		if hash := g.hashTopics(); awaitsAssignor && hash != g.topicsHash { // The new partitions join that epoch (group/share.H16).
			g.Write(groupRecord, "", (&groupValue{g.Epoch, hash}).layout)
		}
		return nil
	})
}

// HasState reports whether the share coordinator may have state of a group. Such a group must not be deleted (group/share.H14).
func (s *Groups) HasState(id string) bool {
	return s.Table[id] != nil && len(s.Table[id].liveStates()) > 0
}

// Initialized returns the partitions of a group that have state, by topic name.
func (s *Groups) Initialized(id string) map[string][]int32 {
	out := map[string][]int32{}
	for _, t := range s.findOrNew(id).liveStates() {
		if len(t.initialized) > 0 {
			out[t.name] = t.initialized
		}
	}
	return out
}
