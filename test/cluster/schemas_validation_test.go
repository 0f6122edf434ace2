package cluster

import (
	"crypto/md5"
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/schema/format"
	"github.com/kbroker/kbroker/protocol/record"
)

func tagged(id int) []byte { return binary.BigEndian.AppendUint32([]byte{0}, uint32(id)) }

// produceOnce sends records in one compressed batch to the leader of topic t, and returns its answer.
func (c *cluster) produceOnce(records ...kgo.Record) kmsg.ProduceResponseTopicPartition {
	c.Helper()
	b := record.NewBuilder(record.Options{Codec: record.Gzip})
	for _, r := range records {
		var headers []record.KeyValue
		for _, h := range r.Headers {
			headers = append(headers, record.KeyValue{Key: []byte(h.Key), Value: h.Value})
		}
		b.Add(time.Now().UnixMilli(), r.Key, r.Value, headers...)
	}
	batch, err := b.Finish()
	require.NoError(c, err)
	leader := c.leader("t", 0)
	client := c.client(kgo.SeedBrokers(hostOf(leader.id) + ":9092"))
	defer client.Close()
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: "t", TopicID: leader.node.Parts().Metadata.Image().Topic("t").ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}}
	resp, err := req.RequestWith(c.Context(), client.SeedBrokers()[0])
	require.NoError(c, err)
	return resp.Topics[0].Partitions[0]
}

// Dynamic keys: confluent.key.schema.validation confluent.key.subject.name.strategy
// Dynamic keys: confluent.value.schema.validation confluent.value.subject.name.strategy
func TestSchemaIDsAreValidated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{controllerOnly, brokerOnly, brokerOnly}, withRegistry, "schema.registry.topic.replication.factor=1")
		defer c.close()
		own := tagged(c.nodes[2].registry().register("t-value", 1))
		writer := c.leader(model.SchemasTopic, 0)
		other, registry := c.nodes[5-writer.id], writer.registry()
		require.NoError(t, other.stop())
		require.NoError(t, other.start("schema.registry.listener="))
		client := c.client()
		defer client.Close()
		_, err := client.Request(t.Context(), &kmsg.CreateTopicsRequest{TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{other.id}}},
		}}})
		require.NoError(t, err)
		time.Sleep(time.Second)
		configure := func(configs ...string) {
			c.setTopicConfigs("t", configs...)
			time.Sleep(time.Second)
		}
		var end int64
		accepts := func(records ...kgo.Record) {
			t.Helper()
			answer := c.produceOnce(records...)
			require.NoError(t, kerr.ErrorForCode(answer.ErrorCode))
			require.Equal(t, end, answer.BaseOffset, "nothing that was refused is in the log")
			end += int64(len(records))
		}
		refuses := func(reason string, r kgo.Record) {
			t.Helper()
			answer := c.produceOnce(kgo.Record{}, r)
			require.ErrorIs(t, kerr.ErrorForCode(answer.ErrorCode), kerr.InvalidRecord)
			require.Contains(t, *answer.ErrorMessage, reason)
			require.EqualValues(t, 1, answer.ErrorRecords[0].RelativeOffset)
		}
		text := []byte("text")
		accepts(kgo.Record{Value: text})

		configure("confluent.value.schema.validation=true")
		guid := md5.Sum([]byte(numberedSchema(1)))
		inHeader := []kgo.RecordHeader{{Key: format.ValueHeader, Value: append([]byte{1}, guid[:]...)}}
		accepts(kgo.Record{Key: text, Value: own}, kgo.Record{Key: text}, kgo.Record{Value: text, Headers: inHeader})
		accepts(kgo.Record{Value: tagged(registry.register("t-value", 2))})
		byRecord, byBoth := tagged(registry.register("R", 3)), tagged(registry.register("t-R", 4))
		refuses("has no schema id", kgo.Record{Value: text})
		refuses("has no schema id", kgo.Record{Value: []byte{}})
		refuses("does not have", kgo.Record{Value: tagged(99)})
		refuses("not registered under subject t-value", kgo.Record{Value: byRecord})

		configure("confluent.key.schema.validation=true", "confluent.key.subject.name.strategy=RecordNameStrategy",
			"confluent.value.subject.name.strategy=io.confluent.kafka.serializers.subject.TopicRecordNameStrategy")
		accepts(kgo.Record{Key: byRecord, Value: byBoth})
		refuses("The key has schema id 4", kgo.Record{Key: byBoth})
		refuses("The value has schema id 1", kgo.Record{Value: own})

		require.NoError(t, writer.stop())
		accepts(kgo.Record{Value: byBoth})
		require.Equal(t, kerr.NotEnoughReplicas.Code, c.produceOnce(kgo.Record{Value: tagged(99)}).ErrorCode, "it may be new")
		require.NoError(t, other.stop())
		require.NoError(t, other.start())
		time.Sleep(5 * time.Second)
		require.Equal(t, kerr.NotEnoughReplicas.Code, c.produceOnce(kgo.Record{Value: byBoth}).ErrorCode, "nothing is loaded")
		require.NoError(t, writer.start())
		accepts(kgo.Record{Value: byBoth})
	})
}
