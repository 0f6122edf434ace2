package dataplane

import (
	"fmt"
	"sync"
	"time"
)

// fullFor is how long a broker counts as full of producers if it gets no further marker. After that, new transactional ids are admitted
// until one of their markers shows that it still is.
const fullFor = 10 * time.Minute

// fullBrokers remembers the other brokers that have no room for the producers of new transactional ids. They say so when they answer
// markers. They cannot refuse those producers themselves, because an ABORT marker would bring each id all the same. The zero value is
// ready, and safe for concurrent use.
type fullBrokers struct {
	// until maps the id of a broker to a time.Time.
	until sync.Map
}

func (f *fullBrokers) note(broker int32, full bool) {
	if full {
		f.until.Store(broker, time.Now().Add(fullFor))
	} else if _, known := f.until.Load(broker); known {
		f.until.Delete(broker)
	}
}

func (f *fullBrokers) any() (broker int32, found bool) {
	for id, until := range f.until.Range {
		if time.Now().Before(until.(time.Time)) {
			return id.(int32), true
		}
	}
	return 0, false
}

// admitID implements txncoord.Options.AdmitID.
func (t *txnRouter) admitID() error {
	broker, full := t.o.Broker.NodeID, t.plane.Broker.Usage().FullOfProducers()
	if !full {
		broker, full = t.full.any()
	}
	if !full {
		return nil
	}
	return fmt.Errorf("broker %d is above producer.id.max.count: reuse ids, lower producer.id.expiration.ms, or raise that limit", broker)
}
