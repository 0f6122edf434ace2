package peer

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// checkCluster refuses a broker of another cluster. A recovered cluster may be at the addresses of the original, with the same
// broker ids and topic ids, and most requests between brokers name no cluster.
func (c *conn) checkCluster(ctx context.Context, own string) error {
	const withClusterID = 4 // a version that Apache Kafka and every kbroker serve
	answer, _, err := c.negotiatedTrip(ctx, &kmsg.MetadataRequest{Version: withClusterID, Topics: []kmsg.MetadataRequestTopic{}})
	if err != nil {
		return fmt.Errorf("ask %s for its cluster: %w", c.address, err)
	}
	if id := answer.(*kmsg.MetadataResponse).ClusterID; id != nil && *id != own {
		return fmt.Errorf("the broker at %s belongs to cluster %s, not to cluster %s", c.address, *id, own)
	}
	return nil
}
