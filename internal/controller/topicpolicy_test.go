package controller

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// policed is a cluster with a policy, and with the topic "old" from before it.
type policed struct{ *world }

func newPoliced(t *testing.T) policed {
	w := policed{newWorld(t, 3)}
	w.create("old", []int32{1, 2})
	w.set("old", "retention.ms", "9000")
	w.expect("", w.alter(config.ResourceBroker, "", "topic.policy.min.replication.factor=3 topic.policy.min.insync.replicas=2 "+
		"topic.policy.max.partitions=4 topic.policy.max.retention.ms=5000 topic.policy.name.pattern=app\\..+|exact "+
		"topic.policy.exempt.pattern=.*-repartition min.insync.replicas=2 log.retention.ms=1000"))
	return w
}

type policyAnswer struct {
	code    int16
	message *string
}

// expect requires a violation of the rule, or success if it is empty.
func (w policed) expect(rule string, got policyAnswer) {
	w.t.Helper()
	if rule == "" {
		require.Zero(w.t, got.code, deref(got.message))
		return
	}
	require.Equal(w.t, kerr.PolicyViolation.Code, got.code, deref(got.message))
	require.Contains(w.t, *got.message, "topic.policy."+rule+"=")
}

// alter sets each key=value, and deletes each key without a value.
func (w policed) alter(kind kmsg.ConfigResourceType, name, changes string) policyAnswer {
	res := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for change := range strings.FieldsSeq(changes) {
		c := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: change, Op: kmsg.IncrementalAlterConfigOpDelete}
		if key, value, set := strings.Cut(change, "="); set {
			c = kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value}
		}
		res.Configs = append(res.Configs, c)
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{res}}
	r := ask[*kmsg.IncrementalAlterConfigsResponse](w.world, req).Resources[0]
	w.v.cfg, _ = config.Default().WithDynamic(w.v.img.Config(metadata.ResourceBroker, ""), nil) // as the loop does
	return policyAnswer{r.ErrorCode, r.ErrorMessage}
}

func (w policed) try(t kmsg.CreateTopicsRequestTopic, validateOnly bool) policyAnswer {
	req := createRequest(t)
	req.ValidateOnly = validateOnly
	r := ask[*kmsg.CreateTopicsResponse](w.world, req).Topics[0]
	return policyAnswer{r.ErrorCode, r.ErrorMessage}
}

// Dynamic keys: topic.policy.min.replication.factor, topic.policy.min.insync.replicas, topic.policy.max.partitions
// Dynamic keys: topic.policy.max.retention.ms, topic.policy.max.retention.bytes, topic.policy.name.pattern
// Dynamic keys: topic.policy.exempt.pattern, topic.policy.retention.exempts.compacted
func TestPolicyForNewTopics(t *testing.T) {
	w := newPoliced(t)
	all := []int32{1, 2, 3}
	for _, c := range []struct {
		rule  string
		topic kmsg.CreateTopicsRequestTopic
	}{
		{"", topicRequest("app.a", 4, 3)},
		{"", topicRequest("app.b", 1, 3, "cleanup.policy", "compact", "retention.ms", "-1")},
		{"", topicRequest("x-repartition", 9, 1, "retention.ms", "-1")},
		{"", topicRequest(model.GroupMetadataTopic, 50, 1)},
		{"name.pattern", topicRequest("inexact", 1, 3)},
		{"min.replication.factor", topicRequest("app.c", -1, 1)},
		{"min.replication.factor", assigned("app.c", []int32{1, 2})},
		{"max.partitions", topicRequest("app.c", 5, 3)},
		{"max.partitions", assigned("app.c", all, all, all, all, all)},
		{"min.insync.replicas", topicRequest("app.c", 1, 3, "min.insync.replicas", "1")},
		{"max.retention.ms", topicRequest("app.c", 1, 3, "retention.ms", "5001")},
		{"max.retention.ms", topicRequest("app.c", 1, 3, "retention.ms", "-1", "cleanup.policy", "compact,delete")},
		{"max.retention.ms", topicRequest("app.c", 1, 3, "cleanup.policy", "")},
	} {
		w.expect(c.rule, w.try(c.topic, true))
		w.expect(c.rule, w.try(c.topic, false))
		require.Equal(t, c.rule == "", w.v.img.Topic(c.topic.Topic) != nil)
	}
	w.expect("", w.alter(config.ResourceBroker, "", "topic.policy.min.replication.factor topic.policy.retention.exempts.compacted=false"))
	w.expect("min.insync.replicas", w.try(topicRequest("app.c", 1, 1), false))
	w.expect("max.retention.ms", w.try(topicRequest("app.c", 1, 3, "cleanup.policy", "compact"), false))
	w.expect("", w.alter(config.ResourceBroker, "", "topic.policy.max.retention.bytes=100"))
	w.expect("max.retention.bytes", w.try(topicRequest("app.c", 1, 3), false))
}

