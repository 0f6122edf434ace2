package controller

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// registerBroker answers BrokerRegistration (key 62), the first request of a broker's process. The broker is fenced until
// its heartbeats say that it has caught up.
func (v *view) registerBroker(req *kmsg.BrokerRegistrationRequest) decision {
	resp := req.ResponseKind().(*kmsg.BrokerRegistrationResponse)
	resp.BrokerEpoch = -1
	old := v.img.Broker(req.BrokerID)
	next := registrationOf(req)
	if err := v.checkRegistration(req, old, next); err != nil {
		resp.ErrorCode, _ = answerOf(err)
		v.log.Warn("refused the registration of a broker", zap.Int32("broker", req.BrokerID), zap.Error(err))
		return decision{response: resp}
	}
	if old != nil && old.Process == next.Incarnation {
		if sameRegistration(old, next) {
			resp.BrokerEpoch = old.Epoch // the answer to the first attempt was lost
			return decision{response: resp}
		}
		next.Fenced, next.InControlledShutdown = old.Fenced, old.InControlledShutdown
	}
	next.Epoch = v.img.NextBrokerEpoch()
	records, err := v.registrationRecords(req, old, next)
	if err != nil {
		resp.ErrorCode, _ = answerOf(err)
		return decision{response: resp}
	}
	resp.BrokerEpoch = next.Epoch
	s := v.sessions.open(next.ID, next.Epoch, v.now)
	return decision{response: resp, records: records, committed: s.registered.Store}
}

func registrationOf(req *kmsg.BrokerRegistrationRequest) *metadata.RegisterBrokerRecord {
	r := &metadata.RegisterBrokerRecord{ID: req.BrokerID, Incarnation: req.IncarnationID, Fenced: true}
	if req.Rack != nil {
		r.Rack = *req.Rack
	}
	for _, l := range req.Listeners {
		r.Listeners = append(r.Listeners, metadata.Listener{Name: l.Name, Host: l.Host, Port: l.Port, SecurityProtocol: l.SecurityProtocol})
	}
	for _, f := range req.Features {
		r.Features = append(r.Features, metadata.FeatureRange{Name: f.Name, Min: f.MinSupportedVersion, Max: f.MaxSupportedVersion})
	}
	for _, d := range req.LogDirs {
		r.LogDirs = append(r.LogDirs, d)
	}
	lists.SortFunc(r.LogDirs, func(a, b model.UUID) int { return slices.Compare(a[:], b[:]) })
	return r
}

func sameRegistration(b *metadata.Broker, r *metadata.RegisterBrokerRecord) bool {
	return b.Rack == r.Rack && slices.Equal(b.Listeners, r.Listeners) && slices.Equal(b.Features, r.Features) &&
		slices.Equal(b.LogDirs, r.LogDirs)
}

func (v *view) checkRegistration(req *kmsg.BrokerRegistrationRequest, old *metadata.Broker, next *metadata.RegisterBrokerRecord) error {
	if id := v.img.ClusterID(); req.ClusterID != id {
		return refuse(kerr.InconsistentClusterID, "Expected cluster ID %s, but got cluster ID %s", id, req.ClusterID)
	}
	if req.BrokerID < 0 || next.Incarnation.IsZero() || len(next.Listeners) == 0 || req.IsMigratingZkBroker {
		return refuse(kerr.InvalidRegistration, "id %d, process %s, %d listeners, from ZooKeeper: %t",
			req.BrokerID, next.Incarnation, len(next.Listeners), req.IsMigratingZkBroker)
	}
	if old != nil && old.Process != next.Incarnation && v.sessions.valid(old.ID, old.Epoch, v.now) && !v.mustHaveEnded(old, next) {
		return refuse(kerr.DuplicateBrokerRegistration, "Another broker is registered with that broker id.")
	}
	if err := v.checkDirs(req, next); err != nil {
		return err
	}
	return v.checkFeatures(next)
}

// mustHaveEnded reports whether the previous holder of a broker id is certainly dead. That holds for the controller's own broker,
// and when the new process has locked one of the old one's directories.
func (v *view) mustHaveEnded(old *metadata.Broker, next *metadata.RegisterBrokerRecord) bool {
	return old.ID == v.sessions.local || slices.ContainsFunc(next.LogDirs, func(d model.UUID) bool { return slices.Contains(old.LogDirs, d) })
}

// checkDirs makes sure that directory ids are unique. The ids distinguish a swapped disk from a lost one.
func (v *view) checkDirs(req *kmsg.BrokerRegistrationRequest, next *metadata.RegisterBrokerRecord) error {
	if req.Version >= 2 && len(next.LogDirs) == 0 {
		return refuse(kerr.InvalidRegistration, "No directories specified in request")
	}
	for i, d := range next.LogDirs {
		if d.IsReserved() || i > 0 && next.LogDirs[i-1] == d {
			return refuse(kerr.InvalidRegistration, "Reserved or duplicate directory ID in request: %s", d)
		}
	}
	for b := range v.img.Brokers() {
		if b.ID == next.ID {
			continue
		}
		for _, d := range b.LogDirs {
			if slices.Contains(next.LogDirs, d) {
				return refuse(kerr.InvalidRegistration, "Broker %d is already registered with directory %s", b.ID, d)
			}
		}
	}
	return nil
}

// checkFeatures refuses brokers that cannot run at the levels that the cluster runs at.
func (v *view) checkFeatures(next *metadata.RegisterBrokerRecord) error {
	b := &metadata.Broker{Features: next.Features}
	for name, level := range v.img.Features() {
		if lo, hi := brokerRange(b, name); level < lo || level > hi {
			return refuse(kerr.UnsupportedVersion, "Unable to register because the broker does not support finalized version %d of %s. "+
				"The broker wants a version between %d and %d, inclusive.", level, name, lo, hi)
		}
	}
	return nil
}

// registrationRecords returns the registration and, for a new process, its effect on the broker's replicas. The request carries
// the epoch of the last clean shutdown. Without that epoch, unflushed records may be lost. A process that was unregistered while
// it ran has lost nothing. It is known by its id, because the response with its last epoch may never have reached it.
func (v *view) registrationRecords(req *kmsg.BrokerRegistrationRequest, old *metadata.Broker, next *metadata.RegisterBrokerRecord) ([]metadata.Record, error) {
	if old != nil && old.Process == next.Incarnation { // mutant: crashed-stays-in-isr
		return []metadata.Record{next}, nil
	}
	clean := req.PreviousBrokerEpoch > 0 && req.PreviousBrokerEpoch == v.img.LastEpoch(next.ID) // mutant: crash-counts-as-clean
	clean = clean || next.Incarnation == v.img.LastIncarnation(next.ID)
	records, err := v.brokerLeaves(next.ID, next, !clean)
	if err == nil {
		records, err = v.tierRunsAtStart(next, clean, records)
	}
	if err != nil {
		return nil, fmt.Errorf("registration of broker %d: %w", next.ID, err)
	}
	if old != nil {
		v.log.Info("a broker came back in a new process", zap.Int32("broker", next.ID), zap.Bool("clean shutdown", clean))
	}
	return records, nil
}
