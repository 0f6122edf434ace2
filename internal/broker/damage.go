package broker

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/broker/repair"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// This file connects the broker and its replicas with package repair.

func (b *Broker) newRepairs() *repair.Service {
	return repair.New(repair.Options{
		NodeID: b.o.NodeID, Logger: b.log, Loops: &b.loops, Dirs: b.o.Dirs, Peers: b.o.Peers, Background: b.background,
		Image: b.newest.Load, GaveUp: b.reportGivenUp, ScrubMetadata: b.o.ScrubMetadata,
		SocketTimeout: func() time.Duration { return b.Config().Replication.SocketTimeout },
		LogsOpened:    func() bool { return b.Image().Broker(b.o.NodeID) != nil },
		Logs: func(yield func(*repair.Log) bool) {
			b.replicas(func(r *hosted) bool { return yield(r.damage) })
		},
	})
}

// logDamaged implements logstore.Options.Damaged.
func logDamaged(owner logstore.Owner) { owner.(*hosted).damage.DamageChanged() }

// repairedReplica implements repair.Replica.
type repairedReplica struct{ r *hosted }

func (a repairedReplica) Stored() *logstore.Log         { return a.r.Stored }
func (a repairedReplica) Compaction() repair.Compaction { return a.r.compaction }
func (a repairedReplica) State() *metadata.Partition    { return a.r.State() }
func (a repairedReplica) HasRole() bool                 { return a.r.HasRole() }
func (a repairedReplica) SyncedEpoch() int32            { return a.r.SyncedEpoch() }
func (a repairedReplica) Refilling()                    { a.r.erasure.noteRefill(a.r.Log().LogEndOffset()) }
func (a repairedReplica) WakeReaders()                  { a.r.WakeReaders() }

func (a repairedReplica) Tier() repair.Tier {
	if t := a.r.tier.Partition(); t != nil {
		return t
	}
	return nil
}

func (a repairedReplica) Resign(reason string) {
	a.r.Resign(reason, func(p *metadata.Partition) bool { return len(p.ISR) > 1 })
}

func (a repairedReplica) WithdrawDownloadReport() bool {
	reported := a.r.tier.ReportedWhole(a.r.State())
	if reported {
		a.r.b.registration.ReportDirs(a.r)
	}
	return reported
}

// Scrub implements DataPlane.
func (b *Broker) Scrub(req *private.ScrubRequest) *private.ScrubResponse { return b.repairs.Scrub(req) }

// ServeRepair implements DataPlane.
func (b *Broker) ServeRepair(q *kmsg.FetchRequest) *kmsg.FetchResponse {
	if req, ok := private.RangeRequestOf(q); ok && 0 <= req.From && req.From < req.To {
		res, err := b.readRange(&req)
		res.ErrorCode = protocol.CodeOf(err)
		return res.Answer(q)
	}
	if req, ok := private.CheckRequestOf(q); ok && req.Offset >= 0 {
		gapsBelow, err := b.checkForFollower(&req)
		return (&private.CheckResponse{ErrorCode: protocol.CodeOf(err), GapsBelow: gapsBelow}).Answer(q)
	}
	if req, ok := private.StartPointRequestOf(q); ok {
		res, err := b.startPointFor(&req)
		res.ErrorCode = protocol.CodeOf(err)
		return res.Answer(q)
	}
	resp := kmsg.NewPtrFetchResponse()
	resp.Version, resp.ErrorCode = q.Version, kerr.InvalidRequest.Code
	return resp
}

// readRange serves another replica's repair, unless this one may have wrong records.
func (b *Broker) readRange(req *private.RangeRequest) (res private.RangeResponse, err error) {
	r, err := b.lookup(TopicRef{ID: req.TopicID}, req.Partition)
	if err != nil {
		return res, err
	}
	if _, unverified := r.Stored.UnverifiedFrom(); unverified || r.Is(replica.Outdated) || r.Stored.Incarnation() != req.Incarnation {
		return res, fmt.Errorf("%s is not the replica that is asked for, or not verified: %w", r.Name, kerr.ReplicaNotAvailable)
	}
	return r.damage.ReadRange(req)
}

// DamageProblems describes the damage that is not repaired, for kbroker health. It does not touch the disks.
func (b *Broker) DamageProblems() []model.Problem { return b.repairs.Problems() }

var (
	descDamaged = newDesc("kbroker_damaged_ranges", "Ranges of offsets that are damaged on this broker: waiting for a repair, or lost"+
		" because no replica has them.", "state")
	descDamageFound = newDesc("kbroker_damage_found_total", "Damaged ranges of offsets, and segments with damaged indexes, that this"+
		" broker has found. Any increase is a reason to check its disks.")
	descDamageRepaired = newDesc("kbroker_damage_repaired_total", "Those of them that were fetched from another replica or rebuilt.")
	descGivenUp        = newDesc("kbroker_damage_given_up_offsets_total", "Damaged offsets that kbroker scrub --accept-loss has given up.")
	descScrubbed       = newDesc("kbroker_scrubbed_bytes_total", "Bytes that the background scrubber and kbroker scrub have verified.")
	descUnverified     = newDesc("kbroker_unverified_bytes", "Estimated bytes that the recovery after a crash has skipped, and that"+
		" neither a read nor the scrubber has verified yet. They are verified before they are served.")
)

func (b *Broker) collectDamage(s scrape) {
	stats := b.repairs.Stats()
	s.gauge(descDamaged, stats.Waiting, "waiting")
	s.gauge(descDamaged, stats.Lost, "lost")
	scrubbed, rebuilt := b.store.Scrubbed()
	s.total(descDamageFound, stats.Found+rebuilt)
	s.total(descDamageRepaired, stats.Repaired+rebuilt)
	s.total(descScrubbed, scrubbed)
	s.gauge(descUnverified, b.store.UnverifiedBytes())
	s.total(descGivenUp, stats.OffsetsGivenUp)
}
