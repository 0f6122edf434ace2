package streams

import (
	"time"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/assignor"
)

// MeasurementTimeout bounds the time for a Measurement. One that has not returned after twice this time counts as lost.
const MeasurementTimeout = time.Second

// changelogEnds holds, for each stateful task, the sum of the end offsets of its changelogs. That is the lag of a member
// without local state. It lacks the tasks for which a leader has not answered.
type changelogEnds map[assignor.Task]int64

// restoresQuickly reports whether a thread is known to lack at most the acceptable number of a task's changelog offsets.
func (c changelogEnds) restoresQuickly(t *assignor.Thread, task assignor.Task, acceptableLag int64) bool {
	end, known := c[task]
	local := max(t.Offsets[task], 0)
	if local > end { // The client does not know its offset, or its state is from an earlier topic.
		local = 0
	}
	return known && end-local <= acceptableLag
}

// Measurement finds the sizes of a group's changelogs for an assignment that waits for them (streams.N13). Members report a lag only
// for tasks that they have, so they cannot tell that a task needs no warm-up. The caller calls Run and then Groups.Measured.
type Measurement struct {
	group string
	plan  *plan
	ends  changelogEnds
}

// Run asks for the end offsets of all changelogs. It needs no shard. endOffsets leaves out the partitions for which it gets none.
func (m *Measurement) Run(endOffsets func([]model.TopicPartition) map[model.TopicPartition]int64) {
	changelogs, topics := map[string][]string{}, map[string]bool{}
	for _, s := range m.plan.Subtopologies {
		for _, t := range s.StateChangelogTopics {
			changelogs[s.SubtopologyID], topics[t.Topic] = append(changelogs[s.SubtopologyID], t.Topic), true
		}
	}
	var partitions []model.TopicPartition
	for _, name := range lists.SortedKeys(topics) {
		for index := range m.plan.partitions[name] {
			partitions = append(partitions, model.TopicPartition{Topic: name, Partition: index})
		}
	}
	ends := endOffsets(partitions)
	for id, names := range changelogs {
		names = withoutRepeats(names)
		for index := range m.plan.tasks[id] {
			if sum, known := m.sumEnds(ends, names, index); known {
				m.ends[assignor.Task{Subtopology: id, Partition: index}] = sum
			}
		}
	}
}

// sumEnds adds up the end offsets of one task's changelogs.
func (m *Measurement) sumEnds(ends map[model.TopicPartition]int64, topics []string, index int32) (sum int64, known bool) {
	for _, name := range topics {
		end, answered := ends[model.TopicPartition{Topic: name, Partition: index}]
		// A source topic that serves as a changelog may have fewer partitions than its subtopology has tasks.
		if !answered && index < m.plan.partitions[name] {
			return 0, false
		}
		sum += end
	}
	return sum, true
}

// startMeasurement holds back the assignment until the result has arrived or is overdue.
func (g *group) startMeasurement(now time.Time) *Measurement {
	g.measuringUntil = now.Add(2 * MeasurementTimeout)
	return &Measurement{group: g.ID, plan: g.plan(), ends: changelogEnds{}}
}

// Measured runs the assignor that has waited for a measurement. If topics or configs have changed meanwhile, it leaves that
// to the next heartbeat.
func (s *Groups) Measured(now time.Time, m *Measurement) coordinator.Result {
	g := s.Table[m.group]
	if g == nil || g.topology != m.plan.source {
		return coordinator.ReadOnly()
	}
	g.measuringUntil = time.Time{}
	settings := g.settings()
	if !g.needsTarget() || g.assignmentDelay(now, &settings) != nil || g.inputs != g.currentInputs() {
		return coordinator.ReadOnly()
	}
	r, _ := g.Change(now, func() error {
		members := g.SortedMembers()
		g.Assign(now, members, g.computeTargets(now, members, &settings, m.ends))
		return nil
	})
	return r
}
