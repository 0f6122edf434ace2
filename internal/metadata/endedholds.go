package metadata

import "github.com/kbroker/kbroker/internal/base/model"

const kindEndedHolds recordKind = 90

// endedHoldsRecord is in the metadata logs of releases up to 0.10.0. It listed the groups that a change of configs had taken out of
// compaction.coordination.groups. It is read, and changes nothing.
type endedHoldsRecord struct {
	topicID model.UUID
	holds   []endedHold
}

type endedHold struct {
	pattern string
	endedMs int64
}

func (*endedHoldsRecord) kind() recordKind { return kindEndedHolds }

func (r *endedHoldsRecord) code(c *coder) {
	const smallestHold = 2
	c.uuid(&r.topicID)
	list(c, &r.holds, smallestHold, func(h *endedHold) {
		c.str(&h.pattern)
		c.i64(&h.endedMs)
	})
}

func (*endedHoldsRecord) applyTombstones(*Builder) error { return nil }
