package controller

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/security/quota"
)

func quotaEntry(entityType string, name *string, key string, value float64) kmsg.AlterClientQuotasRequestEntry {
	return kmsg.AlterClientQuotasRequestEntry{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: entityType, Name: name}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: value}},
	}
}

func (w *world) alterQuotas(entries ...kmsg.AlterClientQuotasRequestEntry) answer {
	e := ask[*kmsg.AlterClientQuotasResponse](w, &kmsg.AlterClientQuotasRequest{Entries: entries}).Entries[0]
	return answer{e.ErrorCode, deref(e.ErrorMessage)}
}

// The answers that Apache Kafka gave to other invalid requests are in test/compat/diff.
func TestAlterClientQuotasRefusals(t *testing.T) {
	w, valid := newWorld(t, 1), quotaEntry("user", nil, "request_percentage", 1)
	for _, value := range []float64{math.NaN(), math.Inf(1)} {
		require.Equal(t, answer{42, "Quota request_percentage must be a finite number"}, w.alterQuotas(quotaEntry("user", nil, "request_percentage", value)))
	}
	for _, ip := range []string{"127.0.10.0/8", "127.0.10.256", "a b"} {
		require.Equal(t, answer{42, ip + " is not a valid IP or resolvable host."}, w.alterQuotas(quotaEntry("ip", &ip, "connection_creation_rate", 1)))
	}
	require.Equal(t, answer{42, "Ignoring duplicate entity"}, w.alterQuotas(valid, valid))
	require.Zero(t, w.v.img.Quotas().Len())
}

func TestControllerMutationQuota(t *testing.T) {
	w := newWorld(t, 1)
	w.v.quotas = quota.New(quota.Options{Config: w.v.cfg.Quotas})
	require.Zero(t, w.alterQuotas(quotaEntry("user", nil, "controller_mutation_rate", 1)))
	exceeded := kerr.ThrottlingQuotaExceeded.Code

	created := ask[*kmsg.CreateTopicsResponse](w, createRequest(topicRequest("a", 12, 1), topicRequest("b", 1, 1), topicRequest("__consumer_offsets", 5, 1)))
	require.Equal(t, []int16{0, exceeded, 0}, []int16{created.Topics[0].ErrorCode, created.Topics[1].ErrorCode, created.Topics[2].ErrorCode})
	require.EqualValues(t, 1000, created.ThrottleMillis)
	require.Nil(t, w.v.img.Topic("b"))

	grow := &kmsg.CreatePartitionsRequest{Version: 3, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "a", Count: 14}}}
	remove := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"a"}}
	require.Equal(t, exceeded, ask[*kmsg.CreatePartitionsResponse](w, grow).Topics[0].ErrorCode)
	require.Equal(t, exceeded, ask[*kmsg.DeleteTopicsResponse](w, remove).Topics[0].ErrorCode)
	require.Len(t, w.v.img.Topic("a").Partitions, 12)

	// Older versions are served and then throttled. A validation counts too.
	validate := createRequest(topicRequest("c", 1, 1))
	grow.Version, remove.Version, validate.Version, validate.ValidateOnly = 2, 4, 5, true
	require.EqualValues(t, 3000, ask[*kmsg.CreatePartitionsResponse](w, grow).ThrottleMillis)
	require.EqualValues(t, 17_000, ask[*kmsg.DeleteTopicsResponse](w, remove).ThrottleMillis)
	require.EqualValues(t, 18_000, ask[*kmsg.CreateTopicsResponse](w, validate).ThrottleMillis)
	require.Nil(t, w.v.img.Topic("a"))

	w.v.now = w.v.now.Add(18 * time.Second)
	w.create("b", []int32{1})
}
