package compaction

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/protocol/private"
)

func TestWhatATombstoneWaitsFor(t *testing.T) {
	now := time.UnixMilli(1000)
	for want, change := range map[string]func(*Tombstone, *Partition){
		"it is due": func(_ *Tombstone, p *Partition) {
			p.Unread.Readers = []Reader{{Held: true, State: ReaderHeld, Committed: 8}}
		},
		"compaction has a prob":   func(_ *Tombstone, p *Partition) { p.Error = "disk full" },
		"no pass of compaction":   func(_ *Tombstone, p *Partition) { p.Replicas[0].CleanUpTo = 7 },
		"beyond offset 7 yet":     func(_ *Tombstone, p *Partition) { p.Replicas[0].CleanUpTo, p.CleanableUpTo = 7, 7 },
		"slow consumers":          func(s *Tombstone, _ *Partition) { s.Horizon = admin.TimeOf(1001) },
		"begins only when":        func(s *Tombstone, _ *Partition) { s.Horizon = admin.Time{} },
		"last record":             func(s *Tombstone, _ *Partition) { s.Last = true },
		"2 has not compacted":     func(_ *Tombstone, p *Partition) { p.Replicas[1].CleanUpTo, p.TombstonesBelow = 7, 7 },
		"2 has not reported":      func(_ *Tombstone, p *Partition) { p.Replicas[1].CleanUpTo, p.TombstonesBelow = -1, 0 },
		"only below offset 7":     func(_ *Tombstone, p *Partition) { p.TombstonesBelow = 7 },
		"the tier must":           func(s *Tombstone, p *Partition) { s.Tiered, s.Horizon, p.TombstonesBelow = true, admin.Time{}, 7 },
		"no coordinator":          func(_ *Tombstone, p *Partition) { p.Obstacle = "no coordinator" },
		"could not be listed":     func(_ *Tombstone, p *Partition) { p.Unread.Complete = false },
		"a group holds back":      func(_ *Tombstone, p *Partition) { p.HeldForGroupsSince = admin.TimeOf(1) },
		"could not be asked":      func(_ *Tombstone, p *Partition) { *p = Partition{} },
		"consumers that are away": func(_ *Tombstone, p *Partition) { p.stay = &private.TombstoneStay{KeptFrom: 7} },
		"group g has not": func(_ *Tombstone, p *Partition) {
			p.Unread.Readers = []Reader{{Group: "g", Held: true, State: ReaderHeld, Committed: 7, Due: admin.TimeOf(1000)}, {Group: "not named", State: ReaderMissed}}
		},
	} {
		tombstone := Tombstone{Offset: 7, Horizon: admin.TimeOf(1000)}
		p := &Partition{TombstonesBelow: 8, CleanableUpTo: 8, Replicas: []Replica{{1, 8, 8}, {2, 8, 8}}, Unread: &UnreadTombstones{Complete: true}}
		change(&tombstone, p)
		waits := tombstone.Waits(p, now)
		assert.True(t, len(waits) == 1 && strings.Contains(waits[0].Reason, want), "%s: %v", want, waits)
	}
}
