package group

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/offsets"
	"github.com/kbroker/kbroker/protocol/record"
)

// FuzzReplay replays arbitrary records: no panic, and a state that is consistent, whatever was accepted.
func FuzzReplay(f *testing.F) {
	raw, err := os.ReadFile(goldenLog)
	if err != nil {
		f.Fatal(err)
	}
	for _, name := range []string{"consumer", "streams"} {
		more, err := os.ReadFile("testdata/kafka-4.4.0-" + name + "-groups.log")
		require.NoError(f, err)
		raw = append(raw, more...)
	}
	d := record.NewDecoder(1 << 20)
	defer d.Release()
	for b := range record.Split(raw) {
		if b.IsControl() {
			continue
		}
		for r := range b.Records(d) {
			f.Add(r.Key, r.Value, r.Value == nil, b.IsTransactional())
		}
	}
	f.Fuzz(func(t *testing.T, key, value []byte, tombstone, transactional bool) {
		if tombstone {
			value = nil
		} else if value == nil {
			value = []byte{}
		}
		s := newCluster().bareShard()
		at := coordinator.Position{Offset: 1, ProducerID: 1, Transactional: transactional}
		if s.Replay(at, coordinator.Record{Key: key, Value: value}) != nil {
			return
		}
		s.Loaded(time.UnixMilli(0))
		s.consistent(t)
		for _, id := range s.groupIDs() { // What is written again is read as the same.
			s.describeClassic(id, 6)
			s.consumer.Describe(id)
			s.streams.Describe(id, false)
			if g := s.classic.Snapshot(id); g != nil {
				again := g.Record(kind.LatestVersions)
				_, back := decodeClassic(t, again.Key, again.Value)
				require.Equal(t, again, back.Record(kind.LatestVersions))
			}
			for e := range s.offsets.Entries(id) {
				again, err := offsets.DecodeValue(e.Record(e.Key, kind.LatestVersions).Value)
				require.NoError(t, err)
				require.Equal(t, e.Offset, again.Offset)
			}
		}
		s.ReplayMarker(coordinator.Position{Offset: 2, ProducerID: 1}, true)
		s.consistent(t)
		s.expire(time.UnixMilli(1 << 60))
		s.Unloaded()
		newShard(s.env, s.stats).consistent(t) // All gauges are back at zero.
	})
}
