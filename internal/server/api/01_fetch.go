package api

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/coordinator/readers/clients"
	"github.com/kbroker/kbroker/internal/server/fetchsession"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// Fetch (key 1) reads records, for consumers and for followers. Records are not copied here: see FetchAnswer.
func fetchAPI() API {
	return API{
		Key: 1, Min: fetchMin, Max: 18, Legacy: fetchMin, LongPoll: true, EntryBytes: 768,
		Since: []string{
			"v4 isolation level and aborted transactions", "v5 log start offset", "v7 fetch sessions (KIP-227)",
			"v9 current leader epoch (KIP-320)", "v11 rack and preferred read replica (KIP-392)",
			"v12 last fetched epoch and divergence (KIP-595)", "v13 topic ids (KIP-516)", "v15 replica state (KIP-903)",
			"v16 endpoints of new leaders (KIP-951)", "v17 directory id of the follower (KIP-853)",
			"v18 high watermark of the follower (KIP-1166)",
		},
		Deviations: []string{
			"A fetch session expires after five minutes without a request, also while the cache has room. Its client then opens a new one.",
			"In a fetch session, a topic that was deleted or created anew gets UNKNOWN_TOPIC_ID, where Kafka gives UNKNOWN_TOPIC_OR_PARTITION " +
				"or INCONSISTENT_TOPIC_ID.",
			"A restore consumer of Kafka Streams with read_committed, or a client in the topic's compaction.coordination.reset.clients, gets " +
				"OFFSET_OUT_OF_RANGE if it resumes below removed tombstones.",
		},
		serve: (*Service).fetch,
	}
}

// readCommitted is the isolation level that hides open and aborted transactions.
const readCommitted = 1

func (s *Service) fetch(ctx context.Context, r *Request, reply func(Reply)) {
	q := r.Body.(*kmsg.FetchRequest)
	if private.IsRepair(q) {
		reply(s.fetchForRepair(r, q))
		return
	}
	if q.IsolationLevel != 0 && q.IsolationLevel != readCommitted {
		resp := newFetchResponse(q.Version)
		resp.ErrorCode = kerr.InvalidRequest.Code
		reply(Reply{Fetch: &FetchAnswer{Response: resp}})
		return
	}
	replica, replicaEpoch := q.ReplicaID, int64(-1)
	if q.Version >= 15 {
		replica, replicaEpoch = q.ReplicaState.ID, q.ReplicaState.Epoch
	}
	follower := replica >= 0 && s.mayCluster(r, kmsg.ACLOperationClusterAction)
	fc, err := s.beginFetch(r, follower, fetchsession.Scope{
		ACLs: s.Authorizer.ACLVersion(), Principal: r.Peer.Principal, Groups: r.Peer.Groups, Host: r.Peer.Host,
		Replica: replica, ReplicaEpoch: replicaEpoch, Rack: q.Rack, Version: q.Version, IsolationLevel: q.IsolationLevel,
		Outdated: s.Outdated != nil && s.Outdated(),
	})
	if err != nil {
		resp := newFetchResponse(q.Version)
		resp.ErrorCode = protocol.CodeOf(err)
		reply(Reply{Fetch: &FetchAnswer{Response: resp}})
		return
	}
	if replica >= 0 && !follower {
		for i := range fc.Parts {
			fc.Parts[i].Err = kerr.TopicAuthorizationFailed
		}
		replica = -1 // the broker must not take the request as a sign of life from that replica
	} else {
		s.authorizeFetch(r, follower, fc.Parts)
	}
	maxBytes := min(q.MaxBytes, s.Cluster.Config().Sockets.FetchMaxBytes)
	req := broker.FetchRequest{
		ReplicaID: replica, ReplicaEpoch: replicaEpoch,
		MaxWait:  time.Duration(q.MaxWaitMillis) * time.Millisecond,
		MinBytes: min(q.MinBytes, maxBytes), MaxBytes: maxBytes,
		ReadCommitted: q.IsolationLevel == readCommitted, AnyReplica: replica < 0 && q.Version >= 11, Rack: q.Rack,
		Listener: r.Peer.Listener, Partitions: fc.Parts, Watch: fc.Watch, Quiet: fc.Quiet, Results: fc.Results, SkipsMarkers: q.Version >= 11,
	}
	if replica == -1 {
		req.Client = clients.Client{ID: r.Caller().ClientID, Host: r.Peer.Host, Port: r.Peer.Port}
	}
	if q.Version < fetchMin {
		reply(s.fetchLegacy(ctx, r, fc, req))
		return
	}
	// The decoded topics of a follower's request take several times the memory of fc.Parts, and the request may wait.
	q.Topics = nil
	version, listener, meter := q.Version, r.Peer.Listener, r.meter
	consumer, committed := req.ReplicaID < 0, req.ReadCommitted
	s.Data.Fetch(ctx, req, func(results []broker.FetchedPartition) {
		fc.Create = fc.Create && ctx.Err() == nil // a client that has hung up would never use the session
		throttle := meter.throttleFetch(results)
		answer := s.fetchAnswer(fc, version, listener, committed, results, nil)
		fc.Release(results)
		reply(Reply{Throttle: throttle, Background: consumer, Direct: true, Fetch: answer})
	})
}

