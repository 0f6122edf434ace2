package controller

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/protocol/private"
)

// tryMirror sends a change of the mirror "prod".
func (w *world) tryMirror(change mirrorapi.Change) (result mirrorapi.Applied, err error) {
	w.t.Helper()
	if change.Mirror = "prod"; w.v.img.Mirror("prod") != nil {
		change.MirrorID = w.v.img.Mirror("prod").ID
	}
	req := &private.AlterMirrorRequest{}
	req.Operation = string(mirrorapi.ApplyChange)
	req.Arguments, _ = json.Marshal(change)
	resp := ask[*private.AlterMirrorResponse](w, req)
	if resp.ErrorCode != 0 {
		return result, refuse(kerr.TypedErrorForCode(resp.ErrorCode), "%s", deref(resp.ErrorMessage))
	}
	require.NoError(w.t, json.Unmarshal(resp.Result, &result))
	return result, nil
}

func (w *world) changeMirror(change mirrorapi.Change) mirrorapi.Applied {
	w.t.Helper()
	result, err := w.tryMirror(change)
	require.NoError(w.t, err)
	return result
}

func (w *world) mirrorRefusal(change mirrorapi.Change) error {
	w.t.Helper()
	before := w.v.img
	_, err := w.tryMirror(change)
	require.Same(w.t, before, w.v.img)
	return err
}

func copiedTopic(name string, partitions int32, policy string) mirrorapi.CopiedTopic {
	return mirrorapi.CopiedTopic{Name: name, Partitions: partitions, Configs: map[string]string{cleanupPolicyKey: policy}}
}

func newMirror(properties metadata.MirrorProperties, topics ...mirrorapi.CopiedTopic) mirrorapi.Change {
	return mirrorapi.Change{Create: &mirrorapi.NewMirror{SourceClusterID: "source", Properties: properties}, Copy: topics}
}

func copying(topics ...mirrorapi.CopiedTopic) mirrorapi.Change { return mirrorapi.Change{Copy: topics} }

func (w *world) endsOf(topic string) mirrorapi.TopicEnds {
	return mirrorapi.TopicEnds{ID: w.v.img.Topic(topic).ID, Ends: []int64{100}, LeaderEpochs: []int32{w.part(topic, 0).LeaderEpoch}}
}

func TestOnlyTheMirrorChangesWhatItCopies(t *testing.T) {
	w := newWorld(t, 2)
	w.v.cfg = withBroker(t, "topic.policy.max.partitions", "1")
	result := w.changeMirror(newMirror(nil, copiedTopic("a.b", 2, "delete"), copiedTopic("a_b", 1, "delete")))
	require.Equal(t, w.v.img.Offset(), result.MetadataOffset)
	require.True(t, w.v.img.Topic("a.b").Following(), "the policy does not apply")
	require.Contains(t, result.Refused["a_b"], "collides")

	require.Contains(t, w.setTierConfigs("a.b", "retention.ms", "5"), "kbroker mirror promote prod a.b")
	require.Empty(t, w.setTierConfigs("a.b", "flush.ms", "5", cleanupPolicyKey, "delete"))
	grow := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "a.b", Count: 3}}}
	require.Contains(t, deref(ask[*kmsg.CreatePartitionsResponse](w, grow).Topics[0].ErrorMessage), "mirror prod")

	w.changeMirror(copying(copiedTopic("a.b", 3, "compact")))
	require.Len(t, w.v.img.Topic("a.b").Partitions, 3)
	require.Equal(t, map[string]string{"flush.ms": "5", cleanupPolicyKey: "compact"}, w.v.img.Config(metadata.ResourceTopic, "a.b"))

	w.changeMirror(mirrorapi.Change{Pause: &mirrorapi.TopicNames{}})
	require.Zero(t, w.changeMirror(copying(copiedTopic("a.b", 4, "delete"), copiedTopic("new", 1, "delete"))).MetadataOffset, "a late request")
	w.changeMirror(mirrorapi.Change{FailOver: &mirrorapi.TopicNames{}})
	require.Empty(t, w.setTierConfigs("a.b", "retention.ms", "5"))
}

