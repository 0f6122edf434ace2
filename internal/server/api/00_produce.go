package api

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/coordinator/readers/clients"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/record"
)

// produceMin is the first version that carries record batches of the current format.
const produceMin = 3

// Produce (key 0) appends record batches. The connection's next request is served while this one waits for followers. Responses
// still leave in order.
func produceAPI() API {
	return API{
		Key: 0, Min: produceMin, Max: 13, Legacy: produceMin, Overlaps: true, EntryBytes: 640,
		Since: []string{
			"v3 record batches and transactional id (KIP-98)", "v5 log start offset", "v7 zstd (KIP-110)",
			"v8 per-record errors (KIP-467)", "v10 endpoints of new leaders (KIP-951)",
			"v11 retriable transaction errors (KIP-890)", "v12 partitions join the transaction implicitly (KIP-890)",
			"v13 topic ids (KIP-516)",
		},
		Deviations: []string{
			"A write that is appended but not yet acknowledged when its leader resigns gets NOT_ENOUGH_REPLICAS_AFTER_APPEND instead of " +
				"NOT_LEADER_OR_FOLLOWER, because the next leader may have it. Clients retry both.",
			"Versions 0-2 are always advertised, as in Apache Kafka, because some clients check for them. Without legacy.clients.enable they get UNSUPPORTED_VERSION.",
			"Pipelined requests are appended while an earlier acks=all request waits for followers. Responses keep their order. " +
				"Without a producer ID, that stops once five requests are waiting and none has been answered for 50 ms.",
		},
		serve: (*Service).produce,
	}
}

// HeavyProduceBytes is the size from which a Produce request may need its Request.Turn.
const HeavyProduceBytes = broker.CodecBytesPerTurn

// adminClient is the only client id with which Apache Kafka accepts writes to internal topics. ACLs still apply.
const adminClient = "__admin_client"

// produceJob splits a Produce request into the partitions that go to the broker and those that are refused here.
type produceJob struct {
	q *kmsg.ProduceRequest
	// peer and clientID name the sender of a refused write in the log.
	peer     *Peer
	clientID *string
	// errs has one entry per partition of the request. It is nil for a partition that goes to the broker.
	errs []error
	req  broker.ProduceRequest
	resp kmsg.ProduceResponse
	// one backs the lists of a request with one partition. Such requests are the most frequent, and their allocations
	// would be a noticeable part of their cost.
	one struct {
		err       [1]error
		partition [1]broker.ProducePartition
		topic     [1]kmsg.ProduceResponseTopic
		answer    [1]kmsg.ProduceResponseTopicPartition
	}
}

func (s *Service) produce(ctx context.Context, r *Request, reply func(Reply)) {
	job := s.produceJob(r, r.Body.(*kmsg.ProduceRequest))
	listener := r.Peer.Listener
	if len(job.req.Partitions) == 0 {
		reply(s.produceReply(job, listener, nil))
		return
	}
	if r.Version < produceMin {
		job.req.Convert = s.legacy.Up(ctx, r.meter.charge, r.Peer.Host)
	}
	s.Data.Produce(ctx, job.req, func(results []broker.ProduceResult) { reply(s.produceReply(job, listener, results)) })
	job.dropFrame()
}

// dropFrame removes all pointers into the frame once the records are appended, so that a request that waits for followers does not keep
// that memory alive. The reply may be built meanwhile, but it reads none of these fields.
func (job *produceJob) dropFrame() {
	for i := range job.req.Partitions {
		job.req.Partitions[i].Records = nil
	}
	job.q.UnknownTags = kmsg.Tags{}
	for i := range job.q.Topics {
		t := &job.q.Topics[i]
		t.UnknownTags = kmsg.Tags{}
		for j := range t.Partitions {
			t.Partitions[j].Records, t.Partitions[j].UnknownTags = nil, kmsg.Tags{}
		}
	}
}

// produceJob authorizes the partitions of a request.
func (s *Service) produceJob(r *Request, q *kmsg.ProduceRequest) *produceJob {
	n := 0
	for i := range q.Topics {
		n += len(q.Topics[i].Partitions)
	}
	job := &produceJob{q: q, peer: r.Peer, clientID: r.ClientID, req: broker.ProduceRequest{
		Acks: q.Acks, Timeout: time.Duration(q.TimeoutMillis) * time.Millisecond, TransactionalID: q.TransactionID,
		ImplicitAdd: q.Version >= 12, Version: q.Version, Internal: r.ClientID != nil && *r.ClientID == adminClient,
		CheckSchemas: s.CheckSchemas, Turn: r.Turn,
	}}
	if r.ClientID != nil {
		job.req.Client = clients.Client{ID: *r.ClientID, Host: r.Peer.Host}
	}
	job.errs = slices.Grow(job.one.err[:0], n)
	job.req.Partitions = slices.Grow(job.one.partition[:0], n)
	refused := s.refuseProduce(r, q)
	img := s.Cluster.Image()
	for i := range q.Topics {
		t := &q.Topics[i]
		err := refused
		if err == nil {
			err = s.authorizeProduce(r, img, t)
		}
		if err == nil && r.Activity != nil {
			countWrite(r, img, t)
		}
		for j := range t.Partitions {
			job.errs = append(job.errs, err)
			if err == nil {
				p := &t.Partitions[j]
				job.req.Partitions = append(job.req.Partitions, broker.ProducePartition{
					Topic: broker.TopicRef{Name: t.Topic, ID: t.TopicID}, Partition: p.Partition, Records: p.Records,
				})
			}
		}
	}
	return job
}