// beginFetch applies a request to its session.
func (s *Service) beginFetch(r *Request, follower bool, scope fetchsession.Scope) (*fetchsession.Context, error) {
	q := r.Body.(*kmsg.FetchRequest)
	req := fetchsession.Request{
		ID: q.SessionID, Epoch: q.SessionEpoch, UsesIDs: q.Version >= 13, Follower: follower, Scope: scope,
		Forgotten: forgottenPartitions(q), MaxWait: time.Duration(q.MaxWaitMillis) * time.Millisecond,
	}
	if scope.Replica == -1 && q.Version >= fetchMin {
		req.Connection = r.Peer.Fetches
	}
	if q.SessionEpoch <= fetchsession.InitialEpoch && !req.Connection.HasSession() {
		req.Parts = fetchPartitions(nil, q, follower)
		return s.sessions.Begin(time.Now(), req)
	}
	named := namedPartitions.Get().(*[]broker.FetchPartition)
	req.Parts = fetchPartitions(*named, q, follower)
	fc, err := s.sessions.Begin(time.Now(), req)
	if copied := err == nil && fc.Watch != nil; copied && cap(req.Parts) <= fetchsession.MaxBufferedPartitions {
		*named = req.Parts
		namedPartitions.Put(named)
	}
	return fc, err
}

// fetchPartitions lists the partitions of a request in order, in the memory of parts.
func fetchPartitions(parts []broker.FetchPartition, q *kmsg.FetchRequest, follower bool) []broker.FetchPartition {
	n := 0
	for i := range q.Topics {
		n += len(q.Topics[i].Partitions)
	}
	parts = slices.Grow(parts[:0], n)
	for i := range q.Topics {
		t := &q.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			parts = append(parts, broker.FetchPartition{
				Topic: broker.TopicRef{Name: t.Topic, ID: t.TopicID}, Partition: p.Partition, Offset: p.FetchOffset,
				MaxBytes: p.PartitionMaxBytes, CurrentLeaderEpoch: max(p.CurrentLeaderEpoch, model.NoEpoch), // negative means none
				LastFetchedEpoch: p.LastFetchedEpoch, FollowerLogStartOffset: p.LogStartOffset,
				FollowerIncarnation: protocol.Incarnation(&p.UnknownTags),
			})
			if follower && q.Version >= 18 && p.HighWatermark != math.MaxInt64 { // That value means none.
				added := &parts[len(parts)-1]
				added.AwaitsHighWatermark, added.FollowerHighWatermark = true, p.HighWatermark
			}
		}
	}
	return parts
}

func forgottenPartitions(q *kmsg.FetchRequest) []fetchsession.Key {
	var keys []fetchsession.Key
	for i := range q.ForgottenTopics {
		t := &q.ForgottenTopics[i]
		for _, p := range t.Partitions {
			keys = append(keys, fetchsession.Key{Topic: broker.TopicRef{Name: t.Topic, ID: t.TopicID}, Partition: p})
		}
	}
	return keys
}

// authorizeFetch sets the error of every partition that the caller may not read or whose topic id is unknown.
func (s *Service) authorizeFetch(r *Request, follower bool, parts []broker.FetchPartition) {
	img := s.Cluster.Image()
	for i := range parts {
		p := &parts[i]
		if i > 0 && p.Topic == parts[i-1].Topic && parts[i-1].Err == nil {
			continue
		}
		name := p.Topic.Name
		if r.Version >= 13 {
			t := img.TopicByID(p.Topic.ID)
			if t == nil {
				p.Err = kerr.UnknownTopicID
				continue
			}
			name = t.Name
		}
		if !follower && !s.followsSchemas(r, name) && !s.mayTopic(r, kmsg.ACLOperationRead, name) {
			p.Err = kerr.TopicAuthorizationFailed
		}
	}
}

func newFetchResponse(version int16) *kmsg.FetchResponse {
	resp := kmsg.NewPtrFetchResponse()
	resp.Version = version
	return resp
}