// controller.C6
func TestAHugeSourceIsCopiedInSeveralEntries(t *testing.T) {
	w := newWorld(t, 1)
	topics := []mirrorapi.CopiedTopic{copiedTopic("a", maxPartitionsPerRequest+1, "delete"), copiedTopic("b", 1, "delete")}
	w.changeMirror(newMirror(nil, topics...))
	require.Equal(t, maxPartitionsPerRequest, w.v.img.PartitionCount())
	w.changeMirror(copying(topics...))
	require.Equal(t, maxPartitionsPerRequest+2, w.v.img.PartitionCount())
}

func TestMirrorReportsComeOnlyFromThePresentLeader(t *testing.T) {
	w := newWorld(t, 2)
	w.changeMirror(newMirror(nil, copiedTopic("a", 1, "compact")))
	report := func(leader, epoch int32) mirrorapi.Change {
		return mirrorapi.Change{Reports: []mirrorapi.Report{{
			TopicID: w.v.img.Topic("a").ID, Leader: leader, LeaderEpoch: epoch, FillEnd: new(int64(7)), Stop: metadata.StopDiverged,
		}}}
	}
	leader := w.part("a", 0).Leader
	require.ErrorIs(t, w.mirrorRefusal(report(3-leader, 0)), kerr.NotLeaderForPartition)
	require.ErrorIs(t, w.mirrorRefusal(report(leader, 1)), kerr.FencedLeaderEpoch)
	w.changeMirror(report(leader, 0))
	w.changeMirror(mirrorapi.Change{Pause: &mirrorapi.TopicNames{}})
	require.Equal(t, metadata.StopDiverged, w.v.img.Topic("a").Mirror.Reason, "a pause does not hide it")
	require.EqualValues(t, 7, w.v.img.Topic("a").PartitionMirror(0).FillEnd)
	w.changeMirror(mirrorapi.Change{FailOver: &mirrorapi.TopicNames{}})
	require.ErrorIs(t, w.mirrorRefusal(report(leader, 0)), kerr.FencedLeaderEpoch)
}

// controller.C13
func TestEachSwitchOfAMirrorBeginsALeaderEpoch(t *testing.T) {
	w := newWorld(t, 2)
	w.create("a", []int32{1, 2})
	w.create("b", []int32{2, 1})
	w.create("offline", []int32{2})
	adoption := newMirror(nil)
	adoption.Create.Adopt = []mirrorapi.TopicEnds{w.endsOf("a"), w.endsOf("b"), w.endsOf("offline")}
	w.changeMirror(adoption)
	require.Equal(t, metadata.PartitionMirror{FirstEpoch: 1, SwitchOffset: 100}, w.v.img.Topic("a").PartitionMirror(0))

	promotion := mirrorapi.Change{Promote: []mirrorapi.TopicEnds{w.endsOf("a"), w.endsOf("b")}}
	w.silence(2)
	require.ErrorContains(t, w.mirrorRefusal(promotion), "leaders of topic b have changed")
	promotion.Promote[1] = w.endsOf("b")
	require.Len(t, w.changeMirror(promotion).Topics, 2)
	require.Empty(t, w.changeMirror(promotion).Topics)
	w.changeMirror(mirrorapi.Change{FailOver: &mirrorapi.TopicNames{}})
	for topic, last := range map[string]int32{"a": 1, "b": 2, "offline": 2} {
		require.Equal(t, last, w.v.img.Topic(topic).PartitionMirror(0).LastEpoch, topic)
		require.Equal(t, last+1, w.part(topic, 0).LeaderEpoch, topic)
	}
}

