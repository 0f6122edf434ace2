package staleness

import (
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/metadata"
)

// follower is what this broker has heard from another one.
type follower struct {
	// fetched is set if it has fetched since the last sample.
	fetched atomic.Bool
	// recent is how much longer its last fetch counts, as a time.Duration.
	recent atomic.Int64
}

// followers has an entry for each registered broker. Only sample replaces the map, and nobody changes it.
type followers struct {
	byID atomic.Pointer[map[int32]*follower]
}

func (fs *followers) find(id int32) *follower {
	if all := fs.byID.Load(); all != nil {
		return (*all)[id]
	}
	return nil
}

func (fs *followers) noteFetch(id int32) {
	if f := fs.find(id); f != nil && !f.fetched.Load() {
		f.fetched.Store(true)
	}
}

func (fs *followers) isSilent(id int32) bool {
	f := fs.find(id)
	return f == nil || f.recent.Load() == 0
}

// sample ends an interval. It reports whether a fetch in it shows that a broker in the given rack is not cut off (staleness.O3).
func (fs *followers) sample(img *metadata.Image, rack string, interval, patience time.Duration) (heard bool) {
	var fromAny, fromOtherRack, hasOtherRack bool
	all := make(map[int32]*follower, img.BrokerCount())
	for b := range img.Brokers() {
		f := fs.find(b.ID)
		if f == nil {
			f = &follower{}
		}
		all[b.ID] = f
		// A fenced broker can take nothing over. It may have been switched off for good, in a cluster that now has one rack.
		hasOtherRack = hasOtherRack || (b.Rack != rack && !b.Fenced)
		if f.fetched.Swap(false) {
			f.recent.Store(int64(patience))
			fromAny = true
			fromOtherRack = fromOtherRack || b.Rack != rack
		} else {
			f.recent.Store(max(0, f.recent.Load()-int64(interval)))
		}
	}
	fs.byID.Store(&all)
	if hasOtherRack {
		return fromOtherRack
	}
	return fromAny
}

func rackOf(img *metadata.Image, id int32) string {
	if b := img.Broker(id); b != nil {
		return b.Rack
	}
	return ""
}
