package broker

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

// Each load runs for twelve times delete.retention.ms. A tenth of its records are deletes. One follower is away for a while at the
// start, so that the replicas do not compact together. The bounds are multiples of what release 0.6.0 writes in this test.
func TestBytesThatTheCleanersWrite(t *testing.T) {
	long.Search(t)
	for name, load := range map[string]struct {
		keys, perMinute int
		atMost          float64
	}{
		"busy changelog": {2000, 1000, 1.2 * 46.8e6},
		"slow changelog": {2000, 100, 1.2 * 8.43e6},
		"large table":    {20_000, 20, 2 * 5.83e6},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T) {
				c, random := newCluster(t, 3, quiet...), rand.New(rand.NewPCG(1, 2))
				c.createTopic("t", []int32{1, 2, 3}, "cleanup.policy", "compact", "internal.segment.bytes", "32768", "delete.retention.ms", "600000",
					"max.compaction.lag.ms", distantDeadline)
				write := func(records int, key func(i int) int) {
					for i := 0; i < records; {
						b := record.NewBuilder(record.Options{})
						for end := i + 20; i < end; i++ {
							value := make([]byte, 100)
							if random.IntN(10) == 0 {
								value = nil
							}
							b.Add(time.Now().UnixMilli(), []byte(strconv.Itoa(key(i))), value)
						}
						c.nodes[1].produceBuilt("t", 0, b)
					}
					time.Sleep(time.Minute)
				}
				written := func() (bytes float64) {
					for _, n := range c.nodes {
						bytes += n.metric("kbroker_compaction_written_bytes_total")
					}
					return bytes
				}
				write(load.keys, func(i int) int { return i })
				c.nodes[3].shutDown(true)
				write(load.keys*3/2, func(int) int { return random.IntN(load.keys / 2) })
				c.nodes[3].start()
				before := written()
				for range 120 {
					write(load.perMinute, func(int) int { return random.IntN(load.keys) })
				}
				t.Logf("the cleaners wrote %.0f bytes; the leader's log has %d bytes and %.0f tombstones", written()-before,
					c.nodes[1].replica("t").Log().Size(), c.nodes[1].metric("kbroker_compaction_held"))
				require.Less(t, written()-before, load.atMost)
			})
		})
	}
}