// fetchAnswer builds the response, and releases the results that it leaves out. sets is nil, or has the converted records of each result.
func (s *Service) fetchAnswer(fc *fetchsession.Context, version int16, listener string, committed bool, results []broker.FetchedPartition, sets [][]byte) *FetchAnswer {
	buffer := newAnswerBuffer(version, len(results))
	a, resp := &buffer.answer, &buffer.response
	for i := range results {
		if r := &results[i]; r.Err != nil { // a failed partition reports no offsets
			r.Read.HighWatermark, r.Read.LastStableOffset, r.Read.LogStartOffset = model.NoOffset, model.NoOffset, model.NoOffset
		}
	}
	id, include, err := fc.Finish(time.Now(), results)
	resp.SessionID = id
	if err != nil {
		resp.ErrorCode = protocol.CodeOf(err)
		for i := range results {
			results[i].Read.Release()
		}
		return a
	}
	leaders := newLeaderHints(s.Cluster.Image(), listener)
	add := func(i int) {
		res := &results[i]
		if include != nil && !include[i] {
			res.Read.Release()
			return
		}
		t := fetchTopic(resp, fc.Parts[i].Topic)
		if t.Partitions == nil {
			t.Partitions = buffer.partitions[len(a.records):][:0]
		}
		t.Partitions = append(t.Partitions, fetchedPartition(version, committed, fc.Parts[i].Partition, res))
		tellExpiredProducers(&t.Partitions[len(t.Partitions)-1], &fc.Parts[i], res)
		if sets != nil {
			t.Partitions[len(t.Partitions)-1].RecordBatches = sets[i]
		}
		if version >= 16 && leaders.add(res.Err, res.LeaderID) {
			leader := &t.Partitions[len(t.Partitions)-1].CurrentLeader
			leader.LeaderID, leader.LeaderEpoch = res.LeaderID, res.LeaderEpoch
		}
		var records Records // assigning a nil *Slice would make the interface non-nil
		if res.Read.Records != nil {
			records = res.Read.Records
		}
		a.records = append(a.records, records)
	}
	unread := false
	for i := range results {
		if wasNotRead(results[i].Err) { // these partitions come last, as in Apache Kafka
			unread = true
			continue
		}
		add(i)
	}
	for i := 0; unread && i < len(results); i++ {
		if wasNotRead(results[i].Err) {
			add(i)
		}
	}
	for _, b := range leaders.brokers() {
		fb := kmsg.NewFetchResponseBroker()
		fb.NodeID, fb.Host, fb.Port, fb.Rack = b.id, b.host, b.port, b.rack
		resp.Brokers = append(resp.Brokers, fb)
	}
	return a
}

// fetchTopic returns the response's entry for the next partition's topic. Adjacent partitions of a topic share one entry.
func fetchTopic(resp *kmsg.FetchResponse, ref broker.TopicRef) *kmsg.FetchResponseTopic {
	if n := len(resp.Topics); n > 0 {
		if last := &resp.Topics[n-1]; last.Topic == ref.Name && last.TopicID == ref.ID {
			return last
		}
	}
	t := kmsg.NewFetchResponseTopic()
	t.Topic, t.TopicID = ref.Name, ref.ID
	resp.Topics = append(resp.Topics, t)
	return &resp.Topics[len(resp.Topics)-1]
}

func fetchedPartition(version int16, committed bool, partition int32, res *broker.FetchedPartition) kmsg.FetchResponseTopicPartition {
	p := kmsg.NewFetchResponseTopicPartition()
	p.Partition, p.ErrorCode = partition, protocol.CodeOf(res.Err)
	if version <= 5 && errors.Is(res.Err, kerr.KafkaStorageError) {
		p.ErrorCode = kerr.NotLeaderForPartition.Code // old clients do not know KAFKA_STORAGE_ERROR
	}
	p.HighWatermark, p.LastStableOffset, p.LogStartOffset = res.Read.HighWatermark, res.Read.LastStableOffset, res.Read.LogStartOffset
	p.PreferredReadReplica = res.PreferredReadReplica
	p.DivergingEpoch.Epoch, p.DivergingEpoch.EndOffset = res.DivergingEpoch, res.DivergingEndOffset
	switch {
	case wasNotRead(res.Err):
		p.AbortedTransactions = []kmsg.FetchResponseTopicPartitionAbortedTransaction{}
	case committed && res.Err == nil:
		p.AbortedTransactions = make([]kmsg.FetchResponseTopicPartitionAbortedTransaction, len(res.Read.Aborted))
		for i, txn := range res.Read.Aborted {
			p.AbortedTransactions[i].ProducerID, p.AbortedTransactions[i].FirstOffset = txn.ProducerID, txn.FirstOffset
		}
	}
	return p
}

// tellExpiredProducers lets a follower that catches up leave out the producers which its leader has forgotten. Only kbroker's
// followers have an incarnation.
func tellExpiredProducers(p *kmsg.FetchResponseTopicPartition, asked *broker.FetchPartition, res *broker.FetchedPartition) {
	if below := res.Read.ProducersExpiredBelow; asked.FollowerIncarnation > 0 && asked.Offset < below && res.Read.Len() > 0 {
		private.SetProducersExpiredBelow(p, below)
	}
}

// wasNotRead reports whether an error arose before the log was read. Apache Kafka then sends an empty list of aborted
// transactions, and a null list after a failed read.
func wasNotRead(err error) bool {
	if err == nil {
		return false
	}
	code := protocol.CodeOf(err)
	return code == kerr.UnknownTopicOrPartition.Code || code == kerr.UnknownTopicID.Code || code == kerr.TopicAuthorizationFailed.Code
}
