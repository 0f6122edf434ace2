package replication

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/private"
)

// This file encodes the questions that a follower asks its leader beside its fetches. It decides nothing.

// ask sends a request that may take replica.socket.timeout.ms.
func (f *Fetchers) ask(ctx context.Context, to Peer, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, f.o.Config().SocketTimeout)
	defer cancel()
	return to.Do(ctx, req)
}

// askForCheck has the leader verify a place in its log.
func (f *Fetchers) askForCheck(ctx context.Context, leader Peer, p *followed, s *suspicion) (private.CheckResponse, error) {
	req := private.CheckRequest{TopicID: p.Topic, Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, Offset: s.offset,
		End: s.end, Replica: f.o.NodeID, Incarnation: p.Incarnation, Truncates: s.about == missingEnd}
	resp, err := f.ask(ctx, leader, req.Fetch())
	if err != nil {
		return private.CheckResponse{}, err
	}
	return private.CheckResponseOf(resp)
}

// epochEndVersion is the version of OffsetForLeaderEpoch that all supported leaders have.
const epochEndVersion = 4

// askForEpochEnd returns the leader's last epoch that is at most e, and where that ends.
func (f *Fetchers) askForEpochEnd(ctx context.Context, leader Peer, p *followed, e int32) (found int32, end int64, err error) {
	resp, err := f.ask(ctx, leader, &kmsg.OffsetForLeaderEpochRequest{
		Version: epochEndVersion, ReplicaID: f.o.NodeID,
		Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: p.Name.Topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
			{Partition: p.Partition, CurrentLeaderEpoch: p.LeaderEpoch, LeaderEpoch: e},
		}}},
	})
	if err != nil {
		return 0, 0, err
	}
	r, ok := resp.(*kmsg.OffsetForLeaderEpochResponse)
	if !ok || len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return 0, 0, errors.New("the answer is not about the partition")
	}
	a := &r.Topics[0].Partitions[0]
	return a.LeaderEpoch, a.EndOffset, kerr.ErrorForCode(a.ErrorCode)
}

// Timestamps of ListOffsets.
const (
	latest   int64 = -1
	earliest int64 = -2
)

// listOffsetsVersion carries leader epochs. Later versions add nothing that followers need.
const listOffsetsVersion = 7

type listed struct {
	offset int64
	err    error
}

// listOffsets asks for one end of each log, in the name of a replica.
func (f *Fetchers) listOffsets(ctx context.Context, to Peer, replica int32, parts []*followed, which int64) (map[Key]listed, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.ReplicaID = listOffsetsVersion, replica
	out := map[Key]listed{}
	byName := map[model.TopicPartition]Key{}
	for _, p := range parts {
		out[p.Key] = listed{err: errors.New("the leader said nothing about the partition")}
		byName[p.Name] = p.Key
		n := len(req.Topics)
		if n == 0 || req.Topics[n-1].Topic != p.Name.Topic {
			t := kmsg.NewListOffsetsRequestTopic()
			t.Topic = p.Name.Topic
			req.Topics = append(req.Topics, t)
			n++
		}
		q := kmsg.NewListOffsetsRequestTopicPartition()
		q.Partition, q.CurrentLeaderEpoch, q.Timestamp = p.Partition, p.LeaderEpoch, which
		req.Topics[n-1].Partitions = append(req.Topics[n-1].Partitions, q)
	}
	resp, err := f.ask(ctx, to, req)
	if err != nil {
		return nil, err
	}
	r, ok := resp.(*kmsg.ListOffsetsResponse)
	if !ok {
		return nil, errors.New("the answer is not one to a ListOffsets")
	}
	for i := range r.Topics {
		for j := range r.Topics[i].Partitions {
			a := &r.Topics[i].Partitions[j]
			if k, ok := byName[model.TopicPartition{Topic: r.Topics[i].Topic, Partition: a.Partition}]; ok {
				out[k] = listed{a.Offset, kerr.ErrorForCode(a.ErrorCode)}
			}
		}
	}
	return out, nil
}
