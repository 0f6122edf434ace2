package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol"
)

// offsetTopic is a topic in a request about committed offsets. The coordinator gets both its name and its id.
type offsetTopic struct {
	name string
	id   model.UUID
	// partitions is 0 if the topic does not exist.
	partitions int32
	// err refuses all partitions.
	err error
}

// resolveOffsetTopic completes a topic that is given by name or by id, and authorizes op on it. A topic that has an error
// already is returned as it is.
func (s *Service) resolveOffsetTopic(r *Request, op kmsg.ACLOperation, t offsetTopic, byID bool) offsetTopic {
	if t.err != nil {
		return t
	}
	var found *metadata.Topic
	if img := s.Cluster.Image(); !byID {
		found = img.Topic(t.name)
	} else if found = img.TopicByID(t.id); found == nil {
		t.err = kerr.UnknownTopicID
		return t
	}
	if found != nil {
		t.name, t.id, t.partitions = found.Name, found.ID, int32(len(found.Partitions))
	}
	if !s.mayTopic(r, op, t.name) {
		t.err = kerr.TopicAuthorizationFailed
	}
	return t
}

// offsetAnswer builds the answer to a request that changes offsets, in Kafka's order: refused partitions first, then the
// coordinator's results. Topics without partitions are left out. P is the partition type of the response.
type offsetAnswer[P any] struct {
	// result makes the entry of one partition.
	result func(partition int32, code int16) P
	topics []answeredTopic[P]
	// refused indexes the topics that have a refused partition.
	refused map[topicKey]int
}

type topicKey struct {
	name string
	id   model.UUID
}

type answeredTopic[P any] struct {
	topicKey
	partitions []P
}

// refuse answers for a partition that must not reach the coordinator, and reports whether it did.
func (a *offsetAnswer[P]) refuse(t offsetTopic, partition int32) bool {
	if t.err == nil {
		if 0 <= partition && partition < t.partitions {
			return false
		}
		t.err = kerr.UnknownTopicOrPartition
	}
	key := topicKey{t.name, t.id}
	at := a.add(key, a.result(partition, protocol.CodeOf(t.err)))
	if a.refused == nil {
		a.refused = map[topicKey]int{}
	}
	a.refused[key] = at
	return true
}

// add appends results and returns the index of their topic.
func (a *offsetAnswer[P]) add(key topicKey, partitions ...P) int {
	if at, ok := a.refused[key]; ok {
		a.topics[at].partitions = append(a.topics[at].partitions, partitions...)
		return at
	}
	a.topics = append(a.topics, answeredTopic[P]{key, partitions})
	return len(a.topics) - 1
}
