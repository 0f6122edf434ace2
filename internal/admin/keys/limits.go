package keys

import (
	"fmt"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/base/copies"
)

// limitsOf returns what the receipt of a search does not cover. The brokers add the limits of their store later.
func (r *Request) limitsOf(all *Findings) (limits []string) {
	anyTopic := func(test func(*TopicFindings) bool) bool { return slices.ContainsFunc(all.Topics, test) }
	add := func(applies bool, limit string) {
		if applies {
			limits = append(limits, limit)
		}
	}
	inValue := r.Selector.Query().InValue
	add(anyTopic(func(f *TopicFindings) bool { return len(f.Matches) > 0 && !f.policy.uncompacted }), copies.LimitTombstone)
	add(r.Selector.Exact(), copies.LimitExactBytes)
	add(!inValue, "personal data in the values of other keys")
	add(inValue, "personal data in values that do not have the selected field")
	add(anyTopic(func(f *TopicFindings) bool { return f.Keyless > 0 }), "records without a key")
	limits = append(limits, copies.CommonLimits()...)
	add(r.Topic == "", limitOtherTopics)
	return limits
}

const limitOtherTopics = "topics that are not listed here, such as those that the user may not describe"

// limitBelowLogStart applies to each topic that is searched but cannot be compacted.
const limitBelowLogStart = "records below the log start of a topic that is not compacted"

func (rc *Receipt) addLimits(limits ...string) {
	for _, limit := range limits {
		if !slices.Contains(rc.NotCovered, limit) {
			rc.NotCovered = append(rc.NotCovered, limit)
		}
	}
}

var limitsOfDoubts = map[DoubtKind]string{
	DoubtNear:        "similar keys in %s, which keep their values",
	DoubtUndecodable: "records in %s that could not be decoded",
	DoubtOrphaned:    "keys in %s whose newest value names nobody",
	DoubtForm:        "the records in %s, which have another form than the one asked for",
}

// noteDoubts records the doubts about a topic that do not stop the erasure.
func (rc *Receipt) noteDoubts(e *TopicErasure, doubts []Doubt) {
	for _, d := range doubts {
		kinds := &e.Ignored
		switch {
		case d.Ignored:
		case d.Effect == Warns:
			kinds = &e.Warnings
		case d.Effect == LeavesIncomplete:
			e.Unknown = d.Message
			continue
		default:
			continue
		}
		if !slices.Contains(*kinds, d.Kind) {
			*kinds = append(*kinds, d.Kind)
		}
		if d.Kind == DoubtNear && rc.IsForRecords() {
			rc.addLimits("similar records in " + e.Topic + ", which stay")
		} else if d.Kind.leavesValues() {
			rc.addLimits(fmt.Sprintf(limitsOfDoubts[d.Kind], e.Topic))
		}
	}
}

// describeTombstones says until when the keys of a confirmed erasure stay in their tombstones, or returns "" if there are none.
func (rc *Receipt) describeTombstones() string {
	const stay = "The keys stay in their tombstones, so that consumers that are away learn of the erasure. "
	var last time.Time
	for _, e := range rc.Topics {
		switch {
		case !e.Confirmed || len(e.TombstonesBelow) == 0:
		case e.TombstonesRemovedBy.IsZero():
			return stay + "The cluster has not stored a time for their removal, which needs kbroker.version 9 and an active controller; " +
				"erase the keys again once it has both."
		case e.TombstonesRemovedBy.After(last):
			last = e.TombstonesRemovedBy
		}
	}
	if last.IsZero() {
		return ""
	}
	return stay + "Those are removed by " + last.Format(time.RFC3339) + ", unless a replica is away or a named group has not read them."
}
