package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol"
)

// Metadata (key 3) returns the brokers and the leaders of partitions. It also creates topics automatically.
func metadataAPI() API {
	return API{
		Key: 3, Min: 0, Max: 13,
		Since: []string{
			"v1 racks, controller, null for all topics", "v2 cluster id", "v4 a client may forbid creation",
			"v5 offline replicas (KIP-112)", "v7 leader epoch (KIP-320)", "v8 authorized operations (KIP-430)",
			"v10 topic ids (KIP-516)", "v12 topics by id", "v13 top-level error (KIP-1102)",
		},
		Deviations: []string{
			"The response waits up to half a second for automatically created topics, so it usually includes their partitions. Apache Kafka returns UNKNOWN_TOPIC_OR_PARTITION at once, and the client retries.",
			"The controller id is the active controller if clients can reach it, and otherwise the responding broker. Apache Kafka names a random live broker.",
			"If all brokers are fenced, the responding broker lists itself. Apache Kafka lists none, after which librdkafka does not reconnect.",
		},
		serve: answer((*Service).metadata),
	}
}

// metadataJob holds the state of one Metadata request.
type metadataJob struct {
	s    *Service
	r    *Request
	q    *kmsg.MetadataRequest
	view *topicView
	resp *kmsg.MetadataResponse
	// denied holds the missing topics that the caller may not create.
	denied map[string]bool
	// partitions counts those of the response.
	partitions int
}

func (s *Service) metadata(ctx context.Context, r *Request, q *kmsg.MetadataRequest) *kmsg.MetadataResponse {
	resp := kmsg.NewPtrMetadataResponse()
	j := &metadataJob{s: s, r: r, q: q, resp: resp, view: newTopicView(s.Cluster.Image(), r.Peer.Listener)}
	switch {
	case q.Topics == nil || r.Version == 0 && len(q.Topics) == 0:
		if j.awaitTurn(j.view.img.PartitionCount()) {
			j.addAllTopics()
		}
	case j.malformed():
		j.refuse()
		return resp
	default:
		j.dropNames()
		j.create(ctx)
		if j.awaitTurn(j.requestedEntries()) {
			j.addRequestedTopics()
		}
	}
	j.describeCluster()
	return resp
}

// awaitTurn is Request.awaitTurn, and then moves on to the newest image.
func (j *metadataJob) awaitTurn(entries int) bool {
	ok := j.r.awaitTurn(entries)
	if img := j.s.Cluster.Image(); img != j.view.img {
		j.view = newTopicView(img, j.view.listener)
	}
	return ok
}

// requestedEntries counts the named topics and their partitions, until they are known to be heavy.
func (j *metadataJob) requestedEntries() int {
	entries := len(j.q.Topics)
	for i := 0; i < len(j.q.Topics) && entries < heavyEntries; i++ {
		asked := &j.q.Topics[i]
		t := j.view.img.TopicByID(asked.TopicID)
		if t == nil && asked.Topic != nil {
			t = j.view.img.Topic(*asked.Topic)
		}
		if t != nil {
			entries += len(t.Partitions)
		}
	}
	return entries
}

// malformed reports whether topics are named in a way that the version does not allow.
func (j *metadataJob) malformed() bool {
	for i := range j.q.Topics {
		t := &j.q.Topics[i]
		if j.r.Version < 12 && (t.Topic == nil || t.TopicID != [16]byte{}) {
			return true
		}
	}
	return false
}

// dropNames ignores the topic names of a request that also has topic ids, as Apache Kafka does.
func (j *metadataJob) dropNames() {
	byName := func(t kmsg.MetadataRequestTopic) bool { return t.TopicID == [16]byte{} }
	if slices.ContainsFunc(j.q.Topics, func(t kmsg.MetadataRequestTopic) bool { return !byName(t) }) {
		j.q.Topics = slices.DeleteFunc(j.q.Topics, byName)
	}
}

func (j *metadataJob) refuse() {
	code := kerr.InvalidRequest.Code
	for i := range j.q.Topics {
		j.add(code, j.q.Topics[i].Topic, j.q.Topics[i].TopicID)
	}
	if j.r.Version >= 13 {
		j.resp.ErrorCode = code
	}
}

