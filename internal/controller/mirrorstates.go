package controller

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
)

// This file moves the topics of a mirror between their states:
//
//	create, adopt --> following --promote, failover--> promoted
//	                    |   ^                             ^
//	   pause, a report  v   | resume                      |
//	                   stopped ---------failover----------+
//
// The way back from promoted to following is in mirrorundo.go.

// maxStopDetail bounds the characters that the metadata keep about a stop.
const maxStopDetail = 1000

func (c *mirrorChange) setState(t *metadata.Topic, state metadata.MirrorState, reason metadata.StopReason, detail string) {
	next := *t.Mirror
	next.State, next.Reason, next.Detail = state, reason, fmt.Sprintf("%.*s", maxStopDetail, detail)
	if state == metadata.MirrorFollowing { // The late writes are copied now.
		next.Acknowledged = nil
	}
	c.add(&metadata.TopicMirrorRecord{TopicID: t.ID, Mirror: next})
	c.result.Topics = append(c.result.Topics, t.Name)
}

// following returns the first state of a topic that the mirror creates or adopts.
func (c *mirrorChange) following(sourceID model.UUID) metadata.TopicMirror {
	m := c.mirror
	return metadata.TopicMirror{Name: m.Name, MirrorID: m.ID, SourceClusterID: m.SourceClusterID, SourceID: sourceID, State: metadata.MirrorFollowing}
}

func (c *mirrorChange) setPaused(paused bool) {
	if next := c.mirror.MirrorRecord; next.Paused != paused {
		next.Paused = paused
		c.add(&next)
	}
}

// pause leaves the reason of a topic that has stopped already.
func (c *mirrorChange) pause(names []string) error {
	topics, err := mirrorapi.FindTopics(c.v.img, c.mirror, names)
	for _, t := range topics {
		if t.Following() {
			c.setState(t, metadata.MirrorStopped, metadata.StopPaused, "")
		}
	}
	if len(names) == 0 {
		c.setPaused(true)
	}
	return err
}

// resume lets the leaders repeat their checks, so a topic that has diverged stops again.
func (c *mirrorChange) resume(names []string) error {
	existing, err := c.resumeDeleted(names)
	if err != nil || (len(existing) == 0 && len(names) > 0) {
		return err
	}
	topics, err := mirrorapi.FindTopics(c.v.img, c.mirror, existing)
	for _, t := range topics {
		switch {
		case t.Following(), len(names) == 0 && !c.v.img.MirrorSelects(c.mirror, t.Name):
			continue
		case !t.Mirrored(), t.Resuming():
			return mirrorapi.Refuse("topic %s is promoted, and that has not been undone; run the command again", t.Name)
		}
		if err := cmp.Or(c.checkSelected(t.Name), c.checkStoreWritable(t)); err != nil {
			return err
		}
		c.setState(t, metadata.MirrorFollowing, "", "")
	}
	if len(names) == 0 {
		c.setPaused(false)
	}
	return err
}

func (c *mirrorChange) checkSelected(topic string) error {
	if c.mirror.Settings.SelectsTopic(topic) {
		return nil
	}
	return mirrorapi.Refuse("mirror %s does not select topic %s; change topics or topics.exclude with 'kbroker mirror alter'", c.mirror.Name, topic)
}

func (c *mirrorChange) checkStoreWritable(t *metadata.Topic) error {
	if t.Tiered() && c.v.img.TierStore().ReadOnly() {
		return mirrorapi.Refuse("mirror %s cannot resume the tiered topic %s, because this cluster only reads its bucket; "+
			"run 'kbroker tier take-over' first, or name the other topics", c.mirror.Name, t.Name)
	}
	return nil
}

