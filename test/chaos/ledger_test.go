package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// entry is a record. One without a value is a tombstone.
type entry struct {
	offset     int64
	key, value string
	millis     int64
}

func (e entry) String() string {
	return fmt.Sprintf("%s=%s at offset %d", e.key, cmp.Or(e.value, "null"), e.offset)
}

// policy is what a topic's configs allow the brokers to remove.
type policy struct {
	compact bool
	// held keeps the tombstones that a group has not read.
	held bool
	// maxAge and minRecords stand for retention by time and by size, unless they are zero.
	maxAge     time.Duration
	minRecords int
}

// ledger is the clients' record of one partition.
type ledger struct {
	// entries has what a read_committed consumer would get if nothing were ever removed.
	entries []entry
	// end is the offset after the last acknowledged record, which may be an aborted one.
	end int64
	// deletedBelow is the offset of the last DeleteRecords, and groupAt that of the holding group.
	deletedBelow, groupAt int64
	// givenUp has the offsets that were rightly removed under an earlier policy.
	givenUp map[int64]bool
}

// view is what a replica serves to a read_committed consumer.
type view struct {
	start   int64
	entries []entry
	// at is when the reading ended.
	at time.Time
}

func search(entries []entry, offset int64) (int, bool) {
	return slices.BinarySearchFunc(entries, offset, func(e entry, offset int64) int { return cmp.Compare(e.offset, offset) })
}

func (v view) has(e entry) bool {
	_, found := search(v.entries, e.offset)
	return found
}

var errDeletedKey = wrongf("a deleted key is back")

// judge returns an error unless the view is the ledger, less what the policy allows to be removed.
func (l *ledger) judge(v view, p policy) error {
	served := map[string]entry{}
	for i, e := range v.entries {
		if at, found := search(l.entries, e.offset); !found {
			return wrongf("%s was aborted, or never acknowledged there", e)
		} else if l.entries[at] != e {
			return wrongf("%s has replaced %s", e, l.entries[at])
		}
		if i > 0 && e.offset <= v.entries[i-1].offset {
			return wrongf("%s is out of order", e)
		}
		served[e.key] = e
	}
	var lost []entry
	superseded := map[string]bool{}
	for i, e := range slices.Backward(l.entries) {
		switch {
		case v.has(e), e.offset < v.start && l.mayExpire(i, p, v.at):
		case e.value == "" && !superseded[e.key] && served[e.key].value != "":
			return fmt.Errorf("%w: %s is served without its tombstone at %d", errDeletedKey, served[e.key], e.offset)
		case l.givenUp[e.offset], p.compact && superseded[e.key]:
		case !p.compact || e.value != "":
			lost = append(lost, e)
		case p.held && e.offset >= l.groupAt:
			return wrongf("the tombstone %s is gone, although the holding group is at %d", e, l.groupAt)
		}
		superseded[e.key] = true
	}
	if len(lost) > 0 {
		return wrongf("%d of %d acknowledged records are lost, from %s to %s; the log starts at %d",
			len(lost), len(l.entries), lost[len(lost)-1], lost[0], v.start)
	}
	return nil
}

// mayExpire reports whether the log may start above entry i.
func (l *ledger) mayExpire(i int, p policy, now time.Time) bool {
	e := l.entries[i]
	return e.offset < l.deletedBelow || p.maxAge > 0 && now.Sub(time.UnixMilli(e.millis)) >= p.maxAge ||
		p.minRecords > 0 && i < len(l.entries)-p.minRecords
}

// giveUp accepts that what the view lacks is gone for good.
func (l *ledger) giveUp(v view) {
	for _, e := range l.entries {
		if !v.has(e) {
			l.givenUp[e.offset] = true
		}
	}
}

// compactedSince returns an error unless the cleaner has removed a tombstone at or above an offset. Only those below a served
// record count, because the ledger may be newer than the view.
func (l *ledger) compactedSince(v view, offset int64) error {
	for _, e := range l.entries {
		if at, found := search(v.entries, e.offset); e.value == "" && e.offset >= max(offset, v.start) && !found && at < len(v.entries) {
			return nil
		}
	}
	return fmt.Errorf("no tombstone from offset %d on is removed", offset)
}

func TestLedgerAcceptsOnlyWhatThePolicyAllows(t *testing.T) {
	a1, b, a2, noB, c := entry{0, "a", "1", 0}, entry{1, "b", "2", 1000}, entry{2, "a", "3", 2000}, entry{4, "b", "", 3000}, entry{5, "c", "4", 4000}
	compact := policy{compact: true}
	for name, tc := range map[string]struct {
		ledger ledger
		policy policy
		start  int64
		served []entry
		want   string
	}{
		"whole":                {served: []entry{a1, b, a2, noB, c}},
		"short":                {served: []entry{a1, b, a2, noB}, want: "1 of 5 acknowledged records are lost"},
		"aborted":              {served: []entry{{3, "a", "9", 0}}, want: "was aborted"},
		"replaced":             {served: []entry{{0, "a", "9", 0}}, want: "has replaced"},
		"repeated":             {served: []entry{a1, a1}, want: "out of order"},
		"compacted":            {policy: compact, served: []entry{a2, c}},
		"compacted by mistake": {served: []entry{a2, c}, want: "3 of 5"},
		"given up":             {ledger: ledger{givenUp: map[int64]bool{0: true}}, served: []entry{a2, c}, want: "2 of 5"},
		"old value":            {policy: compact, served: []entry{a1, c}, want: "from a=3"},
		"deleted key":          {policy: compact, served: []entry{b, a2, c}, want: "a deleted key is back"},
		"held":                 {ledger: ledger{groupAt: 4}, policy: policy{compact: true, held: true}, served: []entry{a2, c}, want: "holding group"},
		"released":             {ledger: ledger{groupAt: 5}, policy: policy{compact: true, held: true}, served: []entry{a2, c}},
		"wrong start":          {ledger: ledger{deletedBelow: 1}, start: 2, served: []entry{a2, noB, c}, want: "1 of 5"},
		"expired":              {policy: policy{maxAge: 4 * time.Second}, start: 2, served: []entry{a2, noB, c}},
		"expired early":        {policy: policy{maxAge: 4 * time.Second}, start: 4, served: []entry{noB, c}, want: "1 of 5"},
		"gap in old records":   {policy: policy{maxAge: time.Second}, served: []entry{a1, a2, noB, c}, want: "1 of 5"},
		"too small":            {policy: policy{minRecords: 3}, start: 4, served: []entry{noB, c}, want: "1 of 5"},
	} {
		tc.ledger.entries = []entry{a1, b, a2, noB, c}
		err := tc.ledger.judge(view{tc.start, tc.served, time.UnixMilli(5000)}, tc.policy)
		if tc.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, tc.want, name)
		}
	}
}
