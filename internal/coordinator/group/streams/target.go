package streams

import (
	"slices"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/coordinator/group/assignor"
)

// assignorName is the only task assignor, as in Kafka.
const assignorName = "sticky"

func (g *group) needsTarget() bool { return g.Epoch > g.AssignmentEpoch() }

// assignmentDelay returns the reason why the assignor may not run yet, or nil.
func (g *group) assignmentDelay(now time.Time, settings *config.StreamsGroups) *status {
	switch {
	case now.Before(g.delayUntil):
		return newStatus(assignmentDelayed, "Assignment delayed due to the configured initial rebalance delay.")
	case !g.AssignmentIsDue(now, settings.AssignmentInterval):
		return newStatus(assignmentDelayed, "Assignment delayed due to the configured assignment interval.")
	case now.Before(g.measuringUntil):
		return newStatus(assignmentDelayed, "Assignment delayed until the sizes of the changelogs are known.")
	}
	return nil
}

// updateTarget runs the assignor if the target is outdated. It returns the reason if that must wait, and the measurement
// that the caller must run if the result would have warm-ups (streams.N13).
func (g *group) updateTarget(now time.Time, settings *config.StreamsGroups) (*status, *Measurement) {
	if !g.needsTarget() {
		return nil, nil
	}
	if delay := g.assignmentDelay(now, settings); delay != nil {
		return delay, nil
	}
	members := g.SortedMembers()
	targets := g.computeTargets(now, members, settings, nil)
	if slices.ContainsFunc(targets, func(t []replica) bool { return slices.ContainsFunc(t, isWarmup) }) {
		measurement := g.startMeasurement(now)
		return g.assignmentDelay(now, settings), measurement
	}
	g.Assign(now, members, targets)
	return nil, nil
}

// computeTargets returns the target of each member. ends may be nil.
func (g *group) computeTargets(now time.Time, members []*member, settings *config.StreamsGroups, ends changelogEnds) [][]replica {
	targets := make([][]replica, len(members))
	if !g.IsReady() { // streams.N10
		return targets
	}
	app := g.assignorInput(members, settings)
	result := assignor.Sticky(app)
	isCold := g.coldness(now, members, settings)
	assignor.DeferMoves(app, result, int(settings.Warmups), func(i int, task assignor.Task) bool {
		return isCold(i, task) && !ends.restoresQuickly(&app.Threads[i], task, settings.AcceptableRecoveryLag)
	})
	for i := range result {
		for r, list := range byRole(&result[i]) {
			for _, task := range *list {
				targets[i] = append(targets[i], replica{role(r), task})
			}
		}
	}
	return targets
}

func byRole(t *assignor.Tasks) [roles]*[]assignor.Task {
	return [roles]*[]assignor.Task{active: &t.Active, standby: &t.Standby, warmup: &t.Warmup}
}

func (g *group) assignorInput(members []*member, settings *config.StreamsGroups) *assignor.Application {
	app, p := &assignor.Application{Stateful: map[string]bool{}, Standbys: int(settings.Standbys)}, g.plan()
	for _, s := range p.Subtopologies {
		app.Stateful[s.SubtopologyID] = len(s.StateChangelogTopics) > 0
		for partition := range p.tasks[s.SubtopologyID] {
			app.Tasks = append(app.Tasks, assignor.Task{Subtopology: s.SubtopologyID, Partition: partition})
		}
	}
	for _, m := range members {
		t := assignor.Thread{Process: m.Details.process, Offsets: offsetsByTask(g.progress[m.ID].offsets)}
		for _, key := range settings.RackTags {
			t.Tags = append(t.Tags, m.Details.tags.get(key))
		}
		for _, r := range m.Target.Units() {
			list := byRole(&t.Previous)[r.role]
			*list = append(*list, r.Task)
		}
		app.Threads = append(app.Threads, t)
	}
	return app
}
