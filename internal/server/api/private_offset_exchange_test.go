package api

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/protocol/private"
)

func TestOnlyBrokersExchangeCompactionOffsets(t *testing.T) {
	w := newWorld(t)
	ask := func() *private.OffsetExchangeResponse {
		var answer *private.OffsetExchangeResponse
		r := &Request{Peer: &Peer{Listener: "PLAINTEXT", Host: "h", Principal: identity.Anonymous()}, Body: &private.OffsetExchangeRequest{
			Limits: []private.OffsetLimits{{Partition: 3, LeaderEpoch: 5}}}}
		w.Serve(context.Background(), w.Table().Find(private.KeyOffsetExchange), r, func(rep Reply) {
			answer = rep.Message.(*private.OffsetExchangeResponse)
		})
		return answer
	}
	require.Equal(t, int32(3), ask().Progress[0].Partition)
	w.Authorizer = denyList{w}
	w.denied[fmt.Sprintf("%s %s %s", kmsg.ACLOperationClusterAction, kmsg.ACLResourceTypeCluster, clusterName)] = true
	answer := ask()
	require.Equal(t, kerr.ClusterAuthorizationFailed.Code, answer.ErrorCode)
	require.Empty(t, answer.Progress)
}

func TestDescribeCompactionNeedsDescribeOnCluster(t *testing.T) {
	w := newWorld(t)
	ask := func() *private.DescribeCompactionResponse {
		var answer *private.DescribeCompactionResponse
		r := &Request{Peer: &Peer{Listener: "PLAINTEXT", Host: "h", Principal: identity.Anonymous()}, Body: &private.DescribeCompactionRequest{TopicIDs: [][16]byte{{7}}}}
		w.Serve(context.Background(), w.Table().Find(private.KeyDescribeCompaction), r, func(rep Reply) {
			answer = rep.Message.(*private.DescribeCompactionResponse)
		})
		return answer
	}
	require.Equal(t, [16]byte{7}, ask().Partitions[0].TopicID)
	w.Authorizer = denyList{w}
	w.denied[fmt.Sprintf("%s %s %s", kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeCluster, clusterName)] = true
	require.Equal(t, kerr.ClusterAuthorizationFailed.Code, ask().ErrorCode)
}
