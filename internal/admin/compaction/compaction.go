package compaction

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/protocol/private"
)

// Partition is the state of a compacted partition, as its leader knows it.
type Partition struct {
	Topic           string     `json:"topic"`
	Partition       int32      `json:"partition"`
	Leader          int32      `json:"leader"`
	TombstonesBelow int64      `json:"tombstonesBelow"`
	MarkersBelow    int64      `json:"markersBelow"`
	Tombstones      int64      `json:"tombstones"` // -1 before the first pass, as the next two
	Markers         int64      `json:"markers"`
	HeldBytes       int64      `json:"heldBytes"`
	CleanableUpTo   int64      `json:"cleanableUpTo"`
	Reason          string     `json:"reason"`
	LastPass        admin.Time `json:"lastPass,omitzero"`
	Error           string     `json:"error,omitempty"`
	// HeldSince is when the replicas in WaitsFor began to delay a removal.
	HeldSince admin.Time `json:"heldSince,omitzero"`
	// NextPass is the time of the next pass without further writes, or zero if none is planned.
	NextPass   admin.Time `json:"nextPass,omitzero"`
	NextReason string     `json:"nextReason"`
	Replicas   []Replica  `json:"replicas"`
	// WaitsFor lists the replicas that have compacted less than the leader or have not reported.
	WaitsFor []int32 `json:"waitsFor"`
	// Waits says what the leader keeps for followers, and why.
	Waits []ReplicaWait `json:"waits,omitempty"`
	// readersWaits say how long the tombstones stay that all replicas have compacted past.
	readersWaits []private.ReadersWait
	// Stays says why the oldest tombstone is still there, such as "for readers". StaysUntil is when that ends, if a time ends it.
	Stays      string     `json:"stays,omitempty"`
	StaysUntil admin.Time `json:"staysUntil,omitzero"`
	// stay also says how long the later ones stay. It may be nil.
	stay *private.TombstoneStay
	// SafeFrom is the lowest offset from which a reader can resume without missing a tombstone, or -1 if it is not known.
	SafeFrom int64 `json:"safeFrom"`
	// HeldForGroupsSince is when groups or Obstacle began to delay a removal.
	HeldForGroupsSince admin.Time `json:"heldForGroupsSince,omitzero"`
	// Obstacle is set while a removal waits because a coordinator or the controller cannot be asked.
	Obstacle string `json:"obstacle,omitempty"`
	// Unread is set by UnreadTombstones.Distribute.
	Unread *UnreadTombstones `json:"unreadTombstones,omitempty"`
	// Erasure is that of the whole topic. AddErasures sets it.
	Erasure *Erasure `json:"erasure,omitempty"`
}

// Replica is how far one replica has compacted. The leader comes first in a list.
type Replica struct {
	Broker    int32 `json:"broker"`
	CleanUpTo int64 `json:"cleanUpTo"` // -1: no report since the leader was elected
	TxnFree   int64 `json:"transactionFreeUpTo"`
}

// Describe describes the compacted partitions of the named topics, or of all. It asks every broker about what it leads.
func Describe(ctx context.Context, c *admin.Client, names ...string) ([]Partition, error) {
	partitions, _, err := DescribeWithMissing(ctx, c, names...)
	return partitions, err
}

