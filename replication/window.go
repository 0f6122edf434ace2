package replication

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
)

// With a fixed replica.fetch.max.bytes, a partition copies 1 MiB in each round trip, which is 13 MB/s between regions that are 80 ms
// apart. So unless that property is set, a partition doubles its request while the responses are full. It does that only in the bulk
// lane. One that is behind yields to all writes that wait for that lane, and one in sync to the small ones (replication.F17).

const (
	// windowPatience is the longest time between two requests after which the window stays open. On a slow link or under a throttle,
	// larger responses would gain nothing and might time out.
	windowPatience = 2 * time.Second
	// windowLead is how many times larger than the last request the window can be. A partition that reaches this in the ordinary lane
	// has enough to copy to be worth a connection.
	windowLead = 4
	// maxWindow bounds the window if replica.fetch.response.max.bytes is even larger.
	maxWindow = 32 << 20
)

// window is how much a partition that is behind or flooded would like to ask for.
type window struct {
	bytes, asked int32
	askedAt      time.Time
	// neededAt is when a response last had more than half of replica.fetch.max.bytes. With large batches, that may be all that fits.
	neededAt time.Time
}

// fetchSize returns the byte limit of a partition in the request that is being built.
func (f *fetcher) fetchSize(p *followed, c *config.Replication) int32 {
	// A flooded partition is in sync, but gets so many records that its responses are full.
	flooded := p.window != nil && time.Since(p.window.neededAt) <= windowPatience
	if !c.FetchSizeGrows || (p.lag != behind && !flooded) {
		p.window = nil
		return c.FetchMaxBytes
	}
	now := time.Now()
	if p.window == nil || now.Sub(p.window.askedAt) > windowPatience {
		p.window = &window{bytes: c.FetchMaxBytes}
	}
	w := p.window
	w.asked, w.askedAt = c.FetchMaxBytes, now
	awaitedAt := f.lane.awaitedAt
	if p.lag != behind {
		awaitedAt = f.lane.smallWrites.other(p.Key).at
	}
	if f.lane.bulk && now.Sub(awaitedAt) > laneMemory {
		w.asked = w.bytes
	}
	if p.lag == behind {
		w.asked = max(c.FetchMaxBytes, int32(min(int64(w.asked), p.Abilities.CatchUpLimit())))
	}
	return w.asked
}

// widen takes note of a partition's bytes and those of the whole response. It reports whether the partition needs the bulk lane.
func (f *fetcher) widen(p *followed, bytes, responseBytes int) (move bool) {
	c := f.m.o.Config()
	if !c.FetchSizeGrows || bytes <= int(c.FetchMaxBytes)/2 {
		return false
	}
	now, w := time.Now(), p.window
	if w == nil {
		p.window = &window{bytes: c.FetchMaxBytes, asked: c.FetchMaxBytes, askedAt: now, neededAt: now}
		return false
	}
	w.neededAt = now
	limit := min(c.ResponseMaxBytes, maxWindow)
	// The window grows only if it was the limit: not the size of the whole response, and not a pause that outlasts the round trip.
	heldBack := p.state == paused && p.pausedUntil.Sub(now) > now.Sub(w.askedAt)
	if bytes > int(w.asked)/2 && responseBytes <= int(limit)/2 && !heldBack {
		w.bytes = min(2*w.bytes, windowLead*w.asked, limit)
	}
	return !f.lane.bulk && w.bytes >= windowLead*w.asked && now.Sub(p.lanes.returned) >= laneRest
}

func recordBytes(r *kmsg.FetchResponse) (n int) {
	for i := range r.Topics {
		for j := range r.Topics[i].Partitions {
			n += len(r.Topics[i].Partitions[j].RecordBatches)
		}
	}
	return n
}
