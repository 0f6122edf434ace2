package mirrorapi

import "github.com/kbroker/kbroker/internal/base/operation"

// NeededInput is sent by a leader to the syncing broker, with the name of a mirror.
const NeededInput operation.Name[string, Needed] = "needed-input"

// Needed says which records the groups would read again after a failover, although they have passed them in the source.
type Needed struct {
	// AgeMs is the time since the source's group offsets were read, or Unknown.
	AgeMs int64 `json:"ageMs"`
	// From has the first such offset by topic and partition. It lacks the partitions without one.
	From map[string]map[int32]int64 `json:"from,omitempty"`
}
