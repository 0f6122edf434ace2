package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata/erasedapi"
	"github.com/kbroker/kbroker/protocol/private"
)

// ErrNoRecordErasure is in the chain of the error about a broker that does not serve the ErasedRecords request.
var ErrNoRecordErasure = errors.New("the broker cannot erase records, because it runs Apache Kafka or a release of kbroker before 0.8.0")

// erasedCarrier selects the ErasedRecords request for Client.OperationBrokers.
var erasedCarrier = carrier{
	unsupported: ErrNoRecordErasure,
	wrap: func(body private.OperationRequest) kmsg.Request {
		return &private.ErasedRecordsRequest{OperationRequest: body}
	},
}

const (
	// leaderPatience is how long a partition may be without a leader that answers, as during a failover.
	leaderPatience = 30 * time.Second
	leaderPause    = 250 * time.Millisecond
	// anyPartition has any broker asked, instead of a leader.
	anyPartition = -1
)

// Eraser erases records, and reads the lists of erased records. It is safe for concurrent use. A topic's id may be zero, and is
// then not compared. An error that a broker has answered with is a *Refusal.
type Eraser struct {
	client  *kgo.Client
	brokers *OperationBrokers
}

// NewEraser connects on demand, as the client's user. The caller closes the result.
func NewEraser(client *kgo.Client) *Eraser {
	return &Eraser{client: client, brokers: &OperationBrokers{carrier: erasedCarrier, pool: peer.NewPool(PeerOptions(client))}}
}

// Close closes the connections.
func (e *Eraser) Close() { e.brokers.Close() }

// Check returns a *Refusal with the reason and the remedy unless the user may erase records of the topic. It changes nothing.
func (e *Eraser) Check(ctx context.Context, topic string) error {
	return e.erase(ctx, erasedapi.Erasure{Topic: erasedapi.Topic{Name: topic}, Partition: anyPartition})
}

// Erase adds any number of ranges, in any order, to a partition's list. When it returns nil, the leader hides their records. After an
// error some may be listed, and repeating the call is harmless. The error wraps kerr.OffsetNotAvailable while a range is not
// below the last stable offset, and kerr.OffsetOutOfRange if the log has other records than the caller has seen.
func (e *Eraser) Erase(ctx context.Context, topic string, id model.UUID, partition int32, ranges []erased.Range, reference string) error {
	request := erasedapi.Erasure{Topic: erasedapi.Topic{Name: topic, ID: id}, Partition: partition, Reference: reference}
	// The highest offsets go first, so that a caller who waits for a transaction does not repeat all other parts.
	for _, part := range slices.Backward(slices.Collect(slices.Chunk(erased.Normalize(ranges), erasedapi.RangesPerMessage))) {
		if err := erased.Validate(part); err != nil {
			return err
		}
		request.Ranges = erased.Encode(part)
		if err := e.erase(ctx, request); err != nil {
			return err
		}
	}
	return nil
}

func (e *Eraser) erase(ctx context.Context, request erasedapi.Erasure) error {
	return e.atLeader(ctx, request.Name, request.Partition, func(ctx context.Context, b kadm.BrokerDetail) error {
		_, err := AskOperation(ctx, e.brokers, b, erasedapi.Erase, request)
		if errors.Is(err, ErrNoRecordErasure) {
			return &Refusal{Err: ErrNoRecordErasure}
		}
		return err
	})
}

// List is ListAt for all offsets, at the partition's leader.
func (e *Eraser) List(ctx context.Context, topic string, id model.UUID, partition int32) (list *erased.List, err error) {
	err = e.atLeader(ctx, topic, partition, func(ctx context.Context, b kadm.BrokerDetail) (err error) {
		list, err = e.ListAt(ctx, b, erasedapi.ListArguments{Topic: erasedapi.Topic{Name: topic, ID: id}, Partition: partition, Last: erased.MaxOffset})
		return err
	})
	return list, err
}

