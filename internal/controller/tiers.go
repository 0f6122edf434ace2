package controller

import (
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/settings"
	"github.com/kbroker/kbroker/protocol/private"
)

// This file decides which store is the cluster's, which topics are tiered, and which tiers may be deleted. The
// controller never touches the store: the brokers do, and report in their heartbeats.

// tierState is the part of a session that concerns tiered storage.
type tierState struct {
	// tierKnown is set once this controller has had a heartbeat. tier is nil if the broker has no store.
	tierKnown bool
	tier      *private.TierReport
}

// tierOf returns what a serving broker has reported about its store.
func (v *view) tierOf(b *metadata.Broker) tierState {
	if e := v.sessions.byID[b.ID]; e != nil && e.epoch == b.Epoch && b.Eligible() {
		return e.tierState
	}
	return tierState{}
}

// validateTopic checks the overrides that a new or an existing topic is to have.
func (v *view) validateTopic(name string, next map[string]string) error {
	if err := v.checkLeave(name, next); err != nil {
		return err
	}
	current := v.img.Config(metadata.ResourceTopic, name)
	accepted := current
	if v.exemptFromPolicy { // Another cluster has accepted them over its own defaults.
		accepted = next
	}
	if t := v.img.Topic(name); t != nil && t.Tiered() {
		return v.cfg.ValidateTopicChange(accepted, next, true)
	}
	if !config.AsksForTier(next) {
		withoutTier := maps.Clone(accepted)
		delete(withoutTier, config.TopicTierKey)
		return v.cfg.ValidateTopicChange(withoutTier, next, false)
	}
	// A topic that asks for a tier and has none was tiered by Apache Kafka, whose objects kbroker cannot continue.
	if err := v.cfg.ValidateTopicChange(accepted, next, v.brokersHaveStore() && !config.AsksForTier(current)); err != nil {
		return err
	}
	return v.checkNewTier(name)
}

// brokersHaveStore reports whether any broker has a store. A new controller goes by the image until it has heard one.
func (v *view) brokersHaveStore() bool {
	heard := false
	for b := range v.img.Brokers() {
		state := v.tierOf(b)
		if state.tier != nil {
			return true
		}
		heard = heard || state.tierKnown
	}
	return !heard && (v.cfg.Tier.Enabled() || !v.img.TierStore().Owner.IsZero())
}

// checkNewTier refuses a tier that some broker could not serve. Any broker may get one of the topic's replicas later.
func (v *view) checkNewTier(topic string) error {
	if isCoordinatorTopic(topic) {
		return refuse(kerr.InvalidConfig, "The internal topic %s cannot be tiered, because a coordinator loads its state from the disk.", topic)
	}
	for b := range v.img.Brokers() {
		switch state := v.tierOf(b); {
		case !state.tierKnown:
		case state.tier == nil:
			return refuse(kerr.InvalidConfig, "Broker %d has no tiered storage: set remote.log.storage.system.enable=true and "+
				"remote.log.storage.url there as on the other brokers, and restart it.", b.ID)
		case state.tier.Refusal != "":
			return refuse(kerr.InvalidConfig, "Broker %d cannot use tiered storage: %s", b.ID, state.tier.Refusal)
		}
	}
	return nil
}

// switchTier returns the records that turn a topic's tier on or off, after a valid change of its overrides.
func (v *view) switchTier(res metadata.ConfigResource, current, next map[string]string) []metadata.Record {
	if res.Type != metadata.ResourceTopic || config.AsksForTier(current) == config.AsksForTier(next) {
		return nil
	}
	t := v.img.Topic(res.Name)
	switch {
	case t.Tiered():
		delay := settings.TierDeleteDelay(v.cfg, v.img, t) // Earlier backups of the disks need the tier.
		return append([]metadata.Record{&metadata.TopicTierRecord{TopicID: t.ID}}, v.deleteTier(t, delay)...)
	case !config.AsksForTier(next):
		return nil
	case t.EverTiered:
		return []metadata.Record{&metadata.TopicTierRecord{TopicID: t.ID, TierID: v.newID()}}
	}
	return []metadata.Record{&metadata.TopicTierRecord{TopicID: t.ID, TierID: t.ID}}
}

