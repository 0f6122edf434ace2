package repair

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/replication"
)

func TestGapsAreLostWithTwoSignsOfThree(t *testing.T) {
	for signs, want := range map[lossSigns]bool{
		{}:                                      false,
		{accepted: true}:                        false,
		{lostBefore: true}:                      false,
		{gapEverywhere: true}:                   false,
		{accepted: true, lostBefore: true}:      true,
		{accepted: true, gapEverywhere: true}:   true,
		{lostBefore: true, gapEverywhere: true}: true,
		{accepted: true, lostBefore: true, gapEverywhere: true}: true,
	} {
		require.Equal(t, want, signs.gapsAreLost(), "%+v", signs)
	}
}

func TestOnlyTheEndOfAHoleAcrossFloorAndTierIsCopied(t *testing.T) {
	for name, c := range map[string]struct {
		uploaded, floor int64
		want            bool
	}{
		"across both":         {200, 150, true},
		"begins at the floor": {200, 100, false},
		"nothing is uploaded": {100, 150, false},
		"all is uploaded":     {300, 150, false},
	} {
		require.Equal(t, c.want, onlyEndIsCopied(partition.Damage{From: 100, To: 300}, c.uploaded, c.floor), name)
	}
}

func TestFloorObstacle(t *testing.T) {
	noCopy := replication.ErrNoCopy
	for name, c := range map[string]struct {
		facts floorFacts
		read  error
		want  floorObstacle
	}{
		"the tier is intact":          {floorFacts{scope: aboveFloor, sources: 1, tierFloor: 200}, noCopy, noFloorObstacle},
		"the only replica":            {floorFacts{scope: belowFloor, tierFloor: 200}, noCopy, noFloorObstacle},
		"behind, no copy":             {floorFacts{scope: belowFloor, sources: 1, tierFloor: 200, diskCleanUpTo: 149}, noCopy, thisDiskBehind},
		"behind, unsafe copy":         {floorFacts{scope: belowFloor, sources: 1, tierFloor: 200}, errUnsafeCopy, thisDiskBehind},
		"behind, safe copy":           {floorFacts{scope: belowFloor, sources: 1, tierFloor: 200}, nil, noFloorObstacle},
		"the hole is above the floor": {floorFacts{scope: belowFloor, sources: 1, tierFloor: 100}, noCopy, noFloorObstacle},
		"compacted, no copy":          {floorFacts{scope: belowFloor, sources: 1, tierFloor: 200, diskCleanUpTo: 150}, noCopy, noFloorObstacle},
		"compacted, unsafe copy":      {floorFacts{scope: belowFloor, sources: 1, tierFloor: 200, diskCleanUpTo: 150}, errUnsafeCopy, sourceBehind},
	} {
		c.facts.hole = partition.Damage{From: 100, To: 150}
		require.Equal(t, c.want, c.facts.obstacle(c.read), name)
	}
}
