package controller

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// This file enforces the topic.policy properties. A change is refused only if it breaks a rule and makes the value worse
// than it is, so a topic from before the policy can still be altered, moved and brought into line step by step.

// policyFor returns the rules for a topic, or nil if it is exempt. The empty name stands for the defaults of all topics.
func (v *view) policyFor(topic string) *config.TopicPolicy {
	p := &v.cfg.TopicPolicy
	exempt := v.exemptFromPolicy || model.IsInternalTopic(topic) || v.isSchemasTopic(topic) || p.Exempts(topic)
	if topic == "" || !exempt {
		return p
	}
	return nil
}

func violation(rule string, limit any, topic, format string, args ...any) error {
	subject := "Topic '" + topic + "'"
	if topic == "" {
		subject = "Topics without an override"
	}
	return refuse(kerr.PolicyViolation, "%s would have "+format+", which violates %s=%v.",
		append(append([]any{subject}, args...), rule, limit)...)
}

// checkNewTopicPolicy judges a topic by its effective settings, whether it asks for them or inherits them.
func (v *view) checkNewTopicPolicy(topic string, configs map[string]string, assignment [][]int32) error {
	p := v.policyFor(topic)
	if p == nil {
		return nil
	}
	if !p.AllowsName(topic) {
		return refuse(kerr.PolicyViolation, "The name of topic '%s' does not match topic.policy.name.pattern=%s", topic, p.NamePattern)
	}
	settings, err := v.cfg.StoredTopic(configs)
	if err != nil {
		return err
	}
	return cmp.Or(v.checkPartitionsPolicy(topic, len(assignment)),
		v.checkReplicasPolicy(topic, math.MaxInt, len(assignment[0])), checkSettingsPolicy(p, topic, nil, settings))
}

func (v *view) checkPartitionsPolicy(topic string, count int) error {
	if p := v.policyFor(topic); p != nil && p.MaxPartitions >= 0 && count > int(p.MaxPartitions) {
		return violation("topic.policy.max.partitions", p.MaxPartitions, topic, "%d partitions", count)
	}
	return nil
}

// checkReplicasPolicy also applies the minimum of min.insync.replicas, which counts for no more than the replication factor.
func (v *view) checkReplicasPolicy(topic string, now, next int) error {
	switch p := v.policyFor(topic); {
	case p == nil || next >= now:
	case next < int(p.MinReplicationFactor):
		return violation("topic.policy.min.replication.factor", p.MinReplicationFactor, topic, "replication factor %d", next)
	case next < int(p.MinInsyncReplicas):
		return violation("topic.policy.min.insync.replicas", p.MinInsyncReplicas, topic, "replication factor %d", next)
	}
	return nil
}

// checkConfigPolicy judges the overrides that a resource is to have. Those of brokers matter as the defaults of topics.
func (v *view) checkConfigPolicy(res metadata.ConfigResource, current, next map[string]string) error {
	if res.Type == metadata.ResourceBroker {
		if err := checkPolicyScope(res.Name, current, next); err != nil {
			return err
		}
		return checkSettingsPolicy(v.policyFor(""), "", v.topicDefaultsWith(res.Name, current), v.topicDefaultsWith(res.Name, next))
	}
	p := v.policyFor(res.Name)
	if res.Type != metadata.ResourceTopic || p == nil {
		return nil
	}
	before, _ := v.cfg.StoredTopic(current) // without it, the change is judged like a new topic
	after, err := v.cfg.StoredTopic(next)
	if err != nil {
		return err
	}
	return checkSettingsPolicy(p, res.Name, before, after)
}

// checkPolicyScope refuses a rule for one node, which would hold only while that node is the active controller.
func checkPolicyScope(broker string, current, next map[string]string) error {
	for _, key := range lists.SortedKeys(next) {
		if was, had := current[key]; broker != "" && strings.HasPrefix(key, "topic.policy.") && (!had || was != next[key]) {
			return refuse(kerr.InvalidRequest, "%s cannot be set for one broker, because the policy must not depend on which "+
				"controller is active. Set it as a default of all brokers.", key)
		}
	}
	return nil
}

// topicDefaultsWith returns the defaults of topics if a broker, or all brokers, had these dynamic configs.
func (v *view) topicDefaultsWith(broker string, configs map[string]string) *config.Topic {
	defaults, own := v.img.Config(metadata.ResourceBroker, ""), configs
	if broker == "" {
		defaults, own = configs, nil
	}
	changed := *v
	changed.cfg, _ = v.cfg.WithDynamic(topicDefaultKeys(defaults), topicDefaultKeys(own))
	return changed.topicDefaults()
}

// topicDefaultKeys keeps what the policy depends on. Another broker's other configs may not fit this node.
func topicDefaultKeys(configs map[string]string) map[string]string {
	kept := map[string]string{}
	for _, key := range []string{minISRKey, "log.retention.ms", "log.retention.bytes", "log.cleanup.policy"} {
		if value, set := configs[key]; set {
			kept[key] = value
		}
	}
	return kept
}

// checkSettingsPolicy compares effective settings. before is nil for a new topic.
func checkSettingsPolicy(p *config.TopicPolicy, topic string, before, after *config.Topic) error {
	if n := after.MinInsyncReplicas; n < p.MinInsyncReplicas && (before == nil || n < before.MinInsyncReplicas) {
		return violation("topic.policy.min.insync.replicas", p.MinInsyncReplicas, topic, "min.insync.replicas=%d", n)
	}
	ageBefore, bytesBefore := retained(p, before)
	age, bytes := retained(p, after)
	switch {
	case p.MaxRetention >= 0 && age > max(p.MaxRetention, ageBefore):
		return retentionViolation("ms", p.MaxRetention.Milliseconds(), topic, after, after.Retention.Milliseconds(), after.Retention < 0)
	case p.MaxRetentionBytes >= 0 && bytes > max(p.MaxRetentionBytes, bytesBefore):
		return retentionViolation("bytes", p.MaxRetentionBytes, topic, after, after.RetentionBytes, after.RetentionBytes < 0)
	}
	return nil
}

// retained returns how long and how much a topic keeps. It is nothing for nil and for a topic that is exempt.
func retained(p *config.TopicPolicy, t *config.Topic) (age time.Duration, bytes int64) {
	if t == nil || t.CleanupCompact && !t.CleanupDelete && p.ExemptCompacted {
		return 0, 0
	}
	age, bytes = math.MaxInt64, math.MaxInt64
	if t.CleanupDelete && t.Retention >= 0 {
		age = t.Retention
	}
	if t.CleanupDelete && t.RetentionBytes >= 0 {
		bytes = t.RetentionBytes
	}
	return age, bytes
}

func retentionViolation(unit string, limit int64, topic string, t *config.Topic, value int64, unlimited bool) error {
	rule := "topic.policy.max.retention." + unit
	switch {
	case !t.CleanupDelete:
		return violation(rule, limit, topic, "a cleanup.policy without delete")
	case unlimited:
		return violation(rule, limit, topic, "an unlimited retention.%s", unit)
	default:
		return violation(rule, limit, topic, "retention.%s=%d", unit, value)
	}
}
