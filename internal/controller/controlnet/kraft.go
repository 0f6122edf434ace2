package controlnet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/protocol/private"
)

// ErrOwnControllers means that a controller of kbroker has answered where one of Apache Kafka was asked.
var ErrOwnControllers = errors.New("the controllers are kbroker's")

const (
	// kraftFetchVersion is the first whose refusals carry the leader's address.
	kraftFetchVersion = 17
	// kraftFetchBytes is what one answer should hold at most.
	kraftFetchBytes = 4 << 20
	// maxSnapshotBytes bounds a snapshot. A million partitions take about 150 MB.
	maxSnapshotBytes = math.MaxInt32
	// controllerEndpoints is the endpoint type with which DescribeCluster addresses a controller.
	controllerEndpoints = 2
)

// KRaft reads the metadata log of Apache Kafka's controllers. Its methods search for the active controller until ctx ends or
// a controller refuses this node for good. They fail with ErrOwnControllers at a controller of kbroker. It is used by one
// goroutine at a time.
//
// It always reads as replica -1. A static quorum knows its voters by id alone, so it would count the broker of a split node as
// a copy of the log and commit without a majority.
type KRaft struct {
	*leaderLink
	wait time.Duration
	// followed is the id of the cluster once the broker has followed Kafka's controllers in it.
	followed string
}

// NewKRaft returns a reader that connects with its first request. wait is both the time for which the controller may hold a
// fetch and the time for a round trip.
func NewKRaft(o peer.Options, d *Directory, wait time.Duration, log *zap.Logger) *KRaft {
	o.Negotiate = true
	return &KRaft{leaderLink: newLeaderLink(o, d, log), wait: wait}
}

// atKafka runs attempts at Kafka's controllers.
func (k *KRaft) atKafka(ctx context.Context, attempt func(context.Context) error) error {
	return k.retry(ctx, 2*k.wait, func(ctx context.Context) error {
		v, err := k.link().Versions(ctx)
		switch {
		case err != nil:
		case v.IsKafkaController():
			k.directory.setKafkaAPIs(v)
			return attempt(ctx)
		case v.Has(kmsg.BrokerRegistration):
			if err = k.checkSuccessor(ctx); err == nil {
				k.directory.leaveKafka()
				return ErrOwnControllers
			}
		default:
			err = errors.New("no controller serves at this address")
			k.link().Close() // the versions of a connection never change
		}
		k.directory.Invalidate(k.asked)
		return err
	}, ErrOwnControllers, kerr.InconsistentClusterID, errNoClusterID)
}

// RequireSuccessor makes the reader pass over controllers of kbroker that have not taken this cluster over. One that was started on
// an empty directory by mistake would otherwise draw the brokers away from Kafka's working quorum.
func (k *KRaft) RequireSuccessor(clusterID string) { k.followed = clusterID }

func (k *KRaft) checkSuccessor(ctx context.Context) error {
	if k.followed == "" {
		return nil
	}
	answer, err := k.do(ctx, &private.HandoverRequest{ClusterID: k.followed})
	if err != nil {
		return err
	}
	if code := answer.(*private.HandoverResponse).ErrorCode; code != 0 { // not wrapped: no code is final here
		return fmt.Errorf("a controller of kbroker without this cluster's metadata serves at this address (%s)", kerr.TypedErrorForCode(code).Message)
	}
	return nil
}

var errNoClusterID = errors.New("the controllers do not tell this new broker the id of their cluster: " +
	"set CLUSTER_ID in its environment to the cluster.id in another node's meta.properties")

// ClusterID asks for the id of the cluster, which is in no record of the log.
func (k *KRaft) ClusterID(ctx context.Context) (id string, err error) {
	err = k.atKafka(ctx, func(ctx context.Context) error {
		answer, err := k.do(ctx, &kmsg.DescribeClusterRequest{Version: 1, EndpointType: controllerEndpoints})
		if err != nil {
			return err
		}
		resp := answer.(*kmsg.DescribeClusterResponse)
		id, err = resp.ClusterID, kerr.ErrorForCode(resp.ErrorCode)
		if errors.Is(err, kerr.ClusterAuthorizationFailed) { // Kafka asks for the right to alter the cluster
			return fmt.Errorf("%w: %w", errNoClusterID, err)
		}
		return err
	})
	return id, err
}

// errNotActiveYet describes a leader that logs an error for every heartbeat. One that was elected by a stopping voter stays so for seconds.
var errNotActiveYet = errors.New("the new leader has not committed a record yet")