func TestAMirroredTopicIsNeverTieredAndCompacted(t *testing.T) {
	w := newWorldWithStore(t)
	w.create("own", []int32{1})
	require.Empty(t, w.setTierConfigs("own", "remote.storage.enable", "true", cleanupPolicyKey, "compact"))
	adoption := newMirror(nil)
	adoption.Create.Adopt = []mirrorapi.TopicEnds{w.endsOf("own")}
	require.ErrorContains(t, w.mirrorRefusal(adoption), "kbroker tier leave own")

	w.changeMirror(newMirror(metadata.MirrorProperties{"tiered": "true"}, copiedTopic("log", 1, "delete"), copiedTopic("table", 1, "compact")))
	require.True(t, w.v.img.Topic("log").Tiered())
	require.Contains(t, w.setTierConfigs("table", "remote.storage.enable", "true"), "cannot be tiered before")
	w.changeMirror(copying(copiedTopic("log", 1, "compact")))
	require.Equal(t, metadata.StopUnsupported, w.v.img.Topic("log").Mirror.Reason)
	require.Equal(t, "delete", w.v.img.Config(metadata.ResourceTopic, "log")[cleanupPolicyKey])

	w.apply(&metadata.TierAccessRecord{Access: metadata.TierReadOnly})
	require.ErrorContains(t, w.mirrorRefusal(mirrorapi.Change{Resume: &mirrorapi.TopicNames{}}), "kbroker tier take-over")
}

func TestMirroredSchemasCanBeDeletedAndSkipIDsAtAFailover(t *testing.T) {
	w := newWorld(t, 1)
	registry := registration(2, 1)
	registry.Features = append(registry.Features, kmsg.BrokerRegistrationRequestFeature{Name: metadata.FeatureSchemaRegistry, MaxSupportedVersion: 1})
	require.Zero(t, ask[*kmsg.BrokerRegistrationResponse](w, registry).ErrorCode)
	deletion := func() int16 {
		return ask[*kmsg.DeleteTopicsResponse](w, &kmsg.DeleteTopicsRequest{TopicNames: []string{model.SchemasTopic}}).Topics[0].ErrorCode
	}
	schemas := copiedTopic(model.SchemasTopic, 1, "compact")
	w.changeMirror(newMirror(nil, schemas))
	require.Zero(t, deletion())
	w.changeMirror(copying(schemas))
	w.changeMirror(mirrorapi.Change{FailOver: &mirrorapi.TopicNames{}})
	require.GreaterOrEqual(t, w.v.img.HighestSchemaID("."), int32(1_000_000))
	require.Equal(t, kerr.PolicyViolation.Code, deletion())
}

func TestAnUndoNeedsTheEndsOfLeadersThatRefuseProducers(t *testing.T) {
	w := newWorld(t, 1)
	ends := func() []mirrorapi.TopicEnds { return []mirrorapi.TopicEnds{w.endsOf("a")} }
	w.changeMirror(newMirror(nil, copiedTopic("a", 1, "delete")))
	w.changeMirror(mirrorapi.Change{Promote: ends()})
	unlocked, promoted, id := ends(), w.v.img.Topic("a").PartitionMirror(0), []model.UUID{ends()[0].ID}
	require.Error(t, w.mirrorRefusal(mirrorapi.Change{FinishUndo: unlocked}))
	w.changeMirror(mirrorapi.Change{BeginUndo: unlocked})
	written := ends()
	written[0].Ends[0]++
	for _, change := range []mirrorapi.Change{{FinishUndo: unlocked}, {FinishUndo: written}, {Resume: &mirrorapi.TopicNames{}}} {
		require.Error(t, w.mirrorRefusal(change))
	}
	require.Empty(t, w.changeMirror(mirrorapi.Change{Prune: id}).Topics)
	w.changeMirror(mirrorapi.Change{CancelUndo: id})
	require.Equal(t, promoted, w.v.img.Topic("a").PartitionMirror(0))
	require.Empty(t, w.changeMirror(mirrorapi.Change{Prune: id}).Topics)

	w.changeMirror(mirrorapi.Change{BeginUndo: ends()})
	w.changeMirror(mirrorapi.Change{FinishUndo: ends()})
	w.changeMirror(mirrorapi.Change{CancelUndo: id})
	require.True(t, w.v.img.Topic("a").Following(), "a late cancellation")
}
