package admin

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// LookupBrokers sends FindKeys and the other private requests of lookups and erasures. It is safe for concurrent use.
type LookupBrokers struct {
	pool *peer.Pool

	mu sync.Mutex
	// serving has the addresses of the brokers that know these requests. The others are asked again, since they may be upgraded.
	serving map[string]bool
	// throttledUntil has, by broker, the end of the last pause that a quota has imposed on a search.
	throttledUntil map[int32]time.Time
}

// LookupBrokers connects on demand, as the same user. The caller closes the result.
func (c *Client) LookupBrokers() *LookupBrokers {
	return &LookupBrokers{pool: peer.NewPool(PeerOptions(c.Kgo)), serving: map[string]bool{}, throttledUntil: map[int32]time.Time{}}
}

// Close closes the connections.
func (l *LookupBrokers) Close() { l.pool.Close() }

// Ask returns peer.ErrUnsupported for Apache Kafka and for earlier releases, which do not get the request.
func (l *LookupBrokers) Ask(ctx context.Context, b kadm.BrokerDetail, req kmsg.Request) (resp kmsg.Response, err error) {
	address := BrokerAddress(b)
	l.mu.Lock()
	known := l.serving[address]
	l.mu.Unlock()
	if known {
		resp, err = l.pool.Do(ctx, address, req)
	} else {
		resp, err = l.pool.DoIfSupported(ctx, address, metadata.FeatureKbrokerVersion, metadata.OldestServedLevel, req)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		l.serving[address] = true
	} else {
		delete(l.serving, address) // it may come back as another release
	}
	if found, ok := resp.(*private.FindKeysResponse); ok && found.ThrottleMillis > 0 {
		l.throttledUntil[b.NodeID] = time.Now().Add(time.Duration(found.ThrottleMillis) * time.Millisecond)
	}
	return resp, err
}

// Throttle returns how long searches at a broker must still wait for a quota. The broker does not read from a connection that
// it has throttled, so another search that used this connection would take the broker for dead.
func (l *LookupBrokers) Throttle(broker int32) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(0, time.Until(l.throttledUntil[broker]))
}
