package compaction

import (
	"errors"
	"strings"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
)

// A topic without a cleanup.policy takes each broker's default, and those may differ by mistake. So a follower compacts such a topic
// only if its leader does (compaction.K9). A leader shows that by sending limits, and repeats them for each report.

var errLeaderPolicy = errors.New("log.cleanup.policy is compact on this broker, but no leader confirms that it compacts the topic too;" +
	" give all brokers the same default, or set the topic's cleanup.policy")

// quietRequests is how often a follower asks, minRetry apart, before the missing confirmation counts as a failure.
const quietRequests = 30

// confirmation is a follower's knowledge that its leader compacts.
type confirmation struct {
	// config is what the log had at the time, so that a change needs a new confirmation.
	config   *config.Topic
	requests int
}

// compactsByDefault is false below the feature level at which every leader answers reports. The disk of a tiered topic follows its
// leader anyway.
func (r *Replica) compactsByDefault() bool {
	img := r.c.o.Image()
	return r.compacted() && r.tier.Load() == nil && img.Feature(metadata.FeatureKbrokerVersion) >= metadata.LevelLogIntegrity &&
		!strings.Contains(img.Config(metadata.ResourceTopic, r.log.Name().Topic)["cleanup.policy"], "compact")
}

// requireLeadersPolicy fails, and asks the leader, if a pass needs its confirmation.
func (d *disk) requireLeadersPolicy() (err error) {
	r := d.r
	if !r.compactsByDefault() {
		return nil
	}
	d.locked(func() {
		if r.mu.leader == r.c.o.NodeID || d.confirmed.config == r.log.Partition().Config() {
			return
		}
		r.mu.machine.RepeatReport()
		err = errOutdated
		if d.confirmed.requests++; d.confirmed.requests > quietRequests {
			err = errLeaderPolicy
		}
	})
	if err != nil {
		r.notifyPeers()
	}
	return err
}

// confirmPolicy has a leader answer a follower's report with its limits.
func (r *Replica) confirmPolicy(follower int32) {
	if r.compactsByDefault() {
		r.disk().locked(func() { r.mu.machine.RepeatQuestion(follower) })
		r.notifyPeers()
	}
}

// policyConfirmed is called when a follower has accepted limits.
func (r *Replica) policyConfirmed() {
	if !r.compactsByDefault() {
		return
	}
	d := r.disk()
	d.locked(func() {
		if d.confirmed.requests > 0 {
			d.retryAt = time.Time{}
			r.checkAt(time.Now())
		}
		d.confirmed = confirmation{config: r.log.Partition().Config()}
	})
}
