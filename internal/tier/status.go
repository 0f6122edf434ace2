package tier

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/tier/continuity"
)

// Status describes one replica's tier.
type Status struct {
	Leader bool
	// The tier holds the offsets from LogStart up to End, and the disk those from LocalStart up to LogEnd. End is -1
	// while the manifest is not loaded.
	LogStart, LocalStart, End, LogEnd int64
	// Objects and Bytes count what is live. DoomedObjects and DoomedBytes count what waits for its deletion.
	Objects, Bytes             int64
	DoomedObjects, DoomedBytes int64
	LocalBytes                 int64
	// PendingBytes are not uploaded. LagBytes are those of them that lie in the LagSegments sealed segments.
	PendingBytes, LagBytes, LagSegments int64
	// UpTo is when the newest record in the tier was written, or zero.
	UpTo time.Time
	// Reason says why the leader has not uploaded the offsets from End on. Failing is set if that is an error.
	Reason  string
	Failing bool
	// Damaged is the number of objects that are known to be damaged or missing.
	Damaged int
}

// Status answers from what the replica knows, without a request to the store.
func (p *Partition) Status() Status {
	s, t, l := p.counts(), p.term.Load(), p.loaded.Load()
	p.mu.Lock()
	err := cmp.Or(p.mu.upkeep.err, p.mu.upload.err) // A fenced leader never repeats its last upload.
	p.mu.Unlock()
	var u upload
	switch {
	case err != nil:
	case t == nil:
		u.obstacle = ErrNotLeader.Error()
	case l == nil || t.is(recovering):
		u.obstacle = "the leader is reading the manifest"
	case l.borrowed:
		u.obstacle = errBorrowed.Error()
	default:
		u, err = p.nextUpload(t, l, time.Now())
	}
	s.Reason, s.Failing = cmp.Or(u.obstacle, "an upload is under way"), err != nil
	if err != nil {
		s.Reason = oneLine(err)
	}
	return s
}

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// counts returns the numbers of a Status.
func (p *Partition) counts() Status {
	log, t, l := p.replica.Log(), p.term.Load(), p.loaded.Load()
	o := log.Offsets()
	s := Status{
		Leader: t != nil, LogStart: o.LogStart, LocalStart: log.LocalStart(), End: model.NoOffset, LogEnd: o.LogEnd,
		LocalBytes: log.Size(),
	}
	mark, _ := log.TierMark()
	uploaded := max(mark.End, o.LogStart)
	p.mu.Lock()
	defer p.mu.Unlock()
	s.Damaged, _ = p.repairs.Confirmed()
	if l != nil {
		uploaded = max(uploaded, l.End)
		s.End, s.Objects, s.Bytes = l.End, int64(len(l.Objects)), l.dataBytes
		if s.Objects > 0 {
			s.UpTo = time.UnixMilli(l.Objects[s.Objects-1].Written)
		}
		for _, d := range l.Doomed {
			if t == nil || !t.garbage.deleted[d.ID] {
				s.DoomedObjects, s.DoomedBytes = s.DoomedObjects+1, s.DoomedBytes+d.Bytes
			}
		}
	}
	pending, sealed := backlog(log, uploaded)
	s.PendingBytes, s.LagSegments = pending, int64(sealed)
	if sealed > 0 {
		s.LagBytes = max(0, pending-activeSegment(log).Size())
	}
	return s
}

// reportAfter is how long a failure lasts before it is a problem. One that makes a partition unavailable is reported sooner.
const (
	reportAfter         = time.Minute
	reportRecoveryAfter = 5 * time.Second
)

// trouble is a kind of problem. Its texts follow the names of the partitions, and the cause.
type trouble struct {
	code           model.FindingCode
	effect, remedy string
	warning        bool
}

const giveUpTier = "take the topic out of the tier with kbroker tier leave TOPIC, which downloads it first. If the bucket's copy is gone " +
	"for good, add --discard: it keeps what the disks have, and first lists the offsets that would go. Then back up the disks again, " +
	"because earlier backups need the tier, which is deleted after remote.log.delete.delay.ms"

