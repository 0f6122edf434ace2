package links

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"sync"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata"
)

// EarlierNodes returns the voters and brokers that answer as an earlier release before ctx ends, in order. A dedicated controller
// asks only the voters, because it has no credentials for brokers.
func (l *Links) EarlierNodes(ctx context.Context) (nodes []int32) {
	var asking sync.WaitGroup
	var mu sync.Mutex
	ask := func(pool *peer.Pool, id int32, address string) {
		asking.Go(func() {
			if err := pool.CheckSupport(ctx, id, address, metadata.FeatureKbrokerVersion, metadata.LatestLevel); errors.Is(err, peer.ErrUnsupported) {
				mu.Lock()
				defer mu.Unlock()
				nodes = append(nodes, id)
			}
		})
	}
	self := &l.o.Config.Node
	for _, v := range l.Voters() {
		ask(l.own, v.ID, net.JoinHostPort(v.Host, strconv.Itoa(int(v.Port))))
	}
	for b := range l.o.Image().Brokers() {
		if address, err := l.BrokerAddress(b.ID); err == nil && self.Broker && b.ID != self.ID {
			ask(l.brokers, b.ID, address)
		}
	}
	asking.Wait()
	lists.Sort(nodes)
	return slices.Compact(nodes)
}