// takeReports accepts reports only from the present leaders. A deposed one could close the fill that its successor has opened.
func (c *mirrorChange) takeReports(reports []mirrorapi.Report) error {
	stopped := map[model.UUID]bool{}
	for _, r := range reports {
		t := c.v.img.TopicByID(r.TopicID)
		if err := c.checkReport(t, &r); err != nil {
			return err
		}
		if r.Stop != "" && t.Mirror.Reason != r.Stop && t.Mirror.Reason != metadata.StopDiverged && !stopped[t.ID] {
			stopped[t.ID] = true
			c.setState(t, metadata.MirrorStopped, r.Stop, r.Detail)
		}
		next := t.PartitionMirror(r.Partition)
		if r.FillEnd != nil {
			next.FillEnd = *r.FillEnd
		}
		if r.BeginOffset != nil && next.BeginOffset == 0 { // A late report must not move it above copied records.
			next.BeginOffset = *r.BeginOffset
		}
		if r.Adopted {
			next.SwitchOffset = model.NoOffset
		}
		if next != t.PartitionMirror(r.Partition) {
			c.add(&metadata.PartitionMirrorRecord{ID: model.PartitionID{Topic: t.ID, Partition: r.Partition}, Mirror: next})
		}
	}
	return nil
}

func (c *mirrorChange) checkReport(t *metadata.Topic, r *mirrorapi.Report) error {
	switch {
	case !c.mirror.Has(t) || t.Partition(r.Partition) == nil:
		return kerr.UnknownTopicID
	case t.Partition(r.Partition).Leader != r.Leader:
		return kerr.NotLeaderForPartition
	case t.Partition(r.Partition).LeaderEpoch != r.LeaderEpoch || !t.Mirrored() || t.Resuming():
		return kerr.FencedLeaderEpoch
	case r.FillEnd != nil && *r.FillEnd < 0,
		r.BeginOffset != nil && *r.BeginOffset < 0,
		!slices.Contains([]metadata.StopReason{"", metadata.StopDiverged, metadata.StopUnsupported}, r.Stop):
		return kerr.InvalidRequest
	}
	return nil
}

// unchangedTopic returns a topic if it still has the leaders that have reported its ends. A later one may have a shorter log.
func (c *mirrorChange) unchangedTopic(e *mirrorapi.TopicEnds) (*metadata.Topic, error) {
	t := c.v.img.TopicByID(e.ID)
	if t == nil {
		return nil, refuse(kerr.UnknownTopicID, "a topic has been deleted meanwhile")
	}
	sameEpoch := func(p *metadata.Partition, epoch int32) bool { return p.LeaderEpoch == epoch }
	if len(e.Ends) != len(t.Partitions) || !slices.EqualFunc(t.Partitions, e.LeaderEpochs, sameEpoch) {
		return nil, refuse(kerr.NotLeaderForPartition, "the leaders of topic %s have changed meanwhile", t.Name)
	}
	return t, nil
}

func (c *mirrorChange) promote(topics []mirrorapi.TopicEnds) error {
	for _, e := range topics {
		if t := c.v.img.TopicByID(e.ID); c.mirror.Has(t) && !t.Mirrored() {
			continue // The response to an earlier attempt was lost.
		}
		t, err := c.unchangedTopic(&e)
		if err != nil {
			return err
		}
		if !c.mirror.Has(t) || !t.Following() {
			return mirrorapi.Refuse("topic %s has stopped following meanwhile", t.Name)
		}
		c.handToProducers(t, e.Ends)
	}
	return c.noteSwitch()
}

func (c *mirrorChange) failOver(names []string) error {
	topics, err := mirrorapi.FindTopics(c.v.img, c.mirror, names)
	for _, t := range topics {
		if t.Resuming() {
			c.returnToProducers(t)
		}
		if !t.Mirrored() || t.Resuming() {
			continue
		}
		c.handToProducers(t, slices.Repeat([]int64{model.NoOffset}, len(t.Partitions)))
		if t.Name == model.SchemasTopic { // Copied records may use the id of a schema that was not copied.
			c.add(c.v.img.SkipLostSchemaIDs(c.v.now))
		}
	}
	return cmp.Or(err, c.noteSwitch())
}

// noteSwitch sets Switched if the change leaves only promoted topics.
func (c *mirrorChange) noteSwitch() error {
	after, err := c.v.with(c.records...)
	if err != nil || !after.img.MirrorHasPromotedAll(c.mirror) {
		return err
	}
	since := c.mirror.AfterSwitch
	if since != nil && len(since.Selected) > 0 { // What was selected after an earlier switch has now been switched too.
		since = &metadata.AfterSwitch{Acknowledged: since.Acknowledged}
	}
	c.setSwitched(true, since)
	return nil
}