const repairManifest = "Unless another cluster has restored the topic, run kbroker tier check TOPIC --rewrite-manifests, which " +
	"rebuilds the manifest from the objects. In a cluster that comes from a backup and replaces the old cluster, run kbroker tier take-over"

var (
	troubleRecovery = &trouble{
		code:   "tier-comparison-waiting",
		effect: "takes no requests, because its log may lack records and must first be compared with the tier",
		remedy: "Make the bucket reachable, or " + giveUpTier,
	}
	troubleNoEpoch = &trouble{
		code:   "tier-comparison-waiting",
		effect: "takes no writes, because its disk may come from a backup",
		remedy: "Make either of them reachable",
	}
	troubleTaken = &trouble{
		code:   "tier-taken-over",
		effect: "refuses writes and cannot read the tier",
		remedy: "Stop that cluster and take the tier back with kbroker tier take-over. Or copy the records that only this " +
			"cluster has, then move the clients there and delete the topic here: run kbroker copy --append for each --partition, " +
			"with the --offset that kbroker tier describe names for it. If that cluster has run kbroker tier take-over --keep log, " +
			"it has moved earlier records to set-aside/ in the bucket",
	}
	troubleClaimed = &trouble{
		code:   "tier-claimed-by-copy",
		effect: troubleMismatch.effect,
		remedy: "Stop that copy for good, and take the tier back with kbroker tier take-over",
	}
	troubleConflict = &trouble{
		code:   "tier-conflict",
		effect: "has other records than the tier, and keeps them on its disk",
		remedy: "While this broker leads, run kbroker tier take-over --dry-run, which shows whether the log can stay. Then choose with " +
			"kbroker tier take-over --keep log or --keep tier; the other records are set aside",
	}
	troubleBehind = &trouble{
		code:   "tier-ahead-of-log",
		effect: "takes no writes until its log continues at the end of the tier",
		remedy: "That needs the bucket and the controller, and no other action",
	}
	troubleObjectsAhead = &trouble{
		code:   "tier-objects-ahead",
		effect: troubleBehind.effect,
		remedy: "If its disks come from a backup, run kbroker tier take-over, which rebuilds the manifest from the objects",
	}
	troubleOvertaken = &trouble{
		code:   "tier-copy-overtaken",
		effect: "may lack keys that the old cluster has written again",
		remedy: "Restore the cluster again for a complete state", warning: true,
	}
	troubleDeleted  = &trouble{code: "tier-deleted", effect: "has only the records on its disk", remedy: "Put the objects back into the bucket, or " + giveUpTier}
	troubleMismatch = &trouble{
		code:   "tier-mismatch",
		effect: "uploads nothing and removes nothing from its disk",
		remedy: "Put the newest objects and manifests back into the bucket and run kbroker tier check TOPIC --rewrite-manifests, or " + giveUpTier,
	}
	troubleManifest         = &trouble{code: "tier-manifest-unusable", effect: troubleMismatch.effect, remedy: repairManifest}
	troubleRecoveryManifest = &trouble{code: "tier-manifest-unusable", effect: troubleRecovery.effect, remedy: repairManifest}

	troubleDamage = &trouble{
		code:   "tier-objects-damaged",
		effect: "has found damaged objects in the tier",
		remedy: "Make a broker that still has the records the leader, put the objects back from a backup or an earlier " +
			"version, or give up only the unreadable records with kbroker tier check TOPIC --verify --give-up-missing",
	}
	troubleFailing = &trouble{
		code:    "tier-upload-failing",
		effect:  "cannot keep the tier up to date, so its disk fills",
		remedy:  "Fix the cause; kbroker tier describe shows each partition. If the bucket is lost for good, run kbroker tier leave TOPIC --discard",
		warning: true,
	}
	troubleOutdated = &trouble{
		code:   "tier-manifest-outdated",
		effect: "reads an outdated manifest, so this cluster may lack records that the bucket has",
		remedy: "If the old cluster is gone for good, run kbroker tier take-over, which rebuilds the manifest. Otherwise run " +
			"kbroker tier check TOPIC --rewrite-manifests there, and make a new copy", warning: true,
	}
	troubleDownload = &trouble{
		code:   "tier-download-failing",
		effect: "cannot download the tier that the topic is leaving",
		remedy: "Fix the cause, or keep the tier with kbroker tier leave TOPIC --cancel", warning: true,
	}
	troubles = []*trouble{
		troubleRecovery, troubleRecoveryManifest, troubleTaken, troubleManifest, troubleMismatch, troubleDamage, troubleFailing,
		troubleClaimed, troubleConflict, troubleOvertaken, troubleDeleted, troubleBehind, troubleObjectsAhead,
		troubleOutdated, troubleDownload, troubleNoEpoch,
	}
)

