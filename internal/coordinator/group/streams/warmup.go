package streams

import (
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/coordinator/group/assignor"
)

// silentReports is after how many heartbeat intervals a warm-up without a known lag counts as ready. Clients report none for an
// empty changelog.
const silentReports = 4

// reportInterval returns how often a member is to report its offsets: with every heartbeat while a move waits for them.
func reportInterval(m *member, settings *config.StreamsGroups) time.Duration {
	if hasWarmups(m) {
		return settings.HeartbeatInterval / 2
	}
	return settings.TaskOffsetInterval
}

// lags returns by how many offsets the member's tasks are behind their changelogs, where it has reported that.
func (p progress) lags() map[assignor.Task]int64 {
	offsets, lags := offsetsByTask(p.offsets), offsetsByTask(p.endOffsets)
	for task, end := range lags {
		if lags[task] = end - max(0, offsets[task]); end == math.MaxInt64 || offsets[task] == math.MaxInt64 { // The client does not know.
			delete(lags, task)
		}
	}
	return lags
}

func offsetsByTask(reported []kmsg.TaskOffset) map[assignor.Task]int64 {
	offsets := make(map[assignor.Task]int64, len(reported))
	for _, o := range reported {
		offsets[assignor.Task{Subtopology: o.SubtopologyID, Partition: o.Partition}] = o.Offset
	}
	return offsets
}

// readyTasks returns the standbys and warm-ups in a member's target that could become active without a long restoration. Clients
// report the lag of a standby only now and then, so a standby is ready unless it is known to lag.
func (g *group) readyTasks(now time.Time, m *member, settings *config.StreamsGroups) (ready []replica) {
	lags, overdue := g.progress[m.ID].lags(), now.Sub(g.AssignedAt()) >= silentReports*settings.HeartbeatInterval
	for _, r := range m.Target.Units() {
		lag, known := lags[r.Task]
		if r.role != active && (known && lag <= settings.AcceptableRecoveryLag || !known && (r.role == standby || overdue)) {
			ready = append(ready, r)
		}
	}
	return ready
}

func isWarmup(r replica) bool { return r.role == warmup }

// warmupEnded reports whether a move that waits for this member can go ahead (streams.N12).
func (g *group) warmupEnded(now time.Time, m *member, settings *config.StreamsGroups) bool {
	if g.needsTarget() || !hasWarmups(m) {
		return false
	}
	return settings.Warmups == 0 || slices.ContainsFunc(g.readyTasks(now, m, settings), isWarmup)
}

// hasWarmups relies on the order of an assignment, in which warm-ups come last.
func hasWarmups(m *member) bool { return len(m.Target) > 0 && isWarmup(m.Target[len(m.Target)-1].Unit) }

// coldness returns the test that assignor.DeferMoves needs. A client that sends no end offsets, as before Kafka 4.4, could never
// tell that it has caught up, so tasks move to it at once.
func (g *group) coldness(now time.Time, members []*member, settings *config.StreamsGroups) func(int, assignor.Task) bool {
	type localState struct {
		process string
		task    assignor.Task
	}
	ready := map[localState]bool{}
	for _, m := range members {
		for _, r := range g.readyTasks(now, m, settings) {
			ready[localState{m.Details.process, r.Task}] = true
		}
	}
	return func(i int, task assignor.Task) bool {
		m := members[i]
		return (g.progress[m.ID].endOffsets != nil || hasWarmups(m)) && !ready[localState{m.Details.process, task}]
	}
}