func TestPolicyForChanges(t *testing.T) {
	w := newPoliced(t)
	w.expect("", w.alter(config.ResourceTopic, "old", "segment.ms=5"))
	w.expect("", w.alter(config.ResourceTopic, "old", "retention.ms=8000"))
	w.expect("max.retention.ms", w.alter(config.ResourceTopic, "old", "retention.ms=8001"))
	w.expect("min.insync.replicas", w.alter(config.ResourceTopic, "old", "min.insync.replicas=1"))
	w.expect("", w.alter(config.ResourceTopic, "old", "cleanup.policy=compact retention.ms=-1"))
	w.expect("max.retention.ms", w.alter(config.ResourceTopic, "old", "cleanup.policy"))

	w.expect("min.insync.replicas", w.alter(config.ResourceBroker, "", "min.insync.replicas=1"))
	w.expect("max.retention.ms", w.alter(config.ResourceBroker, "", "log.retention.ms"))
	w.expect("max.retention.ms", w.alter(config.ResourceBroker, "2", "log.retention.ms=6000"))

	w.expect("", w.alter(config.ResourceBroker, "", "topic.policy.max.retention.ms=500"))
	w.expect("", w.try(topicRequest("app.a", 1, 3, "retention.ms", "500"), false))
	w.expect("max.retention.ms", w.alter(config.ResourceTopic, "app.a", "retention.ms"))
	replaced := ask[*kmsg.AlterConfigsResponse](w.world, &kmsg.AlterConfigsRequest{
		Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: config.ResourceTopic, ResourceName: "app.a"}},
	}).Resources[0]
	w.expect("max.retention.ms", policyAnswer{replaced.ErrorCode, replaced.ErrorMessage})

	for count, rule := range map[int32]string{4: "", 5: "max.partitions"} {
		r := ask[*kmsg.CreatePartitionsResponse](w.world, &kmsg.CreatePartitionsRequest{
			Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "old", Count: count}},
		}).Topics[0]
		w.expect(rule, policyAnswer{r.ErrorCode, r.ErrorMessage})
	}
	move := func(topic string, replicas ...int32) policyAnswer {
		_, err := w.v.reassign(topic, 0, replicas, true)
		code, message := answerOf(err)
		return policyAnswer{code, message}
	}
	w.expect("", move("old", 2, 3))
	w.expect("min.replication.factor", move("old", 2))
	w.expect("min.replication.factor", move("app.a", 1, 2))
}

func TestPolicyCannotBeSetForOneBroker(t *testing.T) {
	w := newPoliced(t)
	for _, broker := range []string{"1", "2"} {
		got := w.alter(config.ResourceBroker, broker, "topic.policy.max.partitions=50")
		require.Equal(t, kerr.InvalidRequest.Code, got.code)
		require.Contains(t, *got.message, "topic.policy.max.partitions cannot be set for one broker")
		w.expect("", w.alter(config.ResourceBroker, broker, "topic.policy.max.partitions"))
	}
}

func TestPolicyExplainsARefusedName(t *testing.T) {
	got := newPoliced(t).try(topicRequest("bad", 1, 3), false)
	require.Equal(t, `The name of topic 'bad' does not match topic.policy.name.pattern=app\..+|exact`, *got.message)
}
