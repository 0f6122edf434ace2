package kafkatools

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
)

func apiVersionsRequest() *kmsg.ApiVersionsRequest {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "kbroker", kafkaVersion
	return req
}

type clusterNode = kmsg.DescribeClusterResponseBroker

// describeCluster lists the brokers by id, or the controllers with --bootstrap-controller.
func (s *session) describeCluster() (*kmsg.DescribeClusterResponse, error) {
	const controllerEndpoints = 2
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = s.has("include-fenced-brokers")
	if s.has("bootstrap-controller") {
		req.EndpointType = controllerEndpoints
	}
	resp, err := req.RequestWith(s.deadline(), s.target)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(resp.Brokers, func(a, b clusterNode) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return resp, refusal(resp.ErrorCode, resp.ErrorMessage)
}

func (s *session) connectAndDescribe() (*kmsg.DescribeClusterResponse, error) {
	if err := s.connect("listNodes"); err != nil {
		return nil, err
	}
	return s.describeCluster()
}

func nodeIDs(cluster *kmsg.DescribeClusterResponse) []int32 {
	return mapped(cluster.Brokers, func(n clusterNode) int32 { return n.NodeID })
}

// listTopics returns the topics that the user may see.
func (s *session) listTopics(internal bool) (kadm.TopicDetails, error) {
	return choose(internal, s.admin.Kadm.ListTopicsWithInternal, s.admin.Kadm.ListTopics)(s.deadline())
}

// replicasOf returns the replicas of all partitions of the topics. It fails if one of them does not exist.
func (s *session) replicasOf(topics ...string) (map[topicPartition][]int32, error) {
	replicas := map[topicPartition][]int32{}
	if len(topics) == 0 {
		return replicas, nil
	}
	found, err := s.admin.Kadm.ListTopicsWithInternal(s.deadline(), topics...)
	found.EachPartition(func(p kadm.PartitionDetail) { replicas[partitionOf(p.Topic, p.Partition)] = p.Replicas })
	return replicas, cmp.Or(err, found.Error())
}

// Timestamps with a special meaning in ListOffsets.
const (
	latest   int64 = -1
	earliest int64 = -2
)

// listOffsets looks a timestamp up. Each partition is in one of the results, with offset -1 if it has no such record. It is
// safe for concurrent use.
func (s *session) listOffsets(partitions []topicPartition, timestamp int64, committedOnly bool) (map[topicPartition]int64, map[topicPartition]error) {
	ctx, cancel := context.WithTimeout(s.ctx, s.timeout)
	defer cancel()
	offsets, failed := map[topicPartition]int64{}, map[topicPartition]error{}
	const tries = 5 // a new leader needs a moment before it answers
	for try := 0; len(partitions) > 0 && try < tries; try++ {
		_ = admin.Sleep(ctx, time.Duration(try)*pollInterval) // the request reports an ended context
		resp, err := listOffsetsRequest(partitions, timestamp, committedOnly).RequestWith(ctx, s.admin.Kgo)
		for _, tp := range partitions {
			failed[tp] = cmp.Or[error](err, kerr.LeaderNotAvailable)
		}
		for _, t := range cmp.Or(resp, &kmsg.ListOffsetsResponse{}).Topics {
			for _, p := range t.Partitions {
				tp := partitionOf(t.Topic, p.Partition)
				if failed[tp] = kerr.ErrorForCode(p.ErrorCode); p.ErrorCode == 0 {
					offsets[tp] = p.Offset
					delete(failed, tp)
				}
			}
		}
		partitions = filter(partitions, func(tp topicPartition) bool { return kerr.IsRetriable(failed[tp]) })
	}
	return offsets, failed
}

func listOffsetsRequest(partitions []topicPartition, timestamp int64, committedOnly bool) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = choose[int8](committedOnly, 1, 0)
	for _, t := range topicsSet(partitions).Sorted() {
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: t.Topic, Partitions: mapped(t.Partitions, func(n int32) kmsg.ListOffsetsRequestTopicPartition {
			return kmsg.ListOffsetsRequestTopicPartition{Partition: n, Timestamp: timestamp, CurrentLeaderEpoch: -1}
		})})
	}
	return req
}

// offsetsAt is listOffsets for callers that need every partition. A time after the last record gives the end.
func (s *session) offsetsAt(partitions []topicPartition, timestamp int64, committedOnly bool) (map[topicPartition]int64, error) {
	offsets := map[topicPartition]int64{}
	for _, at := range slices.Compact([]int64{latest, timestamp}) { // the end comes first, or a record in between would be skipped
		found, failed := s.listOffsets(partitions, at, committedOnly)
		if missing := sortedPartitions(failed); len(missing) > 0 {
			return nil, fmt.Errorf("no offsets of %s: %w", joined(missing, ","), failed[missing[0]])
		}
		maps.DeleteFunc(found, func(_ topicPartition, offset int64) bool { return offset < 0 })
		maps.Copy(offsets, found)
	}
	return offsets, nil
}

type configEntry = kmsg.DescribeConfigsResponseResourceConfig

// configTarget returns the node that answers for a resource. kgo routes requests to brokers, but not to controllers.
func (s *session) configTarget(kind kmsg.ConfigResourceType, name string) (kmsg.Requestor, error) {
	if id, err := strconv.ParseInt(name, 10, 32); err == nil && s.has("bootstrap-controller") && isNodeResource(kind) {
		return s.node(int32(id))
	}
	return s.target, nil
}

func isNodeResource(kind kmsg.ConfigResourceType) bool {
	return kind == kmsg.ConfigResourceTypeBroker || kind == kmsg.ConfigResourceTypeBrokerLogger
}

// describeConfigs returns the entries of each resource.
func (s *session) describeConfigs(kind kmsg.ConfigResourceType, names []string) (map[string][]configEntry, error) {
	const resourcesPerRequest = 500
	entries := map[string][]configEntry{}
	for chunk := range slices.Chunk(names, choose(isNodeResource(kind), 1, resourcesPerRequest)) {
		target, err := s.configTarget(kind, chunk[0])
		if err != nil {
			return nil, err
		}
		req := &kmsg.DescribeConfigsRequest{IncludeSynonyms: true}
		for _, name := range chunk {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name})
		}
		resp, err := req.RequestWith(s.deadline(), target)
		if err != nil {
			return nil, err
		}
		for _, r := range resp.Resources {
			if err := refusal(r.ErrorCode, r.ErrorMessage); err != nil {
				return nil, err
			}
			entries[r.ResourceName] = r.Configs
		}
	}
	return entries, nil
}

// alterConfigs sets and removes keys of one resource in one step.
func (s *session) alterConfigs(kind kmsg.ConfigResourceType, name string, set settings, remove ...string) (err error) {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, key := range remove {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	for _, key := range sortedKeys(set) {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: new(set[key])})
	}
	target := s.target
	if kind == kmsg.ConfigResourceTypeBrokerLogger {
		if target, err = s.configTarget(kind, name); err != nil {
			return err
		}
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	resp, err := req.RequestWith(s.change(), target)
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		err = cmp.Or(err, refusal(r.ErrorCode, r.ErrorMessage))
	}
	return err
}

type reassignment = kmsg.ListPartitionReassignmentsResponseTopicPartition

// reassignments returns the partitions that are moving.
func (s *session) reassignments(ctx context.Context) (map[topicPartition]reassignment, error) {
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, s.target)
	if err != nil {
		return nil, err
	}
	moving := map[topicPartition]reassignment{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			moving[partitionOf(t.Topic, p.Partition)] = p
		}
	}
	return moving, refusal(resp.ErrorCode, resp.ErrorMessage)
}
