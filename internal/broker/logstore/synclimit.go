package logstore

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/record"
)

// An idempotent producer has at most five batches of a partition in flight. If one sync after another covers four or five full ones,
// the producer has more to send and waits for the disk. A journal that is merely always busy shows nothing, because a light load on a
// slow disk does that too.
const (
	fullWindowBatches = 4
	fullWindowBytes   = 56 << 10
	// syncLimitPeriod is how long the syncs are watched. They limit a producer if those with a full window take half of it.
	syncLimitPeriod = time.Minute
)

// hasFullWindow reports whether the batches of an entry include such a window of the producer that comes first.
func hasFullWindow(batches []byte) bool {
	if len(batches) < fullWindowBytes {
		return false
	}
	producer, count, size := record.Batch(batches).ProducerID(), 0, 0
	for b, err := range record.Split(batches) {
		if err == nil && b.ProducerID() == producer {
			count, size = count+1, size+len(b)
		}
	}
	return producer >= 0 && count >= fullWindowBatches && size >= fullWindowBytes
}

// syncLimit finds out whether the journal's syncs limit a producer. Only the journal's loop calls observe.
type syncLimit struct {
	since time.Time
	// syncs is the number of those with a full window in this period, and spent is their time.
	syncs int
	spent time.Duration
	// found is the result of the last period, or nil.
	found atomic.Pointer[limitedTopic]
}

type limitedTopic struct {
	name string
	sync time.Duration
	at   time.Time
}

// observe takes a sync that has covered a full window in a topic.
func (s *syncLimit) observe(topic string, began, ended time.Time) {
	if elapsed := ended.Sub(s.since); elapsed >= syncLimitPeriod {
		if s.spent >= elapsed/2 {
			s.found.Store(&limitedTopic{topic, s.spent / time.Duration(s.syncs), ended})
		}
		s.since, s.syncs, s.spent = began, 0, 0
	}
	s.syncs, s.spent = s.syncs+1, s.spent+ended.Sub(began)
}

func (s *syncLimit) problems(nodeID int32, dir string) []model.Problem {
	found := s.found.Load()
	if found == nil || time.Since(found.at) > syncLimitPeriod+syncLimitPeriod/10 {
		return nil
	}
	return []model.Problem{{Code: "syncs-limit-producers", Warning: true, Check: "disks", Message: fmt.Sprintf(
		"producers of topic %s could send more, but wait for the syncs of %s on broker %d, which take %v each; raise their batch.size, "+
			"for example to 262144, or use a faster disk", found.name, dir, nodeID, found.sync.Round(100*time.Microsecond))}}
}
