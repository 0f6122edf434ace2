package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/private"
)

// DescribeCompaction (private) reports the state of compaction to the command line.
func describeCompactionAPI() API {
	return API{Key: private.KeyDescribeCompaction, At: AtBrokers, serve: answer((*Service).describeCompaction)}
}

func (s *Service) describeCompaction(_ context.Context, r *Request, q *private.DescribeCompactionRequest) *private.DescribeCompactionResponse {
	if !s.mayCluster(r, kmsg.ACLOperationDescribe) {
		return &private.DescribeCompactionResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}
	}
	topics := make([]model.UUID, len(q.TopicIDs))
	for i, id := range q.TopicIDs {
		topics[i] = id
	}
	return &private.DescribeCompactionResponse{Partitions: s.Data.DescribeCompaction(topics)}
}
