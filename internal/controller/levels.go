package controller

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// LevelReportInterval is how often a controller reports the kbroker.version that it supports while the cluster is below it.
// Brokers report theirs when they register. Controllers have no registration that the first release could read.
const LevelReportInterval = time.Second

// levelReportLife is how long a report counts. A controller that was downgraded does not withdraw its report.
const levelReportLife = 3 * LevelReportInterval

// levelReport is the highest kbroker.version that a member of the quorum supports.
type levelReport struct {
	member model.MemberID
	level  int16
	at     time.Time
	// broker is set if the member's node is a broker too.
	broker bool
}

// raiseLevel returns the records that go with a higher kbroker.version. It refuses unless every member of the quorum can read them.
func (v *view) raiseLevel(level int16) ([]metadata.Record, error) {
	for _, m := range slices.Concat(v.members.Voters, v.members.Observers) {
		if m.Member == 0 || m.ID == v.self.nodeID {
			continue // a broker, or this controller
		}
		if r := v.members.levels[m.Member]; r.level < level || v.now.Sub(r.at) > levelReportLife {
			return nil, refuse(kerr.InvalidUpdateVersion, "Controller %d has not reported that it supports %s %d. Upgrade it, start it, and try again.",
				m.ID, metadata.FeatureKbrokerVersion, level)
		}
	}
	if v.img.Feature(metadata.FeatureKbrokerVersion) > 0 {
		return nil, nil
	}
	return []metadata.Record{&metadata.UpgradedRecord{}}, nil
}