// DescribeWithMissing is Describe that also returns the partitions whose leaders could not be asked. Not all of those need be compacted.
func DescribeWithMissing(ctx context.Context, c *admin.Client, names ...string) ([]Partition, admin.PartitionErrors, error) {
	topics, err := admin.MustExist(ctx, c.Kadm, names...)
	if err != nil {
		return nil, nil, err
	}
	brokers, err := c.Kadm.ListBrokers(ctx)
	if err != nil {
		return nil, nil, err
	}
	req, nameOf := &private.DescribeCompactionRequest{}, map[[16]byte]string{}
	for _, t := range topics {
		nameOf[t.ID] = t.Topic
		if len(names) > 0 {
			req.TopicIDs = append(req.TopicIDs, t.ID)
		}
	}
	pool := peer.NewPool(admin.PeerOptions(c.Kgo))
	defer pool.Close()
	states, missing, err := askLeaders(ctx, c, pool, brokers, topics, req)
	if err != nil {
		return nil, nil, err
	}
	out := []Partition{}
	for i, b := range brokers {
		for j := range states[i] {
			out = append(out, compactionOf(&states[i][j], nameOf, b.NodeID))
		}
	}
	lists.SortFunc(out, func(a, b Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return out, missing, nil
}

// askLeaders returns each broker's states, in the order of brokers. It warns about partitions whose leader is missing or does
// not answer, and fails if no broker answers or one refuses.
func askLeaders(ctx context.Context, c *admin.Client, pool *peer.Pool, brokers kadm.BrokerDetails, topics []kadm.TopicDetail,
	req *private.DescribeCompactionRequest,
) ([][]private.CompactionState, admin.PartitionErrors, error) {
	states, errs := make([][]private.CompactionState, len(brokers)), make([]error, len(brokers))
	var wg sync.WaitGroup
	for i, b := range brokers {
		wg.Go(func() {
			if c.Software(ctx, b.NodeID)[b.NodeID].Kafka {
				errs[i] = admin.ErrKafkaBroker
				return
			}
			own := *req // sending sets the version
			resp, err := pool.Do(ctx, admin.BrokerAddress(b), &own)
			if errs[i] = err; err == nil {
				answer := resp.(*private.DescribeCompactionResponse)
				states[i], errs[i] = answer.Partitions, kerr.ErrorForCode(answer.ErrorCode)
			}
		})
	}
	wg.Wait()
	down := map[int32]error{model.NoLeader: admin.ErrNoLeader}
	for i, b := range brokers {
		switch err := errs[i]; {
		case err == nil:
		case errors.Is(err, kerr.ClusterAuthorizationFailed), errors.Is(err, context.Canceled):
			return nil, nil, admin.Refused(fmt.Sprintf("broker %d", b.NodeID), err, "")
		case !slices.Contains(errs, nil):
			return nil, nil, fmt.Errorf("broker %d does not tell how compaction is doing; only kbroker does: %w", b.NodeID, err)
		case errors.Is(err, admin.ErrKafkaBroker):
			down[b.NodeID] = fmt.Errorf("broker %d runs Apache Kafka", b.NodeID)
		default:
			down[b.NodeID] = admin.NoAnswer(b, err)
		}
	}
	missing := admin.PartitionErrors{}
	for _, t := range topics {
		for _, p := range t.Partitions.Sorted() {
			missing.Add(t.Topic, p.Partition, down[p.Leader])
		}
	}
	c.WarnMissing("details", missing)
	return states, missing, nil
}

func compactionOf(p *private.CompactionState, nameOf map[[16]byte]string, leader int32) Partition {
	d := Partition{
		Topic: nameOf[p.TopicID], Partition: p.Partition, Leader: leader, TombstonesBelow: p.TombstonesBelow,
		MarkersBelow: p.MarkersBelow,
		Tombstones:   p.Tombstones, Markers: p.Markers, HeldBytes: p.HeldBytes, CleanableUpTo: p.CleanableUpTo,
		Reason: p.Reason, Error: p.Error,
		WaitsFor: p.WaitsFor(), SafeFrom: -1, readersWaits: p.ReadersWaits,
	}
	if r := p.Release; r != nil {
		d.SafeFrom, d.HeldForGroupsSince, d.Obstacle = r.SafeFrom, admin.TimeOf(r.HeldSince), r.Obstacle
	}
	if d.stay = p.Stay; d.stay != nil {
		d.Stays, d.StaysUntil = string(d.stay.Why), admin.TimeOf(d.stay.UntilMs)
	}
	d.LastPass, d.HeldSince, d.NextPass, d.NextReason = admin.TimeOf(p.LastPass), admin.TimeOf(p.HeldSince), admin.TimeOf(p.NextPass), p.NextReason
	for _, r := range p.Replicas {
		d.Replicas = append(d.Replicas, Replica{r.ID, r.CleanUpTo, r.TransactionsTo})
	}
	for _, w := range p.Waits {
		d.Waits = append(d.Waits, ReplicaWait{w.ID, string(w.Cause), w.Tombstones, w.Markers, w.Bytes})
	}
	return d
}

// WaitsForGroup reports whether a group, named or not, delays the removal of tombstones.
func (p *Partition) WaitsForGroup() bool {
	return !p.HeldForGroupsSince.IsZero() || p.Stays == string(private.StaysForGroup)
}
