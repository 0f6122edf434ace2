package compaction

import (
	"errors"
	"strings"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/broker/compaction/passes"
	"github.com/kbroker/kbroker/internal/metadata"
)

// A topic without a cleanup.policy takes each broker's default, and those may differ by mistake. Say that only broker 3 has
// log.cleanup.policy=compact, and that a topic of events has the same key at the offsets 10 and 20. Broker 3 would remove the first, and
// consumers would lose it once that broker leads. So a follower compacts such a topic only if its leader does (compaction.K9). A leader
// shows that by sending limits, and repeats them for each report.

var errLeaderPolicy = errors.New("log.cleanup.policy is compact on this broker, but no leader confirms that it compacts the topic too;" +
	" give all brokers the same default, or set the topic's cleanup.policy")

// quietRequests is how often a follower asks, a second apart, before the missing confirmation counts as a failure.
const quietRequests = 30

// confirmation is a follower's knowledge that its leader compacts.
type confirmation struct {
	// config is what the log had at the time, so that a change needs a new confirmation.
	config *config.Topic
	// requests counts how often the follower has asked in vain.
	requests int
}

// compactsByDefault reports whether only this broker's default makes the topic compacted. It is false during a takeover, when not
// every leader answers reports, and for a tiered topic, whose disks follow the leader anyway.
func (r *Replica) compactsByDefault() bool {
	img := r.c.o.Image()
	if !r.compacted() || r.tier.Load() != nil || !img.Policy().Integrity {
		return false
	}
	return !strings.Contains(img.Config(metadata.ResourceTopic, r.log.Name().Topic)["cleanup.policy"], "compact")
}

// requireLeadersPolicy fails, and asks the leader, if a pass needs its confirmation.
func (d *disk) requireLeadersPolicy() error {
	r := d.r
	if !r.compactsByDefault() {
		return nil
	}
	r.mu.Lock()
	if r.leadsLocked() || d.confirmed.config == r.log.Partition().Config() {
		r.mu.Unlock()
		return nil
	}
	r.mu.machine.RepeatReport()
	d.confirmed.requests++
	requests := d.confirmed.requests
	r.mu.Unlock()

	r.notifyPeers()
	if requests > quietRequests {
		return errLeaderPolicy
	}
	return passes.ErrOutdated
}

// confirmPolicy has a leader answer a follower's report with its limits.
func (r *Replica) confirmPolicy(follower int32) {
	if r.compactsByDefault() {
		r.locked(func() { r.mu.machine.RepeatQuestion(follower) })
		r.notifyPeers()
	}
}

// policyConfirmed is called when a follower has accepted limits. A pass that has waited for them runs at once.
func (r *Replica) policyConfirmed() {
	if !r.compactsByDefault() {
		return
	}
	d := r.disk()
	r.mu.Lock()
	defer r.mu.Unlock()
	if d.confirmed.requests > 0 {
		d.driver.state.history.RetryAt = time.Time{}
		r.checkAt(time.Now())
	}
	d.confirmed = confirmation{config: r.log.Partition().Config()}
}
