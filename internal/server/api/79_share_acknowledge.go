package api

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/broker/sharefetch"
)

// ShareAcknowledge (key 79) acknowledges records of a share group (KIP-932). It is a ShareFetch that fetches nothing.
func shareAcknowledgeAPI() API {
	return API{Key: 79, Min: 1, Max: 2, Since: []string{"v2 renewals (KIP-1222)"}, serve: (*Service).shareAcknowledge}
}

func (s *Service) shareAcknowledge(ctx context.Context, r *Request, reply func(Reply)) {
	q := r.Body.(*kmsg.ShareAcknowledgeRequest)
	done := func(resp sharefetch.Response) {
		reply(Reply{Message: acknowledgementsOf(s.shareFetchAnswer(r, &resp).share)})
	}
	req, err := s.shareRequest(r, q.GroupID, q.MemberID)
	if err != nil || q.ShareSessionEpoch == sharefetch.OpenEpoch {
		done(sharefetch.Response{Err: cmp.Or[error](err, kerr.InvalidShareSessionEpoch)})
		return
	}
	req.Epoch, req.IsRenewal = q.ShareSessionEpoch, q.IsRenewAck
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			req.Partitions = append(req.Partitions, partitionAcks(t.TopicID, p.Partition, p.AcknowledgementBatches))
		}
	}
	s.Shares.Serve(ctx, req, done)
}

func acknowledgementsOf(from *kmsg.ShareFetchResponse) *kmsg.ShareAcknowledgeResponse {
	resp := &kmsg.ShareAcknowledgeResponse{Version: from.Version, ErrorCode: from.ErrorCode, ErrorMessage: from.ErrorMessage,
		AcquisitionLockTimeoutMillis: from.AcquisitionLockTimeoutMillis}
	for _, t := range from.Topics {
		rt := kmsg.ShareAcknowledgeResponseTopic{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			rt.Partitions = append(rt.Partitions, kmsg.ShareAcknowledgeResponseTopicPartition{Partition: p.Partition, ErrorCode: p.AcknowledgeErrorCode,
				ErrorMessage: p.AcknowledgeErrorMessage, CurrentLeader: kmsg.ShareAcknowledgeResponseTopicPartitionCurrentLeader(p.CurrentLeader)})
		}
		resp.Topics = append(resp.Topics, rt)
	}
	for _, b := range from.NodeEndpoints {
		resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareAcknowledgeResponseNodeEndpoint(b))
	}
	return resp
}
