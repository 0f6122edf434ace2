package broker

import (
	"fmt"
	"math"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
)

// overdueAfter is how long background work may wait for a worker before health warns. A pass over a large log takes minutes, and so
// does the backlog after a restart.
const overdueAfter = 30 * time.Minute

// backlog is the waiting work of one kind.
type backlog struct {
	loop.Backlog
	work, remedy string
}

func (b *Broker) backlogs() []backlog {
	const moreCleaning = "raise log.cleaner.threads or log.cleaner.io.max.bytes.per.second, or that topic's max.compaction.lag.ms"
	disks, tiers := b.compactor.Backlogs()
	return []backlog{
		{disks, "compaction", moreCleaning},
		{tiers, "tier compaction", "check the object store, and " + moreCleaning},
		{b.tiered.Tiers.UploadBacklog(), "uploads",
			"check the object store, and raise remote.log.manager.copier.thread.pool.size or remote.log.manager.copy.max.bytes.per.second"},
		{b.repairs.Backlog(), "repairs", "check this broker's disks and its connections to the other replicas"},
	}
}

func (l backlog) busiestPercent() int64 { return int64(math.Round(100 * l.Share)) }

// BacklogProblems names the background work that is long overdue, and the topic that takes the workers' time.
func (b *Broker) BacklogProblems() (problems []model.Problem) {
	for _, l := range b.backlogs() {
		if l.Waited < overdueAfter {
			continue
		}
		oldest := "work"
		if l.Oldest != "" {
			oldest = "topic " + l.Oldest
		}
		problems = append(problems, model.Problem{Code: "background-work-overdue", Warning: true, Check: "partitions", Message: fmt.Sprintf(
			"broker %d is behind with %s: %s has waited for %s in a queue of %d, while topic %s takes %d%% of the time; %s",
			b.o.NodeID, l.work, oldest, l.Waited.Round(time.Minute), l.Waiting, l.Busiest, l.busiestPercent(), l.remedy)})
	}
	return problems
}

var (
	descBacklogWait = newDesc("kbroker_background_wait_seconds", "Longest time for which due work has been waiting for a worker:"+
		" compaction, tier compaction, uploads or repairs.", "work")
	descBacklogBusiest = newDesc("kbroker_background_busiest_topic_percent", "While such work waits, the topic that has had most of"+
		" the workers' time in the last 15 to 30 minutes, and its share.", "work", "topic")
)

func (b *Broker) collectBacklogs(s scrape) {
	for _, l := range b.backlogs() {
		s.gauge(descBacklogWait, int64(l.Waited.Seconds()), l.work)
		if l.Busiest != "" {
			s.gauge(descBacklogBusiest, l.busiestPercent(), l.work, l.Busiest)
		}
	}
}