// Problems returns one problem for each kind of trouble.
func (m *Manager) Problems() (problems []model.Problem) {
	type example struct {
		first *Partition
		cause error
		count int
	}
	found, now := map[*trouble]*example{}, time.Now()
	for _, p := range m.open() {
		p.troubles(now, func(t *trouble, cause error) {
			if found[t] == nil {
				found[t] = &example{first: p, cause: cause}
			}
			found[t].count++
		})
	}
	for _, t := range troubles {
		e := found[t]
		if e == nil {
			continue
		}
		where := e.first.String()
		if e.count > 1 {
			where += fmt.Sprintf(" and %d more", e.count-1)
		}
		message := fmt.Sprintf("for partition %s, broker %d %s: %s. %s", where, m.o.NodeID, t.effect, oneLine(e.cause), t.remedy)
		problems = append(problems, model.Problem{Code: t.code, Check: "partitions", Warning: t.warning, Message: message})
	}
	return problems
}

func (p *Partition) troubles(now time.Time, report func(*trouble, error)) {
	if err := p.overtaken(); err != nil {
		report(troubleOvertaken, err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, cause := p.repairs.Confirmed(); cause != nil {
		report(troubleDamage, cause)
	}
	if f := p.downloadFailureLocked(); f.err != nil && now.Sub(f.since) >= reportAfter {
		report(troubleDownload, f.err)
	}
	f, t := p.mu.upkeep, p.term.Load()
	if t != nil && t.is(awaitingEpoch) && t.skipFailure.err != nil && now.Sub(t.skipFailure.since) >= reportRecoveryAfter {
		report(troubleNoEpoch, fmt.Errorf("neither the bucket nor the controller answers: %w", t.skipFailure.err))
	}
	if t != nil && t.outdated != nil && p.borrows() {
		report(troubleOutdated, t.outdated)
	}
	if f.err == nil {
		f = p.mu.upload
	}
	recovering, badManifest := t != nil && t.is(recovering), unreadable(f.err) || errors.Is(f.err, ErrRolledBack)
	switch lasts := now.Sub(f.since); {
	case f.err == nil:
	case errors.Is(f.err, ErrTaken):
		report(troubleTaken, f.err)
	case errors.Is(f.err, errClaimedByCopy):
		report(troubleClaimed, f.err)
	case errors.Is(f.err, ErrConflict):
		report(troubleConflict, f.err)
	case errors.Is(f.err, ErrDeleted):
		report(troubleDeleted, f.err)
	case errors.Is(f.err, continuity.ErrObjectsAhead):
		report(troubleObjectsAhead, f.err)
	case t != nil && p.standing() == continuity.Behind:
		report(troubleBehind, f.err)
	case badManifest && recovering:
		report(troubleRecoveryManifest, f.err)
	case badManifest:
		report(troubleManifest, f.err)
	case recovering && lasts >= reportRecoveryAfter:
		report(troubleRecovery, f.err)
	case errors.Is(f.err, ErrDiverged):
		report(troubleMismatch, f.err)
	case lasts >= reportAfter:
		report(troubleFailing, f.err)
	}
}
