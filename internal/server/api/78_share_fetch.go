package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/sharefetch"
	"github.com/kbroker/kbroker/internal/broker/sharefetch/inflight"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol"
)

// ShareFetch (key 78) acknowledges records of a share group and acquires further ones (KIP-932). Records are not copied here.
func shareFetchAPI() API {
	return API{
		Key: 78, Min: 1, Max: 2, LongPoll: true, EntryBytes: 768,
		Since:      []string{"v2 renewals (KIP-1222), exact record limits (KIP-1206)"},
		Deviations: []string{"Transaction markers and gaps between batches are never acquired: the broker archives them."},
		serve:      (*Service).shareFetch,
	}
}

// recordLimit is the acquire mode in which MaxRecords is exact.
const recordLimit = 1

func (s *Service) shareFetch(ctx context.Context, r *Request, reply func(Reply)) {
	q := r.Body.(*kmsg.ShareFetchRequest)
	done := func(resp sharefetch.Response) { reply(Reply{Fetch: s.shareFetchAnswer(r, &resp)}) }
	req, err := s.shareRequest(r, q.GroupID, q.MemberID)
	req.IsFetch, req.IsRenewal, req.Epoch, req.MaxWait = true, q.IsRenewAck, q.ShareSessionEpoch, time.Duration(q.MaxWaitMillis)*time.Millisecond
	req.MaxRecords, req.BatchSize, req.Strict = q.MaxRecords, q.BatchSize, q.ShareAcquireMode == recordLimit
	req.MaxBytes = min(q.MaxBytes, s.Cluster.Config().Sockets.FetchMaxBytes)
	req.MinBytes = min(q.MinBytes, req.MaxBytes)
	if q.MaxBytes == 0 { // Kafka reads nothing then, not even a first batch.
		req.MaxRecords = 0
	}
	acknowledges := false
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			req.Partitions = append(req.Partitions, partitionAcks(t.TopicID, p.Partition, p.AcknowledgementBatches))
			acknowledges = acknowledges || len(p.AcknowledgementBatches) > 0
		}
	}
	for _, t := range q.ForgottenTopicsData {
		for _, index := range t.Partitions {
			req.Forgotten = append(req.Forgotten, model.PartitionID{Topic: t.TopicID, Partition: index})
		}
	}
	switch {
	case err != nil:
	case acknowledges && req.Epoch == sharefetch.OpenEpoch:
		err = fmt.Errorf("the request that opens a share session cannot acknowledge records: %w", kerr.InvalidRequest)
	case q.IsRenewAck && q.MaxWaitMillis|q.MinBytes|q.MaxBytes|q.MaxRecords != 0:
		err = fmt.Errorf("a renewal must have MaxWaitMs, MinBytes, MaxBytes and MaxRecords 0: %w", kerr.InvalidRequest)
	case q.ShareAcquireMode != 0 && !req.Strict:
		err = fmt.Errorf("the acquire mode %d is unknown: %w", q.ShareAcquireMode, kerr.InvalidRequest)
	default:
		s.Shares.Serve(ctx, req, done)
		return
	}
	done(sharefetch.Response{Err: err})
}

// shareRequest makes the checks that ShareFetch and ShareAcknowledge have in common. The request is never nil.
func (s *Service) shareRequest(r *Request, group, member *string) (*sharefetch.Request, error) {
	req := &sharefetch.Request{Authorize: func(id model.UUID) error {
		switch t := s.Cluster.Image().TopicByID(id); {
		case t == nil:
			return kerr.UnknownTopicID
		case !s.mayTopic(r, kmsg.ACLOperationRead, t.Name):
			return kerr.TopicAuthorizationFailed
		}
		return nil
	}}
	invalid := func(id *string) bool { return id == nil || *id == "" }
	switch {
	case !s.servesShareGroups():
		return req, errNoShareGroups
	case group != nil && !s.mayGroup(r, kmsg.ACLOperationRead, *group):
		return req, kerr.GroupAuthorizationFailed
	case invalid(group) || invalid(member):
		return req, fmt.Errorf("the group id and the member id must not be empty: %w", kerr.InvalidRequest)
	}
	req.Group, req.Member = *group, *member
	return req, nil
}

var errNoShareGroups = fmt.Errorf("share groups need the feature share.version: raise it with `kbroker feature upgrade`: %w", kerr.UnsupportedVersion)

func (s *Service) servesShareGroups() bool {
	return s.Cluster.Image().Feature(metadata.FeatureShareVersion) >= 1
}

type ackBatch = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

