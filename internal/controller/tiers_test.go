package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

var firstStore = private.TierReport{Owner: model.UUID{1}, Location: "s3://first"}

func (w *world) reportTier(broker int32, report private.TierReport) {
	w.t.Helper()
	w.heartbeat(broker, func(r *kmsg.BrokerHeartbeatRequest) { private.SetTierReport(r, &report) })
}

// newWorldWithStore returns a cluster of two brokers that use firstStore.
func newWorldWithStore(t *testing.T) *world {
	w := newWorld(t, 2)
	w.reportTier(1, firstStore)
	w.reportTier(2, firstStore)
	return w
}

// createWithTier returns the message with which a tiered topic is refused, if it is.
func (w *world) createWithTier(name string) string {
	w.t.Helper()
	request := createRequest(topicRequest(name, 3, 1, "remote.storage.enable", "true"))
	return deref(ask[*kmsg.CreateTopicsResponse](w, request).Topics[0].ErrorMessage)
}

// setTierConfigs sets pairs of key and value, and returns the message of a refusal.
func (w *world) setTierConfigs(topic string, pairs ...string) string {
	w.t.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}
	for pair := range slices.Chunk(pairs, 2) {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: pair[0], Value: &pair[1]})
	}
	request := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	return deref(ask[*kmsg.IncrementalAlterConfigsResponse](w, request).Resources[0].ErrorMessage)
}

func (w *world) deleteTiered(topic string) model.UUID {
	w.t.Helper()
	id := w.v.img.Topic(topic).TierID
	require.Zero(w.t, ask[*kmsg.DeleteTopicsResponse](w, &kmsg.DeleteTopicsRequest{TopicNames: []string{topic}}).Topics[0].ErrorCode)
	return id
}

func TestTierIsRefusedWithItsCause(t *testing.T) {
	w := newWorld(t, 2)
	require.Contains(t, w.createWithTier("a"), "Tiered Storage functionality is disabled in the broker")
	w.reportTier(1, firstStore)
	require.Contains(t, w.createWithTier("a"), "Broker 2 has no tiered storage")
	w.reportTier(2, private.TierReport{Location: "s3://typo", Refusal: "there is no bucket typo"})
	require.Equal(t, "Broker 2 cannot use tiered storage: there is no bucket typo", w.createWithTier("a"))
	w.reportTier(2, firstStore)
	for _, topic := range coordinatorTopics {
		require.Contains(t, w.createWithTier(topic), "cannot be tiered")
	}
	require.Empty(t, w.createWithTier("connect-offsets"))

	w.heartbeat(2)
	require.Empty(t, w.setTierConfigs("connect-offsets", "retention.ms", "5"), "a broker without a store blocks no other change")
	w.v.sessions.reset(w.v.img, w.v.now)
	require.Empty(t, w.createWithTier("b"), "a new controller has heard no broker yet")
}

func TestTopicThatKafkaTieredGetsNoTier(t *testing.T) {
	w := newWorldWithStore(t)
	w.create("a", []int32{1})
	w.set("a", "remote.storage.enable", "true")
	require.NotEmpty(t, w.setTierConfigs("a", "retention.ms", "5"))
	require.Empty(t, w.setTierConfigs("a", "remote.storage.enable", "false"))
	require.False(t, w.v.img.Topic("a").EverTiered)
	require.Empty(t, slices.Collect(w.v.img.TierDeletions()))
}

