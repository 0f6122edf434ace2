package dataplane

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// askFullPause is how often a broker that is full of producers is asked whether it still is.
const askFullPause = 2 * time.Second

// fullBrokers remembers the other brokers that have no room for the producers of new transactional ids. They say so when they answer
// markers. They cannot refuse those producers themselves, because an ABORT marker would bring each id all the same. It is safe for
// concurrent use.
type fullBrokers struct {
	ids   sync.Map
	added loop.Hint
}

func (f *fullBrokers) note(broker int32, full bool) {
	if full {
		f.ids.Store(broker, nil)
		f.added.Wake()
	} else if _, known := f.ids.Load(broker); known {
		f.ids.Delete(broker)
	}
}

// WatchFullBrokers ends the refusal of new transactional ids once its cause has gone. A refused application causes no marker, so it
// sends each full broker an empty list of them. It returns when ctx ends.
func (p *Plane) WatchFullBrokers(ctx context.Context) {
	t := p.txnRouter
	for loop.Sleep(ctx, loop.Forever, t.full.added) && loop.Sleep(ctx, askFullPause, nil) {
		for id := range t.full.ids.Range {
			asking, cancel := context.WithTimeout(ctx, askLeaderTimeout)
			if _, err := t.WriteTxnMarkers(asking, id.(int32), &kmsg.WriteTxnMarkersRequest{Version: 1}); err != nil {
				t.full.note(id.(int32), false) // It may be gone for good. Whoever leads its partitions answers the next marker.
			}
			cancel()
		}
	}
}

// admitID implements txncoord.Options.AdmitID.
func (t *txnRouter) admitID() error {
	broker, full := t.o.Broker.NodeID, t.plane.Broker.Usage().FullOfProducers()
	for id := range t.full.ids.Range {
		broker, full = id.(int32), true
	}
	if !full {
		return nil
	}
	return fmt.Errorf("broker %d is above producer.id.max.count: reuse ids, lower producer.id.expiration.ms, or raise that limit", broker)
}
