package keys

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// sideQuestionTimeout bounds a request without whose answer a search can go on.
	sideQuestionTimeout = 5 * time.Second
	// centuryMillis is a time beyond which a config means never.
	centuryMillis = 100 * 365 * 24 * 60 * 60 * 1000
)

// Retention says when matching values leave a topic that is not compacted.
type Retention struct {
	// Expires is when the newest of them is older than retention.ms. Retention deletes whole segments, so it may stay for another
	// segment.ms, until RemovedBy. Either is zero if it is not known, or never comes.
	Expires   time.Time `json:"expires,omitzero"`
	RemovedBy time.Time `json:"removedBy,omitzero"`
	Message   string    `json:"message"`
}

// policy is how a topic loses records. If its configs cannot be read, only err is set.
type policy struct {
	uncompacted, deletes bool
	// keepsOldValues is set if the topic has a min.compaction.lag.ms.
	keepsOldValues         bool
	retentionMs, segmentMs int64
	err                    error
}

func (t *Topic) policy(ctx context.Context) (p policy) {
	ctx, cancel := context.WithTimeout(ctx, min(t.Patience, sideQuestionTimeout))
	defer cancel()
	entries, err := t.Client.Config(ctx, kmsg.ConfigResourceTypeTopic, t.Name, "cleanup.policy", "retention.ms", "segment.ms",
		"min.compaction.lag.ms")
	for _, entry := range entries {
		switch {
		case entry.Value == nil || err != nil:
		case entry.Name == "cleanup.policy":
			p.uncompacted, p.deletes = !strings.Contains(*entry.Value, "compact"), strings.Contains(*entry.Value, "delete")
		case entry.Name == "retention.ms":
			p.retentionMs, err = strconv.ParseInt(*entry.Value, 10, 64)
		case entry.Name == "min.compaction.lag.ms":
			p.keepsOldValues = *entry.Value != "0"
		case entry.Name == "segment.ms":
			p.segmentMs, err = strconv.ParseInt(*entry.Value, 10, 64)
		}
	}
	if err != nil {
		return policy{err: err}
	}
	return p
}

// retentionOf returns nil if no match has a value.
func (p policy) retentionOf(matches []*Match) *Retention {
	values, newest := 0, int64(0)
	for _, m := range matches {
		values, newest = values+m.Values, max(newest, m.lastValueTime)
	}
	if values == 0 {
		return nil
	}
	r := &Retention{Message: fmt.Sprintf("the topic is not compacted, so it keeps %s ", plural(values, "matching record"))}
	switch {
	case errors.Is(p.err, kerr.TopicAuthorizationFailed):
		r.Message += "until its retention ends, which cannot be read without the permission DESCRIBE_CONFIGS"
	case p.err != nil:
		r.Message += fmt.Sprintf("until its retention ends, which cannot be read (%v)", p.err)
	case !p.deletes || p.retentionMs < 0 || p.retentionMs > centuryMillis:
		r.Message += "with no time limit"
	case newest == 0 || newest > 2*centuryMillis:
		r.Message += "for an unknown time, because the timestamps are missing or far in the future"
	case p.segmentMs > centuryMillis:
		r.Expires = time.UnixMilli(newest + p.retentionMs).UTC()
		r.Message += fmt.Sprintf("until retention deletes the segment, after %s", r.Expires.Format(time.RFC3339))
	default:
		r.Expires, r.RemovedBy = time.UnixMilli(newest+p.retentionMs).UTC(), time.UnixMilli(newest+p.retentionMs+p.segmentMs).UTC()
		r.Message += fmt.Sprintf("until retention deletes the segment, between %s and about %s",
			r.Expires.Format(time.RFC3339), r.RemovedBy.Format(time.RFC3339))
	}
	return r
}