func TestTierThatWasTurnedOffIsNeverContinued(t *testing.T) {
	w := newWorldWithStore(t)
	id := w.create("a", []int32{1}).ID
	require.Empty(t, w.setTierConfigs("a", "remote.storage.enable", "true"))
	require.Equal(t, id, w.v.img.Topic("a").TierID)
	require.Contains(t, w.setTierConfigs("a", "remote.storage.enable", "false"), "without deleting remote data")
	require.Empty(t, w.setTierConfigs("a", "remote.storage.enable", "false", "remote.log.delete.on.disable", "true"))
	require.False(t, w.v.img.Topic("a").Tiered())
	require.Equal(t, metadata.TierDeleting, w.v.img.TierDeletion(id).Phase)

	// The rest runs on a snapshot, which must remember all this.
	snapshot, _, err := metadata.Empty().Apply(slices.Collect(w.v.img.Records()))
	require.NoError(t, err)
	require.Equal(t, w.v.img.TierStore(), snapshot.TierStore())
	w.v.img = snapshot
	require.Empty(t, w.setTierConfigs("a", "remote.storage.enable", "true"))
	require.NotContains(t, []model.UUID{{}, id}, w.v.img.Topic("a").TierID)
	require.Equal(t, metadata.TierDeleting, w.v.img.TierDeletion(id).Phase)
}

func TestDeletionOfATierIsRecordedUntilNothingIsLeft(t *testing.T) {
	w := newWorldWithStore(t)
	w.v.cfg = withBroker(t, "remote.log.delete.delay.ms", "3600000")
	w.create("plain", []int32{1})
	w.deleteTiered("plain")
	require.Empty(t, slices.Collect(w.v.img.TierDeletions()))
	require.Empty(t, w.createWithTier("a"))
	id := w.deleteTiered("a")
	done := firstStore
	done.Fenced = []model.UUID{id, id}
	w.reportTier(1, done)
	require.Equal(t, &metadata.TierDeletion{
		ID: id, TopicID: id, Topic: "a", Partitions: 3, Phase: metadata.TierKept, Due: w.v.now.Add(time.Hour).UnixMilli(),
	}, w.v.img.TierDeletion(id))
	restore := []metadata.Record{&metadata.TopicRecord{Name: "a", ID: id}, &metadata.TopicTierRecord{TopicID: id, TierID: id}}
	restored, _, err := w.v.img.Apply(restore)
	require.NoError(t, err)
	require.Nil(t, restored.TierDeletion(id))

	w.v.now = w.v.now.Add(time.Hour)
	w.reportTier(1, firstStore)
	_, _, err = w.v.img.Apply(restore)
	require.ErrorIs(t, err, metadata.ErrMismatch)
	w.reportTier(2, private.TierReport{Owner: model.UUID{2}, Location: "s3://other", Fenced: done.Fenced})
	require.Equal(t, metadata.TierDeleting, w.v.img.TierDeletion(id).Phase, "that broker has looked in another store")
	w.reportTier(1, done)
	require.Equal(t, metadata.TierFenced, w.v.img.TierDeletion(id).Phase)
	done.Erased = done.Fenced
	w.reportTier(1, done)
	w.reportTier(2, done)
	require.Nil(t, w.v.img.TierDeletion(id))
}

func TestStoreIsReplacedOnlyWhileNobodyUsesIt(t *testing.T) {
	w := newWorldWithStore(t)
	owner := func() model.UUID { return w.v.img.TierStore().Owner }
	require.Empty(t, w.createWithTier("a"))
	second := private.TierReport{Owner: model.UUID{2}, Replaces: firstStore.Owner, Location: "s3://second"}
	w.reportTier(1, second)
	w.reportTier(2, second)
	require.Equal(t, firstStore.Owner, owner(), "a topic is tiered")

	w.deleteTiered("a")
	w.reportTier(1, private.TierReport{Location: firstStore.Location})
	w.reportTier(2, second)
	require.Equal(t, firstStore.Owner, owner(), "broker 1 is still checking the first store")
	w.reportTier(1, private.TierReport{Owner: model.UUID{3}, Location: "s3://second"})
	require.Equal(t, firstStore.Owner, owner(), "that proposal was for a cluster without a store")
	w.reportTier(2, second)
	require.Equal(t, metadata.TierStore{Owner: second.Owner, Location: "s3://second"}, w.v.img.TierStore())
}
