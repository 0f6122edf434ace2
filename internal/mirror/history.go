package mirror

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/mirror/follow"
)

// uncopiedNotice is how long health warns of records that were not copied.
const uncopiedNotice = 24 * time.Hour

// history is what a mirror has done on this broker since the broker's start. It is safe for concurrent use.
type history struct {
	totals          follow.Totals
	uncopiedOffsets atomic.Int64

	mu       sync.Mutex
	uncopied map[model.PartitionID]uncopied
}

// uncopied spans the offsets that one partition has skipped. to is exclusive.
type uncopied struct {
	from, to int64
	at       time.Time
}

// addUncopied reports whether this is the partition's first skip for a minute, and so worth a log line.
func (h *history) addUncopied(id model.PartitionID, from, to int64) (isNews bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.uncopied == nil {
		h.uncopied = map[model.PartitionID]uncopied{}
	}
	before, known := h.uncopied[id]
	h.uncopiedOffsets.Add(max(0, to-max(from, before.to))) // A failed append reports the same offsets again.
	if known {
		from = min(from, before.from)
	}
	h.uncopied[id] = uncopied{from, max(to, before.to), time.Now()}
	return time.Since(before.at) > time.Minute
}

// recentlyUncopied describes the skipped offsets, and forgets the old ones, the processed ones and those of deleted topics.
// needed may be nil.
func (h *history) recentlyUncopied(img *metadata.Image, needed *neededCache) (texts []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for id, u := range h.uncopied {
		if t := img.TopicByID(id.Topic); t != nil && time.Since(u.at) < uncopiedNotice && !u.processed(img, t, id.Partition, needed) {
			texts = append(texts, fmt.Sprintf("%s-%d between the offsets %d and %d", t.Name, id.Partition, u.from, u.to-1))
		} else {
			delete(h.uncopied, id)
		}
	}
	return lists.Sorted(texts)
}

// processed reports whether Kafka Streams has purged the offsets from a repartition topic, and its group has passed them here too.
// Streams deletes those records as soon as it has committed their results, so even a second's lag skips some. No retention removes them.
func (u uncopied) processed(img *metadata.Image, t *metadata.Topic, partition int32, needed *neededCache) bool {
	switch {
	case !strings.HasSuffix(t.Name, "-repartition") || img.Config(metadata.ResourceTopic, t.Name)["retention.ms"] != "-1":
		return false
	case !t.Mirrored(): // A promotion has copied the last group offsets, and a failover has not.
		return t.PartitionMirror(partition).SwitchOffset != model.NoOffset
	case !t.Following() || needed == nil:
		return false
	}
	from, asOf := needed.of(model.TopicPartition{Topic: t.Name, Partition: partition})
	return asOf.After(u.at) && from >= u.to
}
