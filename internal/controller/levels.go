package controller

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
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

func levelReportOf(req *kmsg.UpdateRaftVoterRequest, now time.Time) *levelReport {
	return &levelReport{member: private.MemberOf(req), level: private.SupportedLevel(req), at: now, broker: private.HasBrokerRole(req)}
}

// supports reports whether a member of the quorum is this controller, or has lately reported a level.
func (v *view) supports(m quorum.Replica, level int16) bool {
	r := v.members.levels[m.Member]
	return m.ID == v.self.nodeID || (r.level >= level && v.now.Sub(r.at) <= levelReportLife)
}

// checkLevel refuses a higher kbroker.version unless every member of the quorum can read its records.
func (v *view) checkLevel(level int16) error {
	for _, m := range slices.Concat(v.members.Voters, v.members.Observers) {
		if isBroker := m.Member == 0; !isBroker && !v.supports(m, level) {
			return refuse(kerr.InvalidUpdateVersion, "Controller %d has not reported that it supports %s %d. Upgrade it, start it, and try again.",
				m.ID, metadata.FeatureKbrokerVersion, level)
		}
	}
	return nil
}
