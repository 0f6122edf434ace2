package peer

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/private"
)

// An address is not an identity. A pod's old address may go to another node while a name server still hands it out, and a recovered
// cluster may be at the addresses of the original, with the same node ids and topic ids. Most requests name neither node nor cluster.

// AnyNode stands for the id of a node that the caller knows only by its address.
const AnyNode int32 = -1

// ErrOtherCluster is in the chain of the error of a connection that has led to a node of another cluster.
var ErrOtherCluster = errors.New("a node of another cluster answers")

// ErrOtherController is in the chain of the error of a connection that has led to another controller of this cluster.
var ErrOtherController = errors.New("another node answers")

// checkIdentity returns an error unless the peer is the given node of this cluster, as far as it can tell (peer.P7). Its errors wrap
// no Kafka error code: callers would take that for the answer to their own request.
func (c *conn) checkIdentity(ctx context.Context, node int32) (err error) {
	switch {
	case c.o.ClusterID == nil:
	case !c.versions.Has(kmsg.BrokerRegistration):
		err = c.checkBroker(ctx, node)
	case c.versions.IsKafkaController(): // It ignores the ids in ApiVersions. Fetches and registrations name the cluster.
	case node != AnyNode:
		err = c.checkController(ctx, node)
	}
	if err == nil {
		c.node = node
	}
	return err
}

// checkBroker names the expected cluster and node in ApiVersions (KIP-1242). Apache Kafka before 4.4 can only tell its cluster.
func (c *conn) checkBroker(ctx context.Context, node int32) error {
	const withIdentity = 5
	cluster := c.o.ClusterID()
	if cluster == "" {
		return nil
	}
	if node == AnyNode || c.versions[kmsg.ApiVersions].Max < withIdentity {
		return c.checkCluster(ctx, cluster)
	}
	answer, _, err := c.roundTrip(ctx, &kmsg.ApiVersionsRequest{
		Version: withIdentity, ClientSoftwareName: "kbroker", ClientSoftwareVersion: "1", ClusterID: &cluster, NodeID: node,
	})
	if err != nil {
		return fmt.Errorf("ask %s which node it is: %w", c.address, err)
	}
	if answer.(*kmsg.ApiVersionsResponse).ErrorCode == kerr.RebootstrapRequired.Code {
		return fmt.Errorf("another node than node %d of cluster %s answers at %s", node, cluster, c.address)
	}
	return nil
}

func (c *conn) checkCluster(ctx context.Context, own string) error {
	const withClusterID = 4 // a version that Apache Kafka and every kbroker serve
	answer, _, err := c.negotiatedTrip(ctx, &kmsg.MetadataRequest{Version: withClusterID, Topics: []kmsg.MetadataRequestTopic{}})
	if err != nil {
		return fmt.Errorf("ask %s for its cluster: %w", c.address, err)
	}
	if id := answer.(*kmsg.MetadataResponse).ClusterID; id != nil && *id != own {
		return fmt.Errorf("%w at %s: that broker belongs to cluster %s, not to cluster %s", ErrOtherCluster, c.address, *id, own)
	}
	return nil
}

// checkController sends an empty batch of raft messages, whose addressee every release checks. ApiVersions would not do: it goes by
// the controller's metadata, which name no cluster until a new or emptied controller has heard from the others.
func (c *conn) checkController(ctx context.Context, node int32) error {
	answer, _, err := c.roundTrip(ctx, &private.RaftMessagesRequest{ClusterID: c.o.ClusterID(), From: c.o.NodeID, To: node})
	if err != nil {
		return fmt.Errorf("ask %s which node it is: %w", c.address, err)
	}
	resp, why := answer.(*private.RaftMessagesResponse), "it gives no reason"
	if resp.ErrorMessage != nil {
		why = *resp.ErrorMessage
	}
	switch resp.ErrorCode {
	case kerr.InconsistentClusterID.Code:
		return fmt.Errorf("%w at %s: %s", ErrOtherCluster, c.address, why)
	case kerr.InvalidRequest.Code:
		return fmt.Errorf("%w at %s: %s", ErrOtherController, c.address, why)
	}
	return nil // If this node lacks a permission, the answer to its own request says so.
}
