package cluster

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/broker/sharefetch/inflight"
	"github.com/kbroker/kbroker/test/compat/wire"
)

// shareRig is a cluster with the topic t, which the share group g reads.
type shareRig struct {
	*cluster
	cl  *kgo.Client
	adm *kadm.Client
}

// withShareGroup starts one node, or controller 1 and three brokers.
func withShareGroup(t *testing.T, brokers int16, fn func(r *shareRig), settings ...string) {
	synctest.Test(t, func(t *testing.T) {
		roles := []string{combined}
		if brokers > 1 {
			roles = []string{controllerOnly, brokerOnly, brokerOnly, brokerOnly}
		}
		c := newCluster(t, roles, append([]string{"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"}, settings...)...)
		defer c.close()
		defer c.net.HealAll()
		c.createTopic("t", 1, brokers)
		cl := c.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ManualFlushing())
		defer cl.Close()
		_, _, err := cl.ProducerID(t.Context()) // Later, franz-go would wait for it under a mutex, which stops virtual time.
		require.NoError(t, err)
		fn(&shareRig{c, cl, kadm.NewClient(cl)})
	})
}

// produce writes one batch.
func (r *shareRig) produce(index int32, keys ...string) {
	for _, key := range keys {
		r.cl.Produce(r.Context(), &kgo.Record{Topic: "t", Partition: index, Key: []byte(key), Value: []byte("v")}, func(_ *kgo.Record, err error) { require.NoError(r, err) })
	}
	time.Sleep(time.Second) // The client finds the partition.
	require.NoError(r, r.cl.Flush(r.Context()))
}

func (r *shareRig) configure(resource kmsg.ConfigResourceType, name string, settings ...string) {
	change := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: resource, ResourceName: name}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		change.Configs = append(change.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{change}}).RequestWith(r.Context(), r.cl)
	require.NoError(r, err)
	require.Zero(r, resp.Resources[0].ErrorCode)
	time.Sleep(time.Second)
}

func (r *shareRig) set(settings ...string) {
	r.configure(kmsg.ConfigResourceTypeGroupConfig, "g", settings...)
}

func (r *shareRig) command(line string) string { return groupCommand(&world{T: r.T}, r.cl, line) }

// rewind creates the group, or moves it, to the start of t.
func (r *shareRig) rewind() {
	require.Regexp(r, "^TOPIC", r.command("reset g --share --topic t --to-earliest --execute"))
}

func (r *shareRig) heartbeat(member string, epoch int32) *kmsg.ShareGroupHeartbeatResponse {
	resp, err := (&kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: member, MemberEpoch: epoch, SubscribedTopicNames: []string{"t"}}).RequestWith(r.Context(), r.cl)
	require.NoError(r, err)
	return resp
}

// metric adds up the series of all nodes that have a label value.
func (r *shareRig) metric(name, label string) (sum int) {
	for _, n := range r.running() {
		families, err := n.node.Parts().Options.Registry.Gather()
		require.NoError(r, err)
		for _, f := range families {
			for _, m := range f.GetMetric() {
				if f.GetName() == name && m.GetLabel()[0].GetValue() == label {
					sum += int(m.GetGauge().GetValue() + m.GetCounter().GetValue())
				}
			}
		}
	}
	return sum
}

// shareSession reads partition 0 with raw requests.
type shareSession struct {
	*wire.Conn
	r    *shareRig
	req  kmsg.ShareFetchRequest
	last *kmsg.ShareFetchResponse
}

func (r *shareRig) session(member string) *shareSession {
	leader := r.leader("t", 0)
	conn, err := r.dial(r.Context(), "tcp", hostOf(leader.id)+":9092")
	require.NoError(r, err)
	return &shareSession{Conn: wire.New(conn, member), r: r, req: kmsg.ShareFetchRequest{
		Version: 2, GroupID: new("g"), MemberID: &member, MaxWaitMillis: 500, MaxBytes: 1 << 20, MaxRecords: 500, BatchSize: 500,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: leader.node.Parts().Metadata.Image().Topic("t").ID, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}},
	}}
}

// expect sends a ShareFetch. want lists the errors and the acquired ranges, as first-last#deliveries.
func (s *shareSession) expect(want string) {
	s.r.Helper()
	resp, err := s.Request(s.r.Context(), &s.req)
	require.NoError(s.r, err)
	s.req.ShareSessionEpoch++
	s.last = resp.(*kmsg.ShareFetchResponse)
	codes, got := []int16{s.last.ErrorCode}, []string{}
	for _, t := range s.last.Topics {
		codes = append(codes, t.Partitions[0].ErrorCode, t.Partitions[0].AcknowledgeErrorCode)
		for _, a := range t.Partitions[0].AcquiredRecords {
			got = append(got, fmt.Sprintf("%d-%d#%d", a.FirstOffset, a.LastOffset, a.DeliveryCount))
		}
	}
	for _, code := range codes {
		if code != 0 {
			got = append(got, kerr.TypedErrorForCode(code).Message)
		}
	}
	require.Equal(s.r, want, strings.Join(got, " "))
}

// ack acknowledges without fetching.
func (s *shareSession) ack(first, last int64, ackType int8, want string) {
	s.r.Helper()
	only, p := *s, &s.req.Topics[0].Partitions[0]
	only.req.MaxWaitMillis, only.req.MinBytes, only.req.MaxBytes, only.req.MaxRecords, only.req.IsRenewAck = 0, 0, 0, 0, ackType == inflight.Renew
	p.AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{FirstOffset: first, LastOffset: last, AcknowledgeTypes: []int8{ackType}}}
	only.expect(want)
	p.AcknowledgementBatches = nil
	s.req.ShareSessionEpoch++
}
