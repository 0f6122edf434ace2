package controller

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/internal/metadata/protection"
	"github.com/kbroker/kbroker/internal/metadata/settings"
	"github.com/kbroker/kbroker/protocol"
)

// This file gives mirrored topics the partitions and configs of their source, and keeps everyone else from changing those.

// copyTopics treats the topics independently, so that one which this cluster cannot have does not hold up the others.
func (c *mirrorChange) copyTopics(topics []mirrorapi.CopiedTopic) error {
	exempt := *c.v
	exempt.exemptFromPolicy = true
	c.v, c.result.Refused = &exempt, map[string]string{}
	limit := c.v.img.PartitionCount() + maxPartitionsPerRequest
	for _, wanted := range topics {
		before := len(c.records)
		if err := c.copyTopic(&wanted, limit-c.v.img.PartitionCount()); err != nil {
			c.result.Refused[wanted.Name] = *protocol.MessageOf(err)
		}
		after, err := c.v.with(c.records[before:]...) // The next name must not collide with this one.
		if err != nil {
			return err
		}
		c.v = after
	}
	return nil
}

// copyTopic adds at most room partitions (controller.C6). The broker asks for the rest with its next request.
func (c *mirrorChange) copyTopic(wanted *mirrorapi.CopiedTopic, room int) error {
	t := c.v.img.Topic(wanted.Name)
	switch {
	case wanted.Partitions < 1:
		return kerr.InvalidPartitions
	case !c.v.img.MirrorSelects(c.mirror, wanted.Name), t == nil && (c.mirror.Paused || room == 0):
		return nil
	case t == nil:
		return c.createTopic(wanted, min(wanted.Partitions, int32(room)))
	case !c.mirror.Has(t):
		return refuse(kerr.TopicAlreadyExists, "this cluster has another topic of that name")
	case !t.Following():
		return nil
	case !t.Mirror.SourceID.IsZero() && t.Mirror.SourceID != wanted.SourceID:
		return refuse(kerr.InconsistentTopicID, "the source has created the topic anew")
	}
	if count := min(int(wanted.Partitions), len(t.Partitions)+room); count > len(t.Partitions) {
		records, err := c.v.growTopic(&kmsg.CreatePartitionsRequestTopic{Topic: t.Name, Count: int32(count)}, nil)
		if err != nil {
			return err
		}
		c.add(records...)
	}
	return c.copyConfigs(t, wanted.Configs)
}

// createTopic makes a topic that is mirrored from its first moment, so that no producer can get in.
func (c *mirrorChange) createTopic(wanted *mirrorapi.CopiedTopic, partitions int32) error {
	configs := withCopiedConfigs(nil, wanted.Configs)
	if c.mirror.Settings.Tiered && !c.v.compacts(configs) {
		configs[config.TopicTierKey] = "true"
	}
	req := &kmsg.CreateTopicsRequestTopic{Topic: wanted.Name, NumPartitions: partitions, ReplicationFactor: -1}
	for _, key := range lists.SortedKeys(configs) {
		req.Configs = append(req.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: new(configs[key])})
	}
	made, err := c.v.planTopic(req, nil, nil, c.v.img.NextIncarnation())
	if err != nil {
		return err
	}
	id := c.v.newID()
	c.add(made.records(id)...)
	c.add(&metadata.TopicMirrorRecord{TopicID: id, Mirror: c.following(wanted.SourceID)})
	c.result.Topics = append(c.result.Topics, wanted.Name)
	return nil
}

func (c *mirrorChange) copyConfigs(t *metadata.Topic, copied map[string]string) error {
	res := metadata.ConfigResource{Type: metadata.ResourceTopic, Name: t.Name}
	current := c.v.img.Config(res.Type, res.Name)
	next := withCopiedConfigs(current, copied)
	if t.Tiered() && c.v.compacts(next) {
		c.setState(t, metadata.MirrorStopped, metadata.StopUnsupported, fmt.Sprintf("the source has turned compaction on, "+
			"and a mirrored topic cannot be both tiered and compacted; run 'kbroker tier leave %s', then resume it", t.Name))
		return nil
	}
	if err := c.v.validateConfig(res, next); err != nil {
		return err
	}
	// Each side compacts at its own pace. Of a=1, a=2 the copy may have only the second, while the source now keeps both for good.
	if c.v.compacts(current) && !c.v.compacts(next) {
		c.setState(t, metadata.MirrorStopped, metadata.StopDiverged,
			"the source does not compact it any more, and may keep records that compaction has removed here")
		return nil
	}
	c.add(configChanges(res, current, next)...)
	return nil
}

// prune leaves out a topic that was handed to producers or protected after the broker had asked the source.
func (c *mirrorChange) prune(topics []model.UUID) error {
	if !c.v.cfg.Topics.DeleteEnabled {
		return mirrorapi.Refuse("no copy can be deleted, because this cluster has delete.topic.enable=false")
	}
	deleted := map[model.UUID]bool{}
	for _, id := range topics {
		if t := c.v.img.TopicByID(id); c.mirror.Has(t) && t.Mirrored() && !t.Resuming() && !deleted[id] {
			if protection.Covers(c.v.img, t.Name) {
				continue
			}
			deleted[id], c.result.Topics = true, append(c.result.Topics, t.Name)
			c.add(&metadata.RemoveTopicRecord{ID: id})
			c.add(c.v.deleteTier(t, settings.TierDeleteDelay(c.v.cfg, c.v.img, t))...)
		}
	}
	return c.noteSwitch()
}

// withCopiedConfigs returns the local keys of current together with the copied keys of the source.
func withCopiedConfigs(current, source map[string]string) map[string]string {
	next := map[string]string{}
	maps.Copy(next, source)
	maps.DeleteFunc(next, func(key, _ string) bool { return !metadata.MirrorCopiesConfig(key) })
	for key, value := range current {
		if !metadata.MirrorCopiesConfig(key) {
			next[key] = value
		}
	}
	return next
}

// compacts reports whether a topic with these overrides is compacted.
func (v *view) compacts(overrides map[string]string) bool {
	t, err := v.cfg.StoredTopic(overrides)
	return err == nil && t.CleanupCompact
}

// refuseIfMirrored returns nil unless a mirror copies the topic. rule is that of metadata.MirrorRefusal.
func (v *view) refuseIfMirrored(topic, rule string) error {
	if t := v.img.Topic(topic); t.Mirrored() {
		return refuse(kerr.PolicyViolation, "%s", metadata.MirrorRefusal(t.Mirror.Name, topic, rule))
	}
	return nil
}

// checkMirroredConfigs lets a client change only the local configs of a mirrored topic.
func (v *view) checkMirroredConfigs(res metadata.ConfigResource, current, next map[string]string) error {
	t := v.img.Topic(res.Name)
	if res.Type != metadata.ResourceTopic || !t.Mirrored() {
		return nil
	}
	for _, key := range slices.Concat(lists.SortedKeys(next), lists.SortedKeys(current)) {
		was, had := current[key]
		if is, has := next[key]; metadata.MirrorCopiesConfig(key) && (had != has || was != is) {
			return v.refuseIfMirrored(t.Name, "takes "+key+" from its source")
		}
	}
	if config.AsksForTier(next) && !t.Tiered() && v.compacts(next) {
		return refuse(kerr.PolicyViolation, "Topic %s is compacted and mirror %s copies it, so it cannot be tiered before "+
			"'kbroker mirror promote %[2]s %[1]s'.", t.Name, t.Mirror.Name)
	}
	return nil
}