// add appends a topic without partitions. An unknown name is empty in versions that do not allow null.
func (j *metadataJob) add(code int16, name *string, id model.UUID) {
	t := kmsg.NewMetadataResponseTopic()
	t.ErrorCode, t.Topic, t.TopicID = code, name, id
	if name == nil && j.r.Version < 12 {
		t.Topic = new(string)
	}
	if name != nil && code != kerr.TopicAuthorizationFailed.Code {
		t.IsInternal = model.IsInternalTopic(*name)
		if j.q.IncludeTopicAuthorizedOperations && code != kerr.InvalidRequest.Code {
			t.AuthorizedOperations = j.s.operations(j.r, kmsg.ACLResourceTypeTopic, *name)
		}
	}
	t.Partitions = []kmsg.MetadataResponseTopicPartition{}
	j.resp.Topics = append(j.resp.Topics, t)
}

// describeCluster fills in the fields that do not depend on the topics.
func (j *metadataJob) describeCluster() {
	img := j.view.img
	for b := range img.Brokers() {
		if !b.Fenced {
			j.addBroker(b)
		}
	}
	// All brokers are fenced while a whole cluster stops. Given topics but no brokers, librdkafka drops every address that it
	// has and does not bootstrap again. The other fenced brokers stay hidden, because only this one is known to answer.
	if self := img.Broker(j.s.NodeID); self != nil && len(j.resp.Brokers) == 0 {
		j.addBroker(self)
	}
	id := img.ClusterID()
	j.resp.ClusterID = &id
	j.resp.ControllerID = j.s.controllerHint(img, j.view.listener)
	if j.q.IncludeClusterAuthorizedOperations {
		j.resp.AuthorizedOperations = j.s.clusterOperations(j.r)
	}
}

// addBroker lists a broker if it has the client's listener.
func (j *metadataJob) addBroker(b *metadata.Broker) {
	if e, ok := listenerOf(b, j.view.listener); ok {
		mb := kmsg.NewMetadataResponseBroker()
		mb.NodeID, mb.Host, mb.Port, mb.Rack = e.id, e.host, e.port, e.rack
		j.resp.Brokers = append(j.resp.Brokers, mb)
	}
}

// reserve waits for the memory of so many topics and partitions. After a failure, finish refuses the request.
func (j *metadataJob) reserve(topics, partitions int) bool {
	const topicBytes, partitionBytes = 128, 120 // with a short name, and with three replicas
	return j.s.reserve(j.r, j.r.Cost+topics*topicBytes+partitions*partitionBytes) == nil
}

// addAllTopics lists the topics that the caller may describe.
func (j *metadataJob) addAllTopics() {
	if !j.reserve(j.view.img.TopicCount(), j.view.img.PartitionCount()) {
		return
	}
	j.resp.Topics = make([]kmsg.MetadataResponseTopic, 0, j.view.img.TopicCount())
	for t := range j.view.img.AllTopics() {
		if j.s.maySeeTopic(j.r, t.Name) {
			j.topic(t)
		}
	}
}

// create creates the missing topics, if the configuration, the request and the ACLs allow it. It then reloads the image.
func (j *metadataJob) create(ctx context.Context) {
	if !j.s.Cluster.Config().Topics.AutoCreate || j.r.Version >= 4 && !j.q.AllowAutoTopicCreation {
		return
	}
	var missing []kmsg.CreateTopicsRequestTopic
	for i := range j.q.Topics {
		name := j.q.Topics[i].Topic
		switch {
		case name == nil || j.view.img.Topic(*name) != nil || !j.s.maySeeTopic(j.r, *name):
		case !j.mayCreate(*name):
			j.deny(*name)
		case model.CheckTopicName(*name) == nil:
			if err := CheckAutomaticCreation(j.view.img, *name); err != nil {
				j.s.limitedLog.Info("automatic topic creation refused", zap.Error(err)) // The response has no place for a reason.
				continue
			}
			missing = append(missing, NewTopic(j.s.Cluster.Config(), *name))
		}
	}
	if len(missing) == 0 {
		return
	}
	j.s.createTopics(ctx, j.r.Caller(), missing) // it logs failures; the client asks again
	j.view = newTopicView(j.s.Cluster.Image(), j.view.listener)
}