// ListAt returns erased offsets as far as one broker knows them, without the ids of their requests. A broker that cannot erase
// records has none.
func (e *Eraser) ListAt(ctx context.Context, b kadm.BrokerDetail, a erasedapi.ListArguments) (*erased.List, error) {
	list, err := erasedapi.ReadPages(a, func(a erasedapi.ListArguments) (erasedapi.Page, error) {
		return AskOperation(ctx, e.brokers, b, erasedapi.List, a)
	})
	if errors.Is(err, ErrNoRecordErasure) {
		return nil, nil
	}
	return list, err
}

// atLeader repeats ask while the partition's leader changes or does not answer.
func (e *Eraser) atLeader(ctx context.Context, topic string, partition int32, ask func(context.Context, kadm.BrokerDetail) error) error {
	for deadline := time.Now().Add(leaderPatience); ; {
		b, err := e.leader(ctx, topic, partition)
		if err == nil {
			err = New(e.client).whileServing(ctx, b.NodeID, func(ctx context.Context) error { return ask(ctx, b) })
		}
		refusal, answered := errors.AsType[*Refusal](err)
		if answered {
			if refusal.What = "topic " + topic; partition != anyPartition {
				refusal.What = "partition " + PartitionName(topic, partition)
			}
		}
		transient := !answered || errors.Is(err, kerr.NotLeaderForPartition) || errors.Is(err, kerr.KafkaStorageError)
		if err == nil || !transient || time.Now().After(deadline) || !loop.Sleep(ctx, leaderPause, nil) {
			return err
		}
	}
}

// leader asks the cluster each time, because the client's cached metadata would outlast a change of the leader.
func (e *Eraser) leader(ctx context.Context, topic string, partition int32) (none kadm.BrokerDetail, _ error) {
	resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(ctx, e.client)
	if err != nil {
		return none, err
	}
	leader := model.NoLeader
	if partition != anyPartition && len(resp.Topics) == 1 {
		t := &resp.Topics[0]
		i := slices.IndexFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == partition })
		if i < 0 {
			return none, RefusedCode(topic, cmp.Or(t.ErrorCode, kerr.UnknownTopicOrPartition.Code), nil)
		}
		leader = t.Partitions[i].Leader
	}
	for _, b := range resp.Brokers {
		if b.NodeID == leader || partition == anyPartition {
			return kadm.BrokerDetail{NodeID: b.NodeID, Host: b.Host, Port: b.Port}, nil
		}
	}
	return none, fmt.Errorf("a partition of %s has no leader; 'kbroker health' tells why: %w", topic, Code(kerr.LeaderNotAvailable))
}

// CountErased sets Erased in the partitions of the topics. If no broker tells, it warns, so that the result does not pass for none.
func (c *Client) CountErased(ctx context.Context, topics []Topic) {
	if len(topics) == 0 {
		return
	}
	counts, err := c.erasedCounts(ctx, topics[0].Partitions)
	if err != nil && !errors.Is(err, ErrNoRecordErasure) {
		Lackf(c, "the numbers of erased records are missing: %v", err)
	}
	for _, t := range topics {
		for i := range t.Partitions {
			t.Partitions[i].Erased = counts[t.Topic][t.Partitions[i].Partition]
		}
	}
}

// erasedCounts prefers a leader that has just told its offsets, because another broker may hang.
func (c *Client) erasedCounts(ctx context.Context, described []Partition) (map[string]map[int32]int64, error) {
	ctx, cancel := HalfOfDeadline(ctx)
	defer cancel()
	brokers, err := c.OperationBrokers(ctx, erasedCarrier)
	if err != nil {
		return nil, err
	}
	defer brokers.Close()
	asked := brokers.Up[0]
	for _, p := range described {
		if leader, up := brokers.Find(p.Leader); up && p.End >= 0 {
			asked = leader
			break
		}
	}
	return AskOperation(ctx, brokers, asked, erasedapi.Count, struct{}{})
}