func partitionAcks[B ackBatch | kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch](topic model.UUID, index int32, batches []B) sharefetch.PartitionAcks {
	p := sharefetch.PartitionAcks{PartitionID: model.PartitionID{Topic: topic, Partition: index}, Acks: make([]inflight.Ack, len(batches))}
	for i := range batches {
		b := ackBatch(batches[i])
		p.Acks[i] = inflight.Ack{First: b.FirstOffset, Last: b.LastOffset, Types: b.AcknowledgeTypes}
	}
	return p
}

func (s *Service) shareFetchAnswer(r *Request, from *sharefetch.Response) *FetchAnswer {
	resp := &kmsg.ShareFetchResponse{Version: r.Version, ErrorCode: protocol.CodeOf(from.Err), ErrorMessage: protocol.MessageOf(from.Err),
		AcquisitionLockTimeoutMillis: int32(from.LockDuration.Milliseconds())}
	a, leaders := &FetchAnswer{share: resp, records: make([]Records, len(from.Results))}, newLeaderHints(s.Cluster.Image(), r.Peer.Listener)
	for i, res := range from.Results {
		p := kmsg.ShareFetchResponseTopicPartition{Partition: res.Partition, ErrorCode: protocol.CodeOf(res.Err), ErrorMessage: protocol.MessageOf(res.Err),
			AcknowledgeErrorCode: protocol.CodeOf(res.AckErr), AcknowledgeErrorMessage: protocol.MessageOf(res.AckErr)}
		if err := cmp.Or(res.Err, res.AckErr); errors.Is(err, kerr.NotLeaderForPartition) || errors.Is(err, kerr.FencedLeaderEpoch) {
			p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = model.NoLeader, model.NoEpoch // The default would name broker 0.
			if t := leaders.img.TopicByID(res.Topic); t != nil && t.Partition(res.Partition) != nil && leaders.add(err, t.Partitions[res.Partition].Leader) {
				p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = t.Partitions[res.Partition].Leader, t.Partitions[res.Partition].LeaderEpoch
			}
		}
		for _, b := range res.Acquired {
			p.AcquiredRecords = append(p.AcquiredRecords,
				kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{FirstOffset: b.FirstOffset, LastOffset: b.LastOffset, DeliveryCount: b.DeliveryCount})
		}
		if res.Records != nil {
			a.records[i] = res.Records
		}
		if i == 0 || res.Topic != from.Results[i-1].Topic {
			resp.Topics = append(resp.Topics, kmsg.ShareFetchResponseTopic{TopicID: res.Topic})
		}
		t := &resp.Topics[len(resp.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	for _, b := range leaders.brokers() {
		resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareFetchResponseNodeEndpoint{NodeID: b.id, Host: b.host, Port: b.port, Rack: b.rack})
	}
	return a
}

// shareResponse encodes a ShareFetch response as kmsg does, with cuts in place of the records.
func (e *fetchEncoder) shareResponse(r *kmsg.ShareFetchResponse) {
	e.int32(r.ThrottleMillis)
	e.int16(r.ErrorCode)
	e.nullableString(r.ErrorMessage)
	e.int32(r.AcquisitionLockTimeoutMillis)
	e.arrayLen(len(r.Topics))
	for _, t := range r.Topics {
		e.dst = append(e.dst, t.TopicID[:]...)
		e.arrayLen(len(t.Partitions))
		for i := range t.Partitions {
			e.sharePartition(&t.Partitions[i])
		}
		e.noTags()
	}
	e.arrayLen(len(r.NodeEndpoints))
	for _, b := range r.NodeEndpoints {
		e.int32(b.NodeID)
		e.string(b.Host)
		e.int32(b.Port)
		e.nullableString(b.Rack)
		e.noTags()
	}
	e.noTags()
}

func (e *fetchEncoder) sharePartition(p *kmsg.ShareFetchResponseTopicPartition) {
	e.int32(p.Partition)
	e.int16(p.ErrorCode)
	e.nullableString(p.ErrorMessage)
	e.int16(p.AcknowledgeErrorCode)
	e.nullableString(p.AcknowledgeErrorMessage)
	e.int32(p.CurrentLeader.LeaderID)
	e.int32(p.CurrentLeader.LeaderEpoch)
	e.noTags()
	e.cut()
	e.arrayLen(len(p.AcquiredRecords))
	for _, a := range p.AcquiredRecords {
		e.int64(a.FirstOffset)
		e.int64(a.LastOffset)
		e.int16(a.DeliveryCount)
		e.noTags()
	}
	e.noTags()
}
