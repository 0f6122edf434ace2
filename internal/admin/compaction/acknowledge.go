package compaction

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/protocol/private"
)

// AcknowledgeMisses ends the reports of missed tombstones in a topic for some groups and client ids, or for all if none is given.
// It counts the reports that have ended, also when it fails for others.
func AcknowledgeMisses(ctx context.Context, c *admin.Client, topic string, groups, clients []string) (int, error) {
	if _, err := admin.MustExist(ctx, c.Kadm, topic); err != nil {
		return 0, err
	}
	cluster, err := c.Kadm.BrokerMetadata(ctx)
	if err != nil {
		return 0, err
	}
	pool := peer.NewPool(admin.PeerOptions(c.Kgo))
	defer pool.Close()
	errs := make([]error, len(cluster.Brokers))
	var total atomic.Int32
	var wg sync.WaitGroup
	for i, b := range cluster.Brokers {
		wg.Go(func() {
			var n int32
			n, errs[i] = acknowledgeAt(ctx, c, pool, b, &private.AcknowledgeMissesRequest{Topic: topic, Groups: groups, Clients: clients})
			total.Add(n)
		})
	}
	wg.Wait()
	return int(total.Load()), cmp.Or(errs...)
}

func acknowledgeAt(ctx context.Context, c *admin.Client, pool *peer.Pool, b kadm.BrokerDetail, req *private.AcknowledgeMissesRequest) (int32, error) {
	if err := checkTracked(ctx, c, b); err != nil {
		return 0, err
	}
	resp, err := pool.Do(ctx, admin.BrokerAddress(b), req)
	if err != nil {
		return 0, admin.NoAnswer(b, err)
	}
	answer := resp.(*private.AcknowledgeMissesResponse)
	return answer.Acknowledged, admin.RefusedCode(fmt.Sprint("broker ", b.NodeID), answer.ErrorCode, answer.ErrorMessage)
}
