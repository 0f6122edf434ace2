package replica

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Writer is somebody who changes a log.
type Writer uint8

// The table admission says when each of these may write.
const (
	// Producer appends records or markers, as a client or as a coordinator.
	Producer Writer = iota
	// Deleter raises the log start for a DeleteRecords request.
	Deleter
	// Mirror appends the records of another cluster, and follows its log start.
	Mirror
	// Retention deletes old segments.
	Retention
	// Fetcher copies the leader's log, and truncates what the leader lacks.
	Fetcher
	// Tier drops the segments that are uploaded, and follows the log start of the tier.
	Tier
	// TierRecovery makes the log of an elected replica continue the tier.
	TierRecovery
)

// writerRule says when a writer may change a log.
type writerRule struct {
	kinds []Kind
	// inOneEpoch is set for a writer that was started for one leader epoch, and is refused in any other.
	inOneEpoch bool
	// mirrorRefusal is set for a writer that a mirrored partition refuses. It completes the sentence "The topic is mirrored, and ...".
	mirrorRefusal string
}

var admission = [...]writerRule{
	// A resigning leader goes on until its successor is elected, as in a controlled shutdown. A yielding one must stop, because new
	// records would take offsets that the other log has committed.
	Producer: {kinds: []Kind{Leading, Resigning}, mirrorRefusal: "takes no writes"},
	// DeleteRecords uses no new offsets, so a yielding leader may begin it. It succeeds only once all live replicas have followed.
	Deleter: {kinds: []Kind{Leading, Resigning, Yielding}, mirrorRefusal: "follows the log start of its source"},
	// Each leader epoch belongs either to a mirror or to producers. Say that a promotion has raised the epoch from 4 to 5. A late append
	// of the mirror then names epoch 4 and is refused, although the leader is the same.
	Mirror: {kinds: []Kind{Leading, Resigning}, inOneEpoch: true},
	// A follower's clock or settings may be wrong without anybody noticing, and it would pass its log start on to the intact replicas
	// when it is elected. A leader that doubts its own log deletes nothing either.
	Retention: {kinds: []Kind{Leading}},
	// A late response of the former leader must not reach a log that follows the next one.
	Fetcher: {kinds: []Kind{Following, Refilling}, inOneEpoch: true},
	// What is uploaded is committed, so the role does not matter.
	Tier: {kinds: []Kind{Following, Refilling, Outdated, Recovering, Leading, Resigning, Yielding}},
	// It may cut records off, so it runs before the leader serves anybody.
	TierRecovery: {kinds: []Kind{Recovering}, inOneEpoch: true},
}

// Admits reports whether the role lets a writer change the log. epoch is the one for which the writer was started, if any.
func (role Role) Admits(w Writer, epoch int32) bool {
	rule := &admission[w]
	switch {
	case !slices.Contains(rule.kinds, role.Kind), rule.inOneEpoch && epoch != role.Epoch:
		return false
	case w == Fetcher:
		return role.Leader != model.NoLeader
	case w == Mirror:
		return role.Mirror != ""
	}
	return role.Mirror == "" || rule.mirrorRefusal == ""
}

// admitLocked returns the error for a writer that the role or the Host refuses.
func (r *Replica) admitLocked(w Writer, epoch int32) error {
	role := r.role.viewLocked()
	if role.Admits(w, epoch) {
		return r.host.MayWriteLocked(w)
	}
	if refusal := admission[w].mirrorRefusal; refusal != "" && role.Mirror != "" && role.Kind.Leads() {
		return &MirroredError{role.Mirror, r.Name.Topic, refusal}
	}
	return r.notLeader(role)
}

// IfAdmitted runs fn while a writer could change the log, or returns why it could not.
func (r *Replica) IfAdmitted(w Writer, epoch int32, fn func() error) error {
	r.role.RLock()
	defer r.role.RUnlock()
	if err := r.admitLocked(w, epoch); err != nil {
		return err
	}
	return fn()
}

// AppliesRetention reports whether the role admits Retention. It takes no lock, because it is asked from inside a job of the log,
// for which the holder of the lock may be waiting.
func (r *Replica) AppliesRetention() bool { return r.Is(admission[Retention].kinds...) }

// MirroredError refuses a client's change of a mirrored partition.
type MirroredError struct{ mirror, topic, rule string }

func (e *MirroredError) Error() string { return metadata.MirrorRefusal(e.mirror, e.topic, e.rule) }

func (*MirroredError) Unwrap() error { return kerr.PolicyViolation }
