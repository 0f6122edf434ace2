package broker

import (
	"context"
	"errors"
	"slices"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/replication"
)

// Damage that the tier holds needs no other replica: the disk drops the segment, and readers get the records from the tier meanwhile.

var errAwaitsDrop = errors.New("the tier has them, so this broker removes them from its disk once their whole segment is uploaded " +
	"and the store confirms that; if that lasts, see kbroker tier describe")

var errAwaitsChoice = errors.New("the tier has them, but has another owner or differs from this log at later offsets; " +
	"they come back after kbroker tier take-over, whichever side you keep")

// uploadedBelow returns the offset below which the tier is known to hold this log, or 0.
func (r *replica) uploadedBelow() int64 {
	if t := r.tier.Load(); t == nil || t.InConflict() {
		return 0
	}
	mark, _ := r.log().TierMark()
	return mark.End
}

// inTier reports whether the tier holds damaged offsets. If so, it has the disk give them up.
func (r *replica) inTier(d partition.Damage) bool {
	t := r.tier.Load()
	if t == nil || t.InConflict() {
		return false
	}
	if r.reportedWhole(r.partitionState()) { // the report has to be withdrawn first, or the tier could go too
		r.b.registration.ReportDirs(r)
	} else {
		t.DropDamaged(d.To)
	}
	return d.To <= r.uploadedBelow()
}

// leaveToTier follows a failed attempt on a hole, and returns what that waits for now.
func (j *repair) leaveToTier(ctx context.Context, failure error) error {
	t := j.r.tier.Load()
	unread := t != nil && t.Writable() == nil && !t.InConflict() && t.Confirmed().Before(j.foundAt)
	if t != nil && errors.Is(failure, replication.ErrNoCopy) {
		if err := t.AwaitsTakeOver(); err != nil {
			t.Refresh()
			return err
		}
	}
	switch {
	case j.r.inTier(j.r.restOf(j.hole)):
		j.requestUpload(ctx)
		return errAwaitsDrop
	case unread && errors.Is(failure, replication.ErrNoCopy): // A follower hears of uploads late.
		t.Refresh()
		return errors.New("the tier may have them, and has not been read yet; if that lasts, see kbroker tier describe")
	}
	return failure
}

// restOf returns a hole without the part above the tier, if that is closed.
func (r *replica) restOf(hole partition.Damage) partition.Damage {
	above := partition.Damage{From: r.uploadedBelow(), To: hole.To}
	if hole.From < above.From && !slices.ContainsFunc(r.log().Damage(), func(d partition.Damage) bool { return overlap(d, above) }) {
		hole.To = min(hole.To, above.From)
	}
	return hole
}

// requestUpload has the leader upload the rest of the damaged segment. Its own segments end elsewhere, so on an idle topic that could
// take until the next roll.
func (j *repair) requestUpload(ctx context.Context) {
	r := j.r
	t, uploaded, leader := r.tier.Load(), r.uploadedBelow(), r.partitionState().Leader
	end, sealed := r.log().NextSegment(j.hole.To - 1)
	switch {
	case t == nil || !sealed || end <= uploaded:
	case leader == r.b.o.NodeID:
		t.UploadNow(end)
	default:
		want := r.rangeFor(partition.Damage{To: end})
		want.Sources = slices.DeleteFunc(want.Sources, func(s replication.Source) bool { return s.Broker != leader })
		_, _ = j.reader.Read(ctx, &want, uploaded-1) // The next attempt asks again.
		t.Refresh()
	}
}

// uploadForRepair is the leader's side of requestUpload. A range that begins in the tier is uploaded to its end.
func (r *replica) uploadForRepair(from, to int64) {
	if t, uploaded := r.tier.Load(), r.uploadedBelow(); t != nil && from < uploaded && uploaded < to {
		t.UploadNow(to)
	}
}

// replacesDamage reports whether the tier can serve a read of the disk that has failed. Only a leader knows that both have one history.
func (s coldSource) replacesDamage(offset int64, err error) bool {
	if !errors.As(err, new(*partition.DamageError)) || s.t.InConflict() || s.r.b.newest.Load().TierStore().Access != metadata.TierOwned {
		return false
	}
	m := s.t.Writable()
	return m != nil && m.LogStart <= offset && offset < m.End
}
