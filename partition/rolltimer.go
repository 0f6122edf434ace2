package partition

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/partition/segment"
)

// ignoreAge takes the place of the timestamp for a write that must not roll by time.
const ignoreAge = math.MinInt64

// rollTimer says when the active segment is too old. It needs mu.
type rollTimer struct {
	// begunMs is when the segment was begun, or the log opened, in Unix ms.
	begunMs int64
	// jitter is the segment's share of segment.jitter.ms, in [0, 1). A share stays valid when the settings change.
	jitter float32
}

func (t *rollTimer) reset() { t.begunMs, t.jitter = time.Now().UnixMilli(), rand.Float32() }

// isDue judges an append with some timestamp. As in Kafka, it goes by the records' timestamps if there are any, and by the clock otherwise.
func (t *rollTimer) isDue(active *segment.Segment, maxTime int64, cfg *config.Topic) (bool, error) {
	first, err := active.FirstTime()
	if err != nil {
		return false, err
	}
	age := time.Duration(math.MaxInt64)
	if first < 0 || maxTime < 0 {
		age = time.Since(time.UnixMilli(t.begunMs))
	} else if ms := maxTime - first; ms <= math.MaxInt64/int64(time.Millisecond) {
		age = time.Duration(ms) * time.Millisecond
	}
	return age > rollAge(cfg, float64(t.jitter)), nil
}

// rollAge returns the age above which the active segment is rolled. The jitter is capped at the age limit; otherwise the
// result could be negative and every batch would get its own segment.
func rollAge(cfg *config.Topic, jitter float64) time.Duration {
	limit := cfg.MaxSegmentAge()
	return limit - time.Duration(jitter*float64(min(cfg.SegmentJitter, limit)))
}