// deleteTier returns the record that lets the brokers delete a topic's tier after a delay, if it has one. What a copy deletes is
// the original's, so it stays, also after a takeover.
func (v *view) deleteTier(t *metadata.Topic, delay time.Duration) []metadata.Record {
	if !t.Tiered() || v.img.TierStore().ReadOnly() {
		return nil
	}
	d := metadata.TierDeletion{
		ID: t.TierID, TopicID: t.ID, Topic: t.Name, Partitions: int32(len(t.Partitions)),
		Phase: metadata.TierDeleting, Due: v.now.UnixMilli() + delay.Milliseconds(),
	}
	if delay > 0 {
		d.Phase = metadata.TierKept
	}
	return []metadata.Record{&metadata.TierDeletionRecord{Deletion: d}}
}

// takeTierReport adds the consequences of a heartbeat's report to the decision about it.
func (v *view) takeTierReport(req *kmsg.BrokerHeartbeatRequest, d decision) decision {
	if d.response.(*kmsg.BrokerHeartbeatResponse).ErrorCode != 0 {
		return d
	}
	report := private.TierReportOf(req)
	v.sessions.of(req.BrokerID, req.BrokerEpoch, v.now).tierState = tierState{tierKnown: true, tier: report}
	d.records = append(d.records, v.tierRunsAtHeartbeat(req.BrokerEpoch)...)
	switch {
	case report == nil || report.Owner.IsZero():
	case report.Owner == v.img.TierStore().Owner:
		d.records = append(d.records, v.advanceTierDeletions(report)...)
		if store := v.img.TierStore(); store.Location == "" && report.Location != "" { // a recovery has lost it
			d.records = append(d.records, &metadata.TierStoreRecord{Store: metadata.TierStore{Owner: store.Owner, Location: report.Location}},
				&metadata.TierAccessRecord{Access: store.Access, Origin: store.Origin})
		}
	case v.acceptsStore(report):
		v.logNewStore(req.BrokerID, report)
		store := metadata.TierStore{Owner: report.Owner, Location: report.Location}
		d.records = append(d.records, &metadata.TierStoreRecord{Store: store})
	}
	return d
}

// acceptsStore reports whether a broker's store may become the cluster's. The first one may. Another one may replace it
// only while no topic is tiered and every serving broker is configured for a different one, so that a typing error in
// the first URL is not permanent.
func (v *view) acceptsStore(report *private.TierReport) bool {
	current := v.img.TierStore()
	if report.Replaces != current.Owner {
		return false
	}
	if current.Owner.IsZero() {
		return true
	}
	for b := range v.img.Brokers() {
		state := v.tierOf(b)
		stillUsed := state.tier != nil && (state.tier.Owner == current.Owner || state.tier.Location == current.Location)
		if stillUsed || b.Eligible() && !state.tierKnown {
			return false
		}
	}
	return report.Location != current.Location && !v.img.HasTieredTopics()
}

func (v *view) logNewStore(broker int32, report *private.TierReport) {
	v.log.Info("the cluster has a new bucket for tiered storage", zap.String("store", report.Location),
		zap.Stringer("owner", report.Owner), zap.Int32("broker", broker))
	previous := v.img.TierStore()
	if previous.Owner.IsZero() {
		return
	}
	var left []string
	for d := range v.img.TierDeletions() {
		if d.Phase != metadata.TierFenced {
			left = append(left, d.Topic)
		}
	}
	v.log.Warn("the cluster leaves its previous bucket: delete what remains there by hand",
		zap.String("store", previous.Location), zap.Strings("deleted_topics_with_data", left))
}

// advanceTierDeletions moves each deletion to its next phase if that is due, or if the broker has done the work. The end
// of TierKept is a record, so that a restore and the deletion cannot both begin.
func (v *view) advanceTierDeletions(report *private.TierReport) (records []metadata.Record) {
	fenced, erased := setOf(report.Fenced), setOf(report.Erased)
	now := v.now.UnixMilli()
	for d := range v.img.TierDeletions() {
		next := *d
		switch {
		case d.Phase == metadata.TierKept && d.Due <= now && !v.doubtfulClock:
			next.Phase, next.Due = metadata.TierDeleting, now
		case d.Phase == metadata.TierDeleting && fenced[d.ID]:
			next.Phase, next.Due = metadata.TierFenced, now+metadata.TierFenceTime.Milliseconds()
		case d.Phase != metadata.TierKept && erased[d.ID]: // a deletion that the store shows as canceled leaves no fences
			records = append(records, &metadata.TierDeletedRecord{ID: d.ID})
		}
		if next != *d {
			records = append(records, &metadata.TierDeletionRecord{Deletion: next})
		}
	}
	return records
}

func setOf(ids []model.UUID) map[model.UUID]bool {
	set := make(map[model.UUID]bool, len(ids))
	for _, id := range ids {
		set[id] = true
	}
	return set
}