func (c *mirrorChange) setSwitched(switched bool, since *metadata.AfterSwitch) {
	if next := c.mirror.MirrorRecord; next.Switched != switched || next.AfterSwitch != since {
		next.Switched, next.AfterSwitch = switched, since
		c.add(&next)
	}
}

// maxAcknowledgedLateTopics bounds the record of a mirror.
const maxAcknowledgedLateTopics = 2000

func (c *mirrorChange) acknowledgeLateTopics(all []mirrorapi.Acknowledgement) error {
	since, changed := c.mirror.AfterSwitch.With(), false
	for _, a := range all {
		if a.LateTopic != "" && c.v.img.IsLateTopic(c.mirror, a.LateTopic) {
			since.Acknowledged[a.LateTopic], changed = a.SourceEnds, true
		}
	}
	if len(since.Acknowledged) > maxAcknowledgedLateTopics {
		return mirrorapi.Refuse("the source has written to more than %d new topics since the switch; "+
			"add them to topics.exclude with 'kbroker mirror alter', or delete the mirror", maxAcknowledgedLateTopics)
	}
	if changed {
		c.setSwitched(c.mirror.Switched, since)
	}
	return nil
}

func (c *mirrorChange) acknowledge(all []mirrorapi.Acknowledgement) {
	for _, a := range all {
		if t := c.v.img.TopicByID(a.TopicID); c.mirror.Has(t) && !t.Mirrored() {
			next := *t.Mirror
			next.Acknowledged = &a.SourceEnds
			c.add(&metadata.TopicMirrorRecord{TopicID: t.ID, Mirror: next})
		}
	}
}

func (c *mirrorChange) handToProducers(t *metadata.Topic, ends []int64) {
	c.setState(t, metadata.MirrorPromoted, t.Mirror.Reason, t.Mirror.Detail)
	c.add(&metadata.PromotedNameRecord{Mirror: c.mirror.Name, Topic: t.Name})
	for i, p := range t.Partitions {
		next := t.PartitionMirror(int32(i))
		next.LastEpoch, next.SwitchOffset = p.LeaderEpoch, ends[i]
		c.switchWriter(t, int32(i), next)
	}
}

func (c *mirrorChange) adopt(topics []mirrorapi.TopicEnds) error {
	for _, e := range topics {
		t, err := c.unchangedTopic(&e)
		switch {
		case err != nil:
			return err
		case t.Mirrored() || !c.mirror.Settings.SelectsTopic(t.Name):
			return mirrorapi.Refuse("topic %s belongs to another mirror, or is not selected", t.Name)
		case t.Tiered() && c.v.compacts(c.v.img.Config(metadata.ResourceTopic, t.Name)):
			return mirrorapi.Refuse("mirror %s cannot adopt topic %s, which is both tiered and compacted; run 'kbroker tier leave %[2]s' first",
				c.mirror.Name, t.Name)
		}
		state := c.following(e.SourceID)
		state.AdoptedMs = c.v.now.UnixMilli()
		c.add(&metadata.TopicMirrorRecord{TopicID: t.ID, Mirror: state})
		c.result.Topics = append(c.result.Topics, t.Name)
		for i, p := range t.Partitions {
			c.switchWriter(t, int32(i), metadata.PartitionMirror{FirstEpoch: p.LeaderEpoch + 1, SwitchOffset: e.Ends[i]})
		}
	}
	return nil
}

// switchWriter begins a new leader epoch, so that no epoch has records of both the mirror and producers (controller.C13).
func (c *mirrorChange) switchWriter(t *metadata.Topic, index int32, next metadata.PartitionMirror) {
	change := c.v.newPartitionChange(t, index)
	change.newLeaderEpoch = true
	c.add(change.record(), &metadata.PartitionMirrorRecord{ID: model.PartitionID{Topic: t.ID, Partition: index}, Mirror: next})
}
