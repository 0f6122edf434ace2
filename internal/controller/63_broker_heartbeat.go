package controller

import (
	"math"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
)

// The states of a broker, and what leads from one to the next:
//
//	        caught up, wants no fence              wants to shut down, leads something
//	FENCED ---------------------------> UNFENCED ------------------------------> LEAVING
//	   ^  <---------------------------     |                                        |
//	   |    wants a fence, or silence      | leads nothing                          | leads nothing, and all others
//	   |                                   v                                        v know who leads now
//	   +---- new registration -------- may stop <-----------------------------------+
//
// FENCED also goes to "may stop" at once when asked for. "May stop" is fenced and in controlled shutdown in the image, so that
// no controller unfences that epoch for a late heartbeat.

// brokerHeartbeat answers BrokerHeartbeat (key 63).
func (v *view) brokerHeartbeat(req *kmsg.BrokerHeartbeatRequest) decision {
	resp := req.ResponseKind().(*kmsg.BrokerHeartbeatResponse)
	b, err := v.checkBroker(req.BrokerID, req.BrokerEpoch)
	if err != nil {
		resp.ErrorCode, _ = answerOf(err)
		return decision{response: resp}
	}
	s := v.sessions.of(b.ID, b.Epoch, v.now)
	s.lastContact, s.offset, s.cordoned = v.now, req.CurrentMetadataOffset, req.CordonedLogDirs
	s.ended = s.ended && b.InControlledShutdown
	v.recordSuspicions(b.ID, s, private.Suspicions(req))
	v.recordDiskFaults(s, private.DiskFaults(req))
	if v.comparesDisks() {
		private.SetCompareDisks(resp)
	}
	if v.misleadsClients(b) {
		private.SetOutdatedBelow(resp, v.img.Offset())
	}
	d := decision{response: resp}
	knowsRegistration := req.CurrentMetadataOffset >= s.registered.Load()
	resp.IsFenced = b.Fenced
	switch {
	case req.WantShutdown:
		err = v.shutdownStep(b, s, resp, &d)
	case b.Fenced && !b.InControlledShutdown && !req.WantFence && knowsRegistration:
		resp.IsFenced = false
		v.log.Info("a broker is unfenced", zap.Int32("broker", b.ID), zap.Int64("epoch", b.Epoch))
		d.records, err = v.brokerReturns(b.ID, brokerChange(b, false, false))
	case !b.Fenced && req.WantFence:
		resp.IsFenced = true
		d.records, err = v.fence(b, "it asked for it")
	}
	// A broker that stays fenced gets no lease. It only asks whether it may go on with its start, which Kafka's brokers wait for.
	resp.IsCaughtUp = knowsRegistration && (resp.IsFenced || v.vouchesFor(s))
	if err == nil && len(d.records) == 0 && len(req.OfflineLogDirs) > 0 {
		d.records, err = v.offlineDirs(b, req.OfflineLogDirs)
	}
	if err == nil && len(d.records) == 0 && b.Fenced {
		d.records = clearAbsence(b)
	}
	if err != nil {
		resp.ErrorCode, _ = answerOf(err)
		return decision{response: resp}
	}
	d.records = append(v.reportRecords(b, req), d.records...)
	return d
}

// reportRecords stores what a broker reports about itself, if that has changed.
func (v *view) reportRecords(b *metadata.Broker, req *kmsg.BrokerHeartbeatRequest) (records []metadata.Record) {
	if v.img.Feature(metadata.FeatureKbrokerVersion) < metadata.LevelBrokerReports {
		return nil
	}
	var defaults []metadata.TopicDefault
	for _, d := range private.TopicDefaults(req) {
		defaults = append(defaults, metadata.TopicDefault(d))
	}
	if len(defaults) > 0 && !slices.Equal(defaults, b.Defaults) {
		records = append(records, &metadata.BrokerDefaultsRecord{ID: b.ID, Epoch: b.Epoch, Defaults: defaults})
	}
	if topics, ok := private.EarlyAcks(req); ok && !slices.Equal(topics, b.EarlyAcks) {
		records = append(records, &metadata.BrokerEarlyAcksRecord{ID: b.ID, Epoch: b.Epoch, Topics: topics})
	}
	return records
}

// vouchesFor reports whether a broker is known to have applied its last eviction, which gives it its lease back (staleness.O7). Only a
// controller that still leads can know that. If it has paused together with the broker, another controller may have replaced both.
func (v *view) vouchesFor(s *session) bool {
	if v.doubtfulLeadership { // mutant: vouch-for-own-broker
		return false
	}
	if s.offset < s.replacedAt.Load() { // mutant: forget-eviction
		return false
	}
	return true
}

func brokerChange(b *metadata.Broker, fenced, leaving bool) *metadata.BrokerChangeRecord {
	r := &metadata.BrokerChangeRecord{ID: b.ID, Epoch: b.Epoch}
	if b.Fenced != fenced {
		r.Fenced = &fenced
	}
	if leaving && !b.InControlledShutdown {
		r.InControlledShutdown = &leaving
	}
	return r
}

// fence takes a broker out of everything.
func (v *view) fence(b *metadata.Broker, why string) ([]metadata.Record, error) {
	v.logFencing(b, why)
	return v.brokerLeaves(b.ID, brokerChange(b, true, false), false)
}

func (v *view) logFencing(b *metadata.Broker, why string) {
	v.log.Info("a broker is fenced", zap.Int32("broker", b.ID), zap.Int64("epoch", b.Epoch), zap.String("because", why))
}

// shutdownStep takes a broker that wants to stop one step further.
func (v *view) shutdownStep(b *metadata.Broker, s *session, resp *kmsg.BrokerHeartbeatResponse, d *decision) (err error) {
	switch {
	case b.Fenced:
		resp.ShouldShutdown = true
		s.ended = true
	case v.leads(b.ID) && !b.InControlledShutdown:
		v.log.Info("a broker wants to shut down: moving its leaders", zap.Int32("broker", b.ID))
		s.leavingAt.Store(math.MaxInt64)
		d.committed = s.leavingAt.Store
		d.records, err = v.brokerLeaves(b.ID, brokerChange(b, false, true), false)
	case b.InControlledShutdown && (v.leads(b.ID) || v.sessions.lowestOffset(v.img, b.ID, v.now) < s.leavingAt.Load()):
		// Other brokers may still take it for a leader.
	default:
		resp.ShouldShutdown, resp.IsFenced = true, true
		s.ended = true
		d.records, err = v.fence(b, "it shuts down")
	}
	if resp.ShouldShutdown && !b.InControlledShutdown {
		d.records = append(d.records, brokerChange(b, b.Fenced, true))
	}
	return err
}

// offlineDirs notes log directories that have failed. They stay out until the broker registers again.
func (v *view) offlineDirs(b *metadata.Broker, offline [][16]byte) ([]metadata.Record, error) {
	var failed []model.UUID
	for _, d := range offline {
		failed = append(failed, d)
	}
	left := liveDirs(b.LogDirs, failed)
	if len(left) == len(b.LogDirs) {
		return nil, nil
	}
	v.sessions.of(b.ID, b.Epoch, v.now).offlineSince = v.now
	v.log.Warn("log directories of a broker failed", zap.Int32("broker", b.ID), zap.Int("failed", len(b.LogDirs)-len(left)),
		zap.Int("left", len(left)))
	return v.dirsFail(b.ID, &metadata.BrokerChangeRecord{ID: b.ID, Epoch: b.Epoch, LogDirs: left}, failed)
}