// Fetch returns the active controller's answer for a position. Its records may be uncommitted, and they are valid until the
// next call. With wait set, the controller holds the request while it has no records.
func (k *KRaft) Fetch(ctx context.Context, clusterID string, from model.KRaftPosition, wait bool) (p *kmsg.FetchResponseTopicPartition, err error) {
	err = k.atKafka(ctx, func(ctx context.Context) error {
		req := kraftFetch(from, k.asked.Epoch)
		req.ClusterID = &clusterID
		if active, _ := k.directory.Active(); wait && active == k.asked { // other requests wait until a new leader has answered
			req.MaxWaitMillis = int32(k.wait.Milliseconds())
		}
		answer, err := k.do(ctx, req)
		if err != nil {
			return err
		}
		resp := answer.(*kmsg.FetchResponse)
		if p, err = onlyPartition(resp); err != nil {
			return k.refused(resp, p, err)
		}
		if p.HighWatermark < 0 {
			k.named = k.asked
			return errNotActiveYet
		}
		k.confirm(p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch)
		return nil
	})
	return p, err
}

// refused follows the leader that a refusal names. p may be nil. The Directory learns of a leader only from its own answer: one
// that has resigned is still named until the next election, and it logs an error for every heartbeat.
func (k *KRaft) refused(resp *kmsg.FetchResponse, p *kmsg.FetchResponseTopicPartition, err error) error {
	k.directory.Invalidate(k.asked)
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return fmt.Errorf("this broker's principal needs CLUSTER_ACTION on the cluster: %w", err)
	}
	if p == nil || p.CurrentLeader.LeaderID < 0 {
		return err
	}
	leader := Active{ID: p.CurrentLeader.LeaderID, Epoch: p.CurrentLeader.LeaderEpoch}
	leader.Address = k.directory.staticKRaftVoter(leader.ID) // a static quorum names the addresses by which the controllers reach each other
	for _, b := range resp.Brokers {
		if b.NodeID == leader.ID {
			leader.Address = cmp.Or(leader.Address, hostPort(b.Host, b.Port))
		}
	}
	if leader == k.asked {
		return err
	}
	k.named = leader
	return fmt.Errorf("%w: %w", errRedirected, err)
}

func kraftFetch(from model.KRaftPosition, leaderEpoch int32) *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.LastFetchedEpoch, p.PartitionMaxBytes = from.EndOffset, max(from.Epoch, 0), kraftFetchBytes
	p.CurrentLeaderEpoch = max(leaderEpoch, p.LastFetchedEpoch) // a lower one is an invalid request
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxBytes, req.ReplicaState.ID = kraftFetchVersion, kraftFetchBytes, model.NoLeader
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: model.KRaftTopicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

var errNoMetadataLog = errors.New("the answer does not mention the metadata log")

// onlyPartition returns the answer for the metadata log, if there is one, and its error.
func onlyPartition(resp *kmsg.FetchResponse) (*kmsg.FetchResponseTopicPartition, error) {
	if resp.ErrorCode != 0 || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), errNoMetadataLog)
	}
	p := &resp.Topics[0].Partitions[0]
	return p, kerr.ErrorForCode(p.ErrorCode)
}

// Snapshot reads the snapshot that the last Fetch has named. It makes one attempt, because the same snapshot has other bytes on
// another controller. After an error, Fetch names the snapshot to try next.
func (k *KRaft) Snapshot(ctx context.Context, clusterID string, id model.KRaftPosition) (data []byte, err error) {
	for {
		p, err := k.snapshotPiece(ctx, clusterID, id, int64(len(data)))
		if err != nil {
			return nil, err
		}
		if p.Position != int64(len(data)) || len(p.Bytes) == 0 || p.Size > maxSnapshotBytes {
			return nil, fmt.Errorf("the controller sent %d of %d bytes from position %d, not from %d", len(p.Bytes), p.Size, p.Position, len(data))
		}
		if data = append(data, p.Bytes...); int64(len(data)) >= p.Size {
			return data, nil
		}
	}
}

func (k *KRaft) snapshotPiece(ctx context.Context, clusterID string, id model.KRaftPosition, at int64) (*kmsg.FetchSnapshotResponseTopicPartition, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*k.wait)
	defer cancel()
	want := kmsg.FetchSnapshotRequestTopicPartition{CurrentLeaderEpoch: k.asked.Epoch, Position: at}
	want.SnapshotID.EndOffset, want.SnapshotID.Epoch = id.EndOffset, id.Epoch
	answer, err := k.do(ctx, &kmsg.FetchSnapshotRequest{
		ClusterID: &clusterID, ReplicaID: model.NoLeader, MaxBytes: kraftFetchBytes,
		Topics: []kmsg.FetchSnapshotRequestTopic{{Topic: model.ClusterMetadataTopic, Partitions: []kmsg.FetchSnapshotRequestTopicPartition{want}}},
	})
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.FetchSnapshotResponse)
	if resp.ErrorCode != 0 || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), errNoMetadataLog)
	}
	p := &resp.Topics[0].Partitions[0]
	return p, kerr.ErrorForCode(p.ErrorCode)
}
