package admin

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/private"
)

// States of a broker.
const (
	BrokerUp = "up"
	// BrokerUnreachable is a broker that the controller counts as alive but that does not answer this client.
	BrokerUnreachable = "unreachable"
	// BrokerFenced is a registered broker that is stopped or has lost its session.
	BrokerFenced = "fenced"
	// BrokerUnregistered is a broker that only the assignments of partitions still name.
	BrokerUnregistered = "unregistered"
)

// Broker is a broker and the number of partitions that it hosts and leads.
type Broker struct {
	ID       int32  `json:"id"`
	Address  string `json:"address,omitempty"` // HOST:PORT at the listener that this client uses
	Rack     string `json:"rack,omitempty"`
	State    string `json:"state"`
	Replicas int    `json:"replicas"`
	Leaders  int    `json:"leaders"`
	// Cordoned is set if the broker takes no new replicas. See Client.FindCordoned.
	Cordoned bool `json:"cordoned,omitempty"`
	// Demoted is set if the broker leads only where no other one can.
	Demoted bool `json:"demoted,omitempty"`
}

// Cluster is the id of a cluster with its brokers. Quorum names the active controller.
type Cluster struct {
	ID      string   `json:"clusterId"`
	Brokers []Broker `json:"brokers"`
	// Partitions are those of all topics that the user may see, in order of topic and number.
	Partitions []Placement `json:"-"`
}

// Broker returns the broker with an id, or nil.
func (c *Cluster) Broker(id int32) *Broker {
	if i := slices.IndexFunc(c.Brokers, func(b Broker) bool { return b.ID == id }); i >= 0 {
		return &c.Brokers[i]
	}
	return nil
}

// Placement tells where the replicas of a partition are. The first replica is the preferred leader.
type Placement struct {
	model.TopicPartition
	Leader           int32 // -1: none
	Replicas, InSync []int32
}

// SilentAmong returns the replicas in sync whose brokers do not answer. If there are any, the metadata are about to change, or cannot
// change for lack of a controller, so the state of the partition is unknown. broker returns nil for an unknown id.
func SilentAmong(inSync []int32, broker func(id int32) *Broker) (silent []int32) {
	for _, id := range inSync {
		if b := broker(id); b == nil || b.State != BrokerUp {
			silent = append(silent, id)
		}
	}
	return silent
}

// Placements returns the partitions of all topics in order. It bypasses the client's metadata cache, so it can be polled.
func (c *Client) Placements(ctx context.Context) ([]Placement, error) {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.Kgo)
	if err != nil {
		return nil, err
	}
	resp = c.confirmLeaderless(ctx, resp)
	var out []Placement
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			out = append(out, Placement{model.TopicPartition{Topic: OrEmpty(t.Topic), Partition: p.Partition}, p.Leader,
				p.Replicas, p.ISR})
		}
	}
	lists.SortFunc(out, func(a, b Placement) int { return a.Compare(b.TopicPartition) })
	return out, nil
}

// confirmTimeout bounds confirmLeaderless, because the broker that it asks may be down.
const confirmTimeout = time.Second

// confirmLeaderless asks a second broker if partitions seem to lack a leader although replicas are in sync. A broker whose
// disk hangs says that of the partitions that it has handed over, and does not list itself.
func (c *Client) confirmLeaderless(ctx context.Context, resp *kmsg.MetadataResponse) *kmsg.MetadataResponse {
	doubtful := slices.ContainsFunc(resp.Topics, func(t kmsg.MetadataResponseTopic) bool {
		return slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Leader < 0 && len(p.ISR) > 1
		})
	})
	if !doubtful || len(resp.Brokers) == 0 {
		return resp
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	if second, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.Kgo.Broker(int(resp.Brokers[0].NodeID))); err == nil {
		return second
	}
	return resp
}

// Cluster lists all brokers, also those that are down. It works without an active controller.
func (c *Client) Cluster(ctx context.Context) (*Cluster, error) {
	partitions, err := c.Placements(ctx)
	if err != nil {
		return nil, err
	}
	resp, err := c.Nodes(ctx, true)
	if err != nil {
		return nil, err
	}
	brokers := c.probeBrokers(ctx, resp.Brokers)
	absent := BrokerUnregistered
	if resp.Version < 2 { // such an answer omits fenced brokers
		absent = BrokerFenced
	}
	for _, p := range partitions {
		for _, id := range p.Replicas {
			if brokers[id] == nil {
				brokers[id] = &Broker{ID: id, State: absent}
			}
			brokers[id].Replicas++
			if id == p.Leader {
				brokers[id].Leaders++
			}
		}
	}
	cluster := &Cluster{ID: resp.ClusterID, Brokers: []Broker{}, Partitions: partitions}
	for _, id := range lists.SortedKeys(brokers) {
		cluster.Brokers = append(cluster.Brokers, *brokers[id])
	}
	return cluster, ctx.Err()
}

// BrokerStates returns the registered brokers by id. It costs less than Cluster, because it does not count their partitions.
func BrokerStates(ctx context.Context, c *Client) (map[int32]*Broker, error) {
	resp, err := c.Nodes(ctx, true)
	if err != nil {
		return nil, err
	}
	return c.probeBrokers(ctx, resp.Brokers), nil
}

// probeBrokers finds out the state of each broker. A dead broker stays listed as alive until the controller fences it, and for
// good if there is no controller.
func (c *Client) probeBrokers(ctx context.Context, listed []kmsg.DescribeClusterResponseBroker) map[int32]*Broker {
	ctx, cancel := HalfOfDeadline(ctx)
	defer cancel()
	brokers := map[int32]*Broker{}
	var wg sync.WaitGroup
	for _, l := range listed {
		b := &Broker{ID: l.NodeID, Address: BrokerAddress(kadm.BrokerDetail{Host: l.Host, Port: l.Port}),
			Rack: OrEmpty(l.Rack), State: BrokerUp, Demoted: private.Demoted(&l)}
		brokers[b.ID], b.Cordoned = b, private.Cordoned(&l)
		if l.IsFenced {
			b.State = BrokerFenced
			continue
		}
		wg.Go(func() {
			if _, err := c.Kgo.Broker(int(b.ID)).RetriableRequest(ctx,
				&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}); err != nil {
				b.State = BrokerUnreachable
			}
		})
	}
	wg.Wait()
	return brokers
}

// UnregisterBroker declares a broker gone for good. It does not check that the broker is stopped or empty.
func (c *Client) UnregisterBroker(ctx context.Context, id int32) error {
	resp, err := (&kmsg.UnregisterBrokerRequest{BrokerID: id}).RequestWith(ctx, c.Target())
	if err != nil {
		return err
	}
	return RefusedCode(fmt.Sprint("broker ", id), resp.ErrorCode, resp.ErrorMessage)
}

// UnregisterController removes a controller's registration.
func (c *Client) UnregisterController(ctx context.Context, id int32) error {
	resp, err := (&kmsg.UnregisterControllerRequest{ControllerID: id}).RequestWith(ctx, c.Target())
	if err != nil {
		return err
	}
	return RefusedCode(fmt.Sprint("controller ", id), resp.ErrorCode, resp.ErrorMessage)
}

// NoSuchBroker is the error for an id that the cluster does not know.
func NoSuchBroker(id int32) error {
	return fmt.Errorf("there is no broker %d; kbroker broker list shows them", id)
}
