package replication

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
)

func TestOnlyARoundTripThatLimitsACopyWidensItsRequests(t *testing.T) {
	fixed, growing := []int32{1, 1, 1, 1, 1, 1}, []int32{1, 1, 4, 8, 8, 8}
	inSyncBeside := func(bytes int) func(*fetcher, *followed) {
		return func(f *fetcher, p *followed) {
			p.lag = steady
			f.weigh(&followed{Assignment: &Assignment{Key: Key{Partition: 1}, Abilities: SoleUser{}}, lag: steady}, bytes, bytes, time.Now())
		}
	}
	for name, c := range map[string]struct {
		// during runs while each request is in flight, and others is the size of the other partitions in its response.
		during   func(*fetcher, *followed)
		others   int
		settings []string
		wantMiB  []int32
	}{
		"alone":                        {wantMiB: growing},
		"the limit is set":             {settings: []string{"replica.fetch.max.bytes=1048576"}, wantMiB: fixed},
		"small responses":              {settings: []string{"replica.fetch.response.max.bytes=1048576"}, wantMiB: fixed},
		"the response is full":         {others: 9 << 20, wantMiB: fixed},
		"a slow link":                  {during: func(*fetcher, *followed) { time.Sleep(windowPatience) }, wantMiB: fixed},
		"in sync":                      {during: func(_ *fetcher, p *followed) { p.lag = steady }, wantMiB: growing},
		"in sync beside a flood":       {during: inSyncBeside(heavyBytes), wantMiB: growing},
		"in sync beside small writes":  {during: inSyncBeside(100), wantMiB: fixed},
		"in sync with a set limit":     {during: inSyncBeside(heavyBytes), settings: []string{"replica.fetch.max.bytes=1048576"}, wantMiB: fixed},
		"just back from the bulk lane": {during: func(_ *fetcher, p *followed) { p.lanes.returned = time.Now() }, wantMiB: fixed},
		"a throttle": {wantMiB: fixed, during: func(_ *fetcher, p *followed) {
			p.state, p.pausedUntil = paused, time.Now().Add(time.Second)
		}},
		"writes in the same lane": {wantMiB: fixed, during: func(f *fetcher, _ *followed) {
			f.weigh(&followed{Assignment: &Assignment{Abilities: SoleUser{}}, lag: steady}, 100, 100, time.Now())
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg, _, err := config.Load(config.Options{Overrides: c.settings})
			require.NoError(t, err)
			f := &fetcher{m: &Fetchers{o: Options{Config: func() *config.Replication { return &cfg.Replication }}}}
			p := &followed{Assignment: &Assignment{Abilities: SoleUser{}}, lag: behind}
			var asked []int32
			for range c.wantMiB {
				size := f.fetchSize(p, &cfg.Replication)
				asked = append(asked, size>>20)
				if time.Sleep(100 * time.Millisecond); c.during != nil {
					c.during(f, p)
				}
				f.lane.bulk = f.widen(p, int(size), int(size)+c.others) || f.lane.bulk
			}
			require.Equal(t, c.wantMiB, asked, name)

			p.lag = steady
			time.Sleep(windowPatience + time.Millisecond)
			require.EqualValues(t, 1<<20, f.fetchSize(p, &cfg.Replication), name)
			require.Nil(t, p.window, name)
		})
	}
}
