package cluster

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/protocol/record"
)

var acceptedLossSeeds = flag.Int("accepted-loss-seeds", 8, "histories of each kind in TestAcceptedLossKeepsWhatTheTierCanRead")

// halfBlock returns a value that does not compress. Two of them fill a block of an object.
func halfBlock(name string) string {
	noise := make([]byte, 540_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	return name + "=" + string(noise)
}

// doubleDamage is a range of offsets on a disk, and the block of an object that has a key.
type doubleDamage struct {
	from, to int
	key      string
}

// withDiskBehindTheTier leaves broker 2 as the only replica. It was away while the tier was compacted and lost its tombstones and markers,
// and the damage stops its own cleaner.
func withDiskBehindTheTier(t *testing.T, write func(c *cluster) doubleDamage, test func(c *cluster, damaged object.Block)) {
	const configs = "min.insync.replicas=1 segment.bytes=100000000 min.compaction.lag.ms=100000 max.compaction.lag.ms=100000"
	withCompactedTier(t, 2, configs, func(c *cluster) {
		c.reorder(3, 2)
		damage, n := write(c), c.nodes[2]
		require.NoError(c, n.stop())
		n.zeroOffsets(int64(damage.from), int64(damage.to))
		c.setTopicConfigs("t", dropSoon) // No other disk has the records.
		time.Sleep(6 * time.Minute)
		c.setTopicConfigs("t", "local.retention.ms=-2")
		m := c.storedManifest("t")
		require.Equal(c, m.End, m.Compaction.CleanUpTo)
		block := c.damageBlockWith(m, damage.key)
		n.store.SetAway(true) // As a follower it would drop the segment, and leave the object to the leader.
		require.NoError(c, n.start())
		c.expectCommand(0, "reassign start t:0=2")
		n.store.SetAway(false)
		time.Sleep(time.Minute)
		test(c, block)
	}, oneTransactionLog...)
}

func (c *cluster) damageBlockWith(m *manifest.Manifest, text string) object.Block {
	for _, o := range m.Objects {
		if at := int64(strings.Index(string(c.bucket.Content(o.Key(m.Partition))), text)); at >= 0 {
			footer, err := bucket.ReadFooter(c.Context(), c.nodes[3].store, m.Partition, &o)
			require.NoError(c, err)
			require.True(c, c.bucket.Damage(o.Key(m.Partition), at))
			return footer.Blocks[slices.IndexFunc(footer.Blocks, func(b object.Block) bool { return at < b.Pos+b.Bytes })]
		}
	}
	c.Fatalf("no object has %s", text)
	return object.Block{}
}

func (c *cluster) uploadAll(end int64) {
	c.setTopicConfigs("t", uploadSoon)
	c.awaitUploaded("t", end)
}

func TestIntactBlockRepairsADiskThatADamagedObjectNeeds(t *testing.T) {
	withDiskBehindTheTier(t, func(c *cluster) doubleDamage {
		c.putAndWait(0, "gone=1", halfBlock("alice"), halfBlock("bob"), halfBlock("carol"), "gone", "dave=1")
		c.uploadAll(6)
		return doubleDamage{3, 4, "alice"}
	}, func(c *cluster, _ object.Block) {
		time.Sleep(5 * time.Minute) // The tombstone of the disk expires.
		c.requireKeysInTierAndOnDisks("alice,bob,carol,dave,")
	})
}

// A history is written by two transactional producers and a plain one. The key of a record names its offset.
type transactionHistory struct {
	// committed has an entry for each offset, which is set for the records that consumers get.
	committed []bool
}

func (h *transactionHistory) write(c *cluster, rng *rand.Rand, value func(key string) string, pause func()) {
	producers := []txn{c.txn("t"), {c, c.client(kgo.DefaultProduceTopic("t"), kgo.TransactionalID("other"), kgo.TransactionTimeout(10*time.Minute))}}
	open := make([][]int, len(producers))
	end := func(i int) {
		commit := rng.IntN(2) == 0
		producers[i].end(kgo.TransactionEndTry(commit))
		time.Sleep(100 * time.Millisecond)
		for _, offset := range open[i] {
			h.committed[offset] = commit
		}
		open[i], h.committed = nil, append(h.committed, false)
	}
	for range 24 {
		i, offset := rng.IntN(5)/2, len(h.committed)
		text := value(offsetKey(offset))
		switch {
		case i == len(producers):
			c.putAndWait(0, text)
			h.committed = append(h.committed, true)
		case len(open[i]) > 0 && rng.IntN(3) > 0:
			end(i)
		default:
			if len(open[i]) == 0 {
				require.NoError(c, producers[i].cl.BeginTransaction())
			}
			require.NoError(c, producers[i].cl.ProduceSync(c.Context(), recordOf(text)).FirstErr())
			open[i], h.committed = append(open[i], offset), append(h.committed, false)
		}
		pause()
	}
	for i, x := range producers {
		if len(open[i]) > 0 {
			end(i)
		}
		x.cl.Close()
	}
	c.putAndWait(0, value(offsetKey(len(h.committed))))
	h.committed = append(h.committed, true)
	c.uploadAll(int64(len(h.committed)))
}

func offsetKey(offset int) string { return fmt.Sprintf("key%02d", offset) }

// zeroOffsets overwrites the batches of a range in the first segment of "t".
func (n *clusterNode) zeroOffsets(from, to int64) {
	f, err := n.disk.Open(firstSegmentOfT, os.O_RDWR, 0)
	require.NoError(n.c, err)
	defer f.Close()
	pos := 0
	for b, err := range record.Split(n.file(firstSegmentOfT)) {
		if require.NoError(n.c, err); from <= b.BaseOffset() && b.BaseOffset() < to {
			_, err = f.WriteAt(make([]byte, len(b)), int64(pos))
			require.NoError(n.c, err)
		}
		pos += len(b)
	}
}

var presumedRange = regexp.MustCompile(`(\d+)-(\d+) .*count as aborted`)

// requireOnlyLoss gives up the damage. Of the committed records, only the unreadable ones and those that the scrub calls aborted may be gone.
func (h *transactionHistory) requireOnlyLoss(c *cluster, unreadable func(offset int) bool) {
	c.commandLine("scrub t")
	report := c.expectCommand(0, "scrub t --accept-loss --wait 5m")
	presumed := make([]bool, len(h.committed))
	for _, match := range presumedRange.FindAllStringSubmatch(report, -1) {
		first, _ := strconv.Atoi(match[1])
		last, _ := strconv.Atoi(match[2])
		for at := first; at <= last; at++ {
			presumed[at] = true
		}
	}
	c.expectCommand(0, "health --wait 5m")
	keys := c.expectCommand(0, "consume t --until end --isolation read_committed --format %k,")
	for offset, committed := range h.committed {
		if got := strings.Contains(keys, offsetKey(offset)); got || !presumed[offset] {
			require.Equal(c, committed && !unreadable(offset), got, "offset %d of %s\n%s", offset, keys, report)
		}
	}
	c.requireKeysInTierAndOnDisks(keys)
}

// A hole of the only disk runs through intact and unreadable parts of the tier.
func TestAcceptedLossKeepsWhatTheTierCanRead(t *testing.T) {
	for seed := range uint64(*acceptedLossSeeds) {
		t.Run(fmt.Sprint("missing objects ", seed), func(t *testing.T) { holeAcrossMissingObjects(t, rand.New(rand.NewPCG(seed, 1))) })
		t.Run(fmt.Sprint("compacted object ", seed), func(t *testing.T) { holeInACompactedObject(t, rand.New(rand.NewPCG(seed, 2))) })
	}
}

// The segments of a follower do not end where the objects do.
func holeAcrossMissingObjects(t *testing.T, rng *rand.Rand) {
	withCompactedTier(t, 2, "min.insync.replicas=1 cleanup.policy=delete "+uploadSoon, func(c *cluster) {
		c.reorder(3, 2)
		var h transactionHistory
		h.write(c, rng, func(key string) string { return key + "=1" }, func() { time.Sleep(time.Duration(rng.IntN(3)/2) * 3 * time.Second) })
		c.putAndWait(time.Minute, "last=1")
		c.expectCommand(0, "reassign start t:0=2")
		time.Sleep(time.Minute)
		m := c.storedManifest("t")
		from := rng.IntN(len(h.committed) - 12)
		to := from + 3 + rng.IntN(9)
		sure := from + rng.IntN(to-from)
		missing := slices.DeleteFunc(slices.Clone(m.Objects[:len(m.Objects)-1]), func(o manifest.Object) bool {
			return rng.IntN(4) > 0 && (int64(sure) < o.Base || o.End <= int64(sure))
		})
		for _, o := range missing {
			require.NoError(c, c.bucket.Delete(c.Context(), []string{o.Key(m.Partition)}))
		}
		c.nodes[2].zeroOffsets(int64(from), int64(to))
		c.expectCommand(1, "tier check t --verify")
		h.requireOnlyLoss(c, func(offset int) bool {
			return from <= offset && offset < to &&
				slices.ContainsFunc(missing, func(o manifest.Object) bool { return o.Base <= int64(offset) && int64(offset) < o.End })
		})
	}, oneTransactionLog...)
}

func holeInACompactedObject(t *testing.T, rng *rand.Rand) {
	var h transactionHistory
	var from, to int
	withDiskBehindTheTier(t, func(c *cluster) doubleDamage {
		h.write(c, rng, halfBlock, func() {})
		from = rng.IntN(len(h.committed) - 8)
		to = from + 3 + rng.IntN(5)
		near := max(0, from-4+rng.IntN(8))
		return doubleDamage{from, to, offsetKey(near + slices.Index(h.committed[near:], true))}
	}, func(c *cluster, damaged object.Block) {
		h.requireOnlyLoss(c, func(offset int) bool {
			return max(from, int(damaged.Base)) <= offset && offset < min(to, int(damaged.End))
		})
	})
}
