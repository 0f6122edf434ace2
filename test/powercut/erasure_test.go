package powercut

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition"
)

const secret = "a record to erase"

// cutAroundErasures erases a record below the durable point of a synced log, while the journal still has it. The power fails in turn
// during the pass, and after it with a new point. Neither a point nor a replay may bring the record back or lose another.
func (c *cluster) cutAroundErasures() {
	for _, n := range c.Nodes() {
		require.NoError(c.t, n.Configure("log.flush.offset.checkpoint.interval.ms=300", fmt.Sprint("log.index.interval.bytes=", pointIndexInterval),
			"record.erasure.enable=true", "log.cleaner.io.max.bytes.per.second=500000"))
	}
	t := c.newTopic("points", 1)
	workloads := []workload{writer(t, func(t *topic) []*kgo.Record { return t.spread(10) })}
	c.start()
	require.NoError(c.t, t.create(c.t.Context(), nil))
	interrupted, resumed := 0, 0
	for cut := 1; cut <= *cutCount; cut++ {
		victim, duringPass := t.writeSecret(), cut%2 == 1
		c.cutUnderLoad(workloads, func() {
			c.awaitAdvance()
			if t.erase(victim); duringPass {
				c.awaitRewrite(cut%4 == 3)
				return
			}
			c.awaitErasure()
			c.awaitAdvance()
		}, false)
		interrupted += len(c.filesWithSecret("*"))
		for _, d := range c.disks {
			pointsUsed := compareWithFullScans(c.t, logDir(d))
			progress, err := partition.StoredErasure(vfs.OS{}, filepath.Join(logDir(d), "points-0"))
			if require.NoError(c.t, err); !duringPass { // So no further pass could hide a record that the start brings back.
				require.Greater(c.t, progress.Below, victim.First)
				resumed += pointsUsed
			}
		}
		c.start()
		c.each(workloads, fmt.Sprint("after cut ", cut), func(w workload) step { return w.check })
		c.awaitErasure()
	}
	require.Positive(c.t, interrupted, "no pass was interrupted, so the cuts prove nothing")
	require.True(c.t, resumed > 0 || *cutCount == 1, "no start has used a point from after a pass")
}

// writeSecret puts a record between two others, and takes it out of the ledger. A large record makes the pass over its segment last.
func (t *topic) writeSecret() erased.Range {
	ctx, cancel := context.WithTimeout(t.c.t.Context(), patience)
	defer cancel()
	cl, records := t.c.connect(ctx), t.spread(3)
	records[1].Value = []byte(secret)
	require.NoError(t.c.t, t.write(ctx, cl, t.newRecord(0, 300_000)))
	require.NoError(t.c.t, t.write(ctx, cl, records...))
	offset := records[1].Offset
	delete(t.ledgers[0].promised, offset)
	from := map[string]map[int32]kgo.Offset{t.name: {0: kgo.NewOffset().At(offset)}}
	fetched := t.c.connect(ctx, kgo.ConsumePartitions(from)).PollRecords(ctx, 1)
	require.NoError(t.c.t, fetched.Err())
	return erased.Range{First: offset, Last: offset, Epoch: fetched.Records()[0].LeaderEpoch}
}

func (t *topic) erase(r erased.Range) {
	ctx, cancel := context.WithTimeout(t.c.t.Context(), patience)
	defer cancel()
	eraser := admin.NewEraser(t.c.connect(ctx))
	defer eraser.Close()
	require.NoError(t.c.t, eraser.Erase(ctx, t.name, model.UUID(t.id), 0, []erased.Range{r}, ""))
}

// awaitRewrite returns while a node copies the segment. With swapping it waits until the copy is written, and the swap is under way.
func (c *cluster) awaitRewrite(swapping bool) {
	pattern := filepath.Join(logDir(c.disks[rand.N(len(c.disks))]), "points-0", "*.log.cleaned")
	require.Eventually(c.t, func() bool {
		if copies, _ := filepath.Glob(pattern); len(copies) > 0 {
			info, err := os.Stat(copies[0])
			return !swapping || err != nil || info.Size() > 0
		}
		return len(c.filesWithSecret("*.log")) == 0
	}, patience, time.Millisecond, "no pass begins")
	time.Sleep(rand.N(10 * time.Millisecond))
}

func (c *cluster) awaitErasure() {
	require.Eventually(c.t, func() bool { return len(c.filesWithSecret("*")) == 0 }, patience, retryPause, "the erased record stays in the log")
}

func (c *cluster) filesWithSecret(pattern string) (found []string) {
	for _, d := range c.disks {
		paths, _ := filepath.Glob(filepath.Join(logDir(d), "points-0", pattern))
		for _, path := range paths {
			if content, err := os.ReadFile(path); err != nil || bytes.Contains(content, []byte(secret)) { // It may just have been renamed.
				found = append(found, path)
			}
		}
	}
	return found
}
