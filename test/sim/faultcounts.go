package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// faultCounts counts the random faults of one or more runs. A run skips a fault that is impossible at that moment, or that the cluster
// need not survive. If that became common, the runs would pass and test little, so the counts are printed.
type faultCounts struct {
	Drawn int
	// Skipped counts those that did not strike, by reason. A fault that damages several files can count once for each.
	Skipped map[string]int
}

// These are the reasons for which several kinds of faults are skipped.
const (
	noPartition = "there was no partition to change"
	onlyCopy    = "the damage might have hit the only copy"
)

func (c *faultCounts) skip(reason string) {
	c.add(faultCounts{Skipped: map[string]int{reason: 1}})
}

func (c *faultCounts) add(other faultCounts) {
	if c.Skipped == nil {
		c.Skipped = map[string]int{}
	}
	c.Drawn += other.Drawn
	for reason, count := range other.Skipped {
		c.Skipped[reason] += count
	}
}

func (c *faultCounts) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d random faults were drawn", c.Drawn)
	for _, reason := range slices.Sorted(maps.Keys(c.Skipped)) {
		fmt.Fprintf(&b, "\n%d faults or parts of them were skipped, because %s", c.Skipped[reason], reason)
	}
	return b.String()
}
