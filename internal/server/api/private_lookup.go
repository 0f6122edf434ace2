package api

import (
	"context"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/lookup"
	"github.com/kbroker/kbroker/protocol/private"
)

// searchesPerQuota divides what a client may fetch at once, because it searches several partitions at the same time.
const searchesPerQuota = 8

// FindKeys (private) searches a partition for the newest records of keys.
func findKeysAPI() API {
	return API{Key: private.KeyFindKeys, At: AtBrokers, serve: answer((*Service).findKeys)}
}

// CountRecords (private) counts the records of partitions.
func countRecordsAPI() API {
	return API{Key: private.KeyCountRecords, At: AtBrokers, serve: answer((*Service).countRecords)}
}

// findKeys charges what it reads as if it had been fetched. A client that is over its quota gets nothing done, or a new
// connection would end its wait.
func (s *Service) findKeys(ctx context.Context, r *Request, q *private.FindKeysRequest) *private.FindKeysResponse {
	resp := &private.FindKeysResponse{End: model.NoOffset, ErrorCode: s.refuseTopicID(r, kmsg.ACLOperationRead, q.TopicID)}
	if resp.ErrorCode != 0 {
		return resp
	}
	if err := s.lacksRecords(q.TopicID); err != nil {
		resp.ErrorCode, resp.ErrorMessage = kerr.PolicyViolation.Code, new("tiered storage may have later records: "+err.Error())
		return resp
	}
	if resp.ThrottleMillis = r.meter.chargeSearch(0); resp.ThrottleMillis > 0 {
		return resp
	}
	asLookupCaller(r, func(caller *lookup.Caller) { resp = s.Lookup.Find(ctx, caller, q) })
	resp.ThrottleMillis = r.meter.chargeSearch(resp.BytesRead)
	return resp
}

// lacksRecords keeps a key that only the store has from looking absent.
func (s *Service) lacksRecords(topic model.UUID) error {
	img := s.Cluster.Image()
	if t := img.TopicByID(topic); t != nil && s.RefuseWrites != nil {
		return s.RefuseWrites(img, t.Name)
	}
	return nil
}

func (s *Service) countRecords(ctx context.Context, r *Request, q *private.CountRecordsRequest) *private.CountRecordsResponse {
	resp := &private.CountRecordsResponse{Counts: make([]private.RecordCount, len(q.Partitions))}
	allowed := private.CountRecordsRequest{MaxWaitMillis: q.MaxWaitMillis, Thorough: q.Thorough}
	var positions []int
	var refusal int16
	for i, p := range q.Partitions {
		if i == 0 || p.Topic != q.Partitions[i-1].Topic {
			refusal = s.refuseTopicID(r, kmsg.ACLOperationDescribe, p.Topic)
		}
		if resp.Counts[i].ErrorCode = refusal; refusal == 0 {
			allowed.Partitions, positions = append(allowed.Partitions, p), append(positions, i)
		}
	}
	asLookupCaller(r, func(caller *lookup.Caller) {
		for i, count := range s.Lookup.Count(ctx, caller, &allowed) {
			resp.Counts[positions[i]] = count
		}
	})
	return resp
}

// refuseTopicID returns the error code for a topic that is unknown or forbidden, or 0.
func (s *Service) refuseTopicID(r *Request, op kmsg.ACLOperation, id model.UUID) int16 {
	switch topic := s.Cluster.Image().TopicByID(id); {
	case topic == nil:
		return kerr.UnknownTopicID.Code
	case !s.mayTopic(r, op, topic.Name):
		return kerr.TopicAuthorizationFailed.Code
	}
	return 0
}

// asLookupCaller charges the work of a call to the request quota, without its waits.
func asLookupCaller(r *Request, call func(*lookup.Caller)) {
	caller := &lookup.Caller{Name: r.Peer.Principal.Name + "@" + r.Peer.Host}
	if m := r.meter; m != nil {
		m.stopClock()
		caller.MaxBytes = int64(max(1, m.client.MaxFetchBytes(math.MaxInt32)/searchesPerQuota))
		defer func() { m.worked += caller.Worked }()
	}
	call(caller)
}

// chargeSearch adds bytes to the consumer's quota, and returns the throttle time in milliseconds. A nil meter does nothing.
func (m *meter) chargeSearch(bytes int64) int32 {
	if m == nil {
		return 0
	}
	return int32(min(m.client.RecordFetch(int(bytes), time.Now()).Milliseconds(), math.MaxInt32))
}