// countWrite notes who writes to a topic. It ignores unknown topics, whose names a client could invent without end.
func countWrite(r *Request, img *metadata.Image, t *kmsg.ProduceRequestTopic) {
	var topic *metadata.Topic
	if r.Version >= 13 {
		topic = img.TopicByID(t.TopicID)
	} else {
		topic = img.Topic(t.Topic)
	}
	if topic == nil {
		return
	}
	clientID, bytes := "", 0
	if r.ClientID != nil {
		clientID = *r.ClientID
	}
	for i := range t.Partitions {
		bytes += len(t.Partitions[i].Records)
	}
	r.Activity.CountWrite(clientID, topic.Name, bytes)
}

// refuseProduce returns an error that applies to the whole request, or nil.
func (s *Service) refuseProduce(r *Request, q *kmsg.ProduceRequest) error {
	if q.Version < produceMin && !s.servesLegacy() {
		return kerr.UnsupportedVersion
	}
	if !hasBatch(q, record.Batch.IsTransactional) {
		return nil
	}
	if q.TransactionID == nil || !s.may(r, kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTransactionalId, *q.TransactionID) {
		return kerr.TransactionalIDAuthorizationFailed
	}
	return nil
}

// IsRepeatable reports whether a request has records that would be stored again if the client retried it.
func IsRepeatable(req kmsg.Request) bool {
	q, ok := req.(*kmsg.ProduceRequest)
	return ok && q.Acks != 0 && !hasBatch(q, func(b record.Batch) bool { return b.ProducerID() >= 0 })
}

// hasBatch checks the first batch of each partition. The broker refuses a second batch, and a batch that is
// shorter than a header.
func hasBatch(q *kmsg.ProduceRequest, matches func(record.Batch) bool) bool {
	for i := range q.Topics {
		for j := range q.Topics[i].Partitions {
			b := q.Topics[i].Partitions[j].Records
			if len(b) >= record.HeaderSize && !record.IsMessageSet(b) && matches(b) {
				return true
			}
		}
	}
	return false
}

func (s *Service) authorizeProduce(r *Request, img *metadata.Image, t *kmsg.ProduceRequestTopic) error {
	name := t.Topic
	if r.Version >= 13 {
		topic := img.TopicByID(t.TopicID)
		if topic == nil {
			return kerr.UnknownTopicID
		}
		name = topic.Name
	}
	if !s.mayTopic(r, kmsg.ACLOperationWrite, name) {
		return kerr.TopicAuthorizationFailed
	}
	if s.RefuseWrites != nil {
		return s.RefuseWrites(img, name)
	}
	return nil
}

// produceReply builds the response.
func (s *Service) produceReply(job *produceJob, listener string, results []broker.ProduceResult) Reply {
	if job.q.Acks == 0 {
		return s.unacknowledgedReply(job, results)
	}
	resp := &job.resp
	resp.Default()
	resp.Version = job.q.Version
	resp.Topics = slices.Grow(job.one.topic[:0], len(job.q.Topics))
	answers := slices.Grow(job.one.answer[:0], len(job.errs)) // shared by all topics
	leaders := newLeaderHints(s.Cluster.Image(), listener)
	at := 0
	for i := range job.q.Topics {
		qt := &job.q.Topics[i]
		if len(qt.Partitions) == 0 {
			continue
		}
		resp.Topics = append(resp.Topics, kmsg.ProduceResponseTopic{
			Topic: qt.Topic, TopicID: qt.TopicID, Partitions: answers[at : at+len(qt.Partitions) : at+len(qt.Partitions)],
		})
		rt := &resp.Topics[len(resp.Topics)-1]
		for j := range qt.Partitions {
			res := broker.ProduceResult{Err: job.errs[at], BaseOffset: model.NoOffset, LogAppendTime: model.NoTimestamp,
				LogStartOffset: model.NoOffset, LeaderID: model.NoLeader, LeaderEpoch: model.NoEpoch}
			if res.Err == nil {
				res, results = results[0], results[1:]
			}
			at++
			if res.Err != nil {
				s.logRefusedWrite(job, qt, qt.Partitions[j].Partition, &res)
			}
			if job.q.Version < produceMin && errors.Is(res.Err, kerr.KafkaStorageError) {
				res.Err = kerr.NotLeaderForPartition // old clients do not know KAFKA_STORAGE_ERROR, and would not retry
			}
			fillProduced(&rt.Partitions[j], qt.Partitions[j].Partition, &res)
			if job.q.Version >= 10 && errors.Is(res.Err, kerr.NotLeaderForPartition) && leaders.add(res.Err, res.LeaderID) {
				rt.Partitions[j].CurrentLeader.LeaderID, rt.Partitions[j].CurrentLeader.LeaderEpoch = res.LeaderID, res.LeaderEpoch
			}
		}
	}
	for _, b := range leaders.brokers() {
		pb := kmsg.NewProduceResponseBroker()
		pb.NodeID, pb.Host, pb.Port, pb.Rack = b.id, b.host, b.port, b.rack
		resp.Brokers = append(resp.Brokers, pb)
	}
	return Reply{Message: resp}
}

func fillProduced(p *kmsg.ProduceResponseTopicPartition, partition int32, res *broker.ProduceResult) {
	p.Default()
	p.Partition, p.ErrorCode = partition, protocol.CodeOf(res.Err)
	p.BaseOffset, p.LogAppendTime, p.LogStartOffset = res.BaseOffset, res.LogAppendTime, res.LogStartOffset
	for _, re := range res.RecordErrors {
		er := kmsg.NewProduceResponseTopicPartitionErrorRecord()
		er.RelativeOffset, er.ErrorMessage = re.Index, &re.Message
		p.ErrorRecords = append(p.ErrorRecords, er)
	}
	if res.Err != nil {
		p.ErrorMessage = protocol.MessageOf(res.Err)
	}
}