func (j *metadataJob) mayCreate(topic string) bool {
	return j.s.mayClusterQuietly(j.r, kmsg.ACLOperationCreate) || j.s.mayTopic(j.r, kmsg.ACLOperationCreate, topic)
}

func (j *metadataJob) deny(topic string) {
	if j.denied == nil {
		j.denied = map[string]bool{}
	}
	j.denied[topic] = true
}

// addRequestedTopics adds each topic of the request once.
func (j *metadataJob) addRequestedTopics() {
	seenNames, seenIDs := map[string]bool{}, map[model.UUID]bool{}
	for i := range j.q.Topics {
		t := &j.q.Topics[i]
		if id := model.UUID(t.TopicID); !id.IsZero() {
			if !seenIDs[id] {
				seenIDs[id] = true
				j.byID(id)
			}
			continue
		}
		if t.Topic == nil {
			j.add(kerr.InvalidRequest.Code, nil, model.UUID{})
			continue
		}
		if !seenNames[*t.Topic] {
			seenNames[*t.Topic] = true
			j.byName(*t.Topic)
		}
	}
}

func (j *metadataJob) byID(id model.UUID) {
	t := j.view.img.TopicByID(id)
	switch {
	case t == nil:
		j.add(kerr.UnknownTopicID.Code, nil, id)
	case !j.s.mayTopic(j.r, kmsg.ACLOperationDescribe, t.Name):
		j.add(kerr.TopicAuthorizationFailed.Code, nil, id)
	default:
		j.topic(t)
	}
}

func (j *metadataJob) byName(name string) {
	t := j.view.img.Topic(name)
	switch {
	case j.denied[name] || !j.s.mayTopic(j.r, kmsg.ACLOperationDescribe, name):
		j.add(kerr.TopicAuthorizationFailed.Code, &name, model.UUID{})
	case t != nil:
		j.topic(t)
	case model.CheckTopicName(name) != nil:
		j.add(kerr.InvalidTopicException.Code, &name, model.UUID{})
	default:
		j.add(kerr.UnknownTopicOrPartition.Code, &name, model.UUID{})
	}
}

// topic appends an existing topic.
func (j *metadataJob) topic(t *metadata.Topic) {
	j.partitions += len(t.Partitions)
	if !j.reserve(0, j.partitions) {
		return
	}
	j.add(0, &t.Name, t.ID)
	rt := &j.resp.Topics[len(j.resp.Topics)-1]
	rt.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(t.Partitions))
	for i, p := range t.Partitions {
		j.partition(&rt.Partitions[i], int32(i), p)
	}
}

func (j *metadataJob) partition(rp *kmsg.MetadataResponseTopicPartition, index int32, p *metadata.Partition) {
	rp.Default()
	leader, err := j.view.leader(p)
	rp.Partition, rp.Leader, rp.LeaderEpoch = index, leader, p.LeaderEpoch
	rp.Replicas, rp.ISR, rp.OfflineReplicas = nonNil(p.Replicas), nonNil(p.ISR), j.view.offline(p)
	rp.ErrorCode = protocol.CodeOf(err)
	if rp.ErrorCode == kerr.ListenerNotFound.Code {
		j.s.limitedLog.Warn("a partition's leader lacks the listener that a client uses; give all brokers the same listener names",
			zap.Int32("broker", p.Leader), zap.String("listener", j.view.listener))
	}
	if rp.ErrorCode == kerr.ListenerNotFound.Code && j.r.Version < 6 {
		rp.ErrorCode = kerr.LeaderNotAvailable.Code
	}
	if j.r.Version == 0 { // these clients expect every listed replica to be reachable
		rp.Replicas, rp.ISR = j.view.alive(p.Replicas), j.view.alive(p.ISR)
		if err == nil && (len(rp.Replicas) < len(p.Replicas) || len(rp.ISR) < len(p.ISR)) {
			rp.ErrorCode = kerr.ReplicaNotAvailable.Code
		}
	}
}
