package broker

import "github.com/kbroker/kbroker/internal/storage/journal"

var (
	descBypassed = newDesc("kbroker_journal_bypasses_total", "Syncs of a log that the journal could not take, by cause: join, roll, large or unavailable. "+
		"With shared=true, many logs have shared two syncs of their volume.", "cause", "shared")
	descSyncedTopic = newDesc("kbroker_topic_syncs_coordinators", "In a cluster that has opted out of syncs, 1 for each topic whose "+
		"flush.messages or flush.ms makes coordinators and all transactions sync. At most 100 topics are listed.", "topic")
)

// maxSyncedTopicSeries bounds the series in a cluster whose default is to sync.
const maxSyncedTopicSeries = 100

func (b *Broker) collectSyncs(s scrape) {
	for cause := journal.Joining; cause < journal.Bypasses; cause++ {
		alone, shared := b.store.Bypassed(cause)
		s.total(descBypassed, alone, cause.String(), "false")
		s.total(descBypassed, shared, cause.String(), "true")
	}
	names := b.syncs.syncedTopics()
	for _, name := range names[:min(len(names), maxSyncedTopicSeries)] {
		s.gauge(descSyncedTopic, 1, name)
	}
}
