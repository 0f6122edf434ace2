package support

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/health"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/netcause"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// nodeParts begins with the stacks, which then do not show the collection of the rest, and ends with what is most likely to hang.
var nodeParts = []string{private.NodeStacks, private.NodeConfig, private.NodeMetrics}

var errNotPermitted = fmt.Errorf("a support bundle needs ALTER on the cluster (%w)", admin.Code(kerr.ClusterAuthorizationFailed))

// node is what has been collected of one node.
type node struct {
	id int32
	// address is empty unless the node is a broker.
	address string
	// texts has the first of nodeParts, and err is why the others are missing.
	texts  [][]byte
	err    error
	voters []int32
	took   time.Duration
}

// Collect asks all brokers and voters until ctx's deadline. It fails only if no broker lists the others, or the permission is lacking.
func Collect(ctx context.Context, c *admin.Client, version string) (*Bundle, error) {
	cluster, err := describeCluster(ctx, c)
	if err != nil {
		return nil, err
	}
	b := newBundle(cluster.ClusterID, version)
	pool := peer.NewPool(admin.PeerOptions(c.Kgo))
	defer pool.Close()
	var others sync.WaitGroup
	defer others.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	others.Go(func() { b.addHealth(health.Check(ctx, c)) })

	nodes := askBrokers(ctx, pool, cluster.Brokers)
	if slices.ContainsFunc(nodes, func(n *node) bool { return errors.Is(n.err, errNotPermitted) }) {
		return nil, errNotPermitted
	}
	if via := quickest(nodes); via != nil {
		others.Go(func() {
			answer, err := ask(ctx, pool, via.address, via.id, private.NodeTopics)
			b.add(private.NodeTopics, answer.Text, err)
		})
		nodes = askThrough(ctx, pool, via, nodes)
	} else {
		b.lack(private.NodeTopics+" and the dedicated controllers", errors.New("no broker could be asked for them"))
	}
	others.Wait()
	if errors.Is(ctx.Err(), context.Canceled) {
		return nil, ctx.Err()
	}
	for _, n := range nodes {
		b.addNode(n)
	}
	lists.Sort(b.Nodes)
	lists.SortFunc(b.Missing, func(x, y Missing) int { return cmp.Compare(x.What, y.What) })
	return b, nil
}

// describeCluster asks a bootstrap address that answers, because the Kafka client would pick any broker, and might wait for one that hangs.
func describeCluster(ctx context.Context, c *admin.Client) (*kmsg.DescribeClusterResponse, error) {
	seed, errs := admin.ProbeSeeds(ctx, c.Kgo, func() kmsg.Request { return kmsg.NewPtrDescribeClusterRequest() })
	if seed < 0 {
		return nil, cmp.Or(errs...)
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	resp, err := req.RequestWith(ctx, c.Kgo.SeedBrokers()[seed])
	if err != nil {
		return nil, err
	}
	return resp, admin.RefusedCode("cluster", resp.ErrorCode, resp.ErrorMessage)
}

// askBrokers also asks the fenced ones, because a broker that hangs is fenced.
func askBrokers(ctx context.Context, pool *peer.Pool, brokers []kmsg.DescribeClusterResponseBroker) (nodes []*node) {
	ctx, cancel := admin.HalfOfDeadline(ctx)
	defer cancel()
	var wg sync.WaitGroup
	for _, b := range brokers {
		n := &node{id: b.NodeID, address: admin.BrokerAddress(kadm.BrokerDetail{Host: b.Host, Port: b.Port})}
		nodes = append(nodes, n)
		wg.Go(func() { n.complete(ctx, pool, n.address) })
	}
	wg.Wait()
	return nodes
}

// quickest returns the broker that is least likely to be the sick one, or nil if none has answered.
func quickest(brokers []*node) (best *node) {
	for _, n := range brokers {
		if len(n.texts) > 0 && (best == nil || n.took < best.took) {
			best = n
		}
	}
	return best
}

// askThrough has a broker ask the controllers, which clients often cannot reach, and the brokers that have not answered this client.
func askThrough(ctx context.Context, pool *peer.Pool, via *node, nodes []*node) []*node {
	for _, id := range via.voters {
		if !slices.ContainsFunc(nodes, func(n *node) bool { return n.id == id }) {
			nodes = append(nodes, &node{id: id})
		}
	}
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(func() { n.complete(ctx, pool, via.address) })
	}
	wg.Wait()
	return nodes
}

// complete asks the broker at an address for the parts that are still missing.
func (n *node) complete(ctx context.Context, pool *peer.Pool, address string) {
	began := time.Now()
	for _, part := range nodeParts[len(n.texts):] {
		answer, err := ask(ctx, pool, address, n.id, part)
		n.err, n.took = err, time.Since(began)
		if err != nil {
			return
		}
		n.texts, n.voters = append(n.texts, answer.Text), answer.Voters
	}
}

func ask(ctx context.Context, pool *peer.Pool, address string, id int32, part string) (answer private.DescribeNodeResponse, _ error) {
	req := &private.DescribeNodeRequest{NodeID: id, Part: part}
	resp, err := pool.DoIfSupported(ctx, address, metadata.FeatureKbrokerVersion, metadata.OldestServedLevel, req)
	if errors.Is(err, peer.ErrUnsupported) {
		return answer, errors.New("it does not run kbroker 0.8.0 or later")
	}
	if err != nil {
		return answer, fmt.Errorf("no answer by way of %s: %s", address, netcause.Of(err))
	}
	answer = *resp.(*private.DescribeNodeResponse)
	switch {
	case answer.ErrorCode == kerr.ClusterAuthorizationFailed.Code:
		return answer, errNotPermitted
	case answer.ErrorMessage != nil:
		return answer, errors.New(*answer.ErrorMessage)
	}
	return answer, kerr.ErrorForCode(answer.ErrorCode)
}
