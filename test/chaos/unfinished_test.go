package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

// electUnfinishedCopy elects a replica that has copied only the beginning of a compacted log. It lacks a value in favor of a record
// that it never got. A shorter replica still has that value, and no truncation would remove it.
func (c *chaos) electUnfinishedCopy(leader *kafka.Node) {
	const (
		// The leader answers one fetch of the new replica, and would then take days to pay for it. Its restart forgives the debt.
		throttle = "leader.replication.throttled.rate=1"
		configs  = compacted + "min.insync.replicas=1 segment.ms=3600000 leader.replication.throttled.replicas=*"
		// Only one record with this padding fits into a fetch, so the copy ends at a known offset.
		padding = 600_000
	)
	others := c.except(leader)
	if others[0] == c.survivor || c.coin() && others[1] != c.survivor { // only the second is never stopped
		slices.Reverse(others)
	}
	stale, copying := others[0], others[1]
	t := &topic{topicKind: topicKind{name: fmt.Sprint("unfinished-", c.step), partitions: 1, configs: configs}, c: c}
	t.create()
	id, l := partitionID{topic: t.name}, t.ledgers[0]
	c.assign(map[partitionID][]int32{id: {leader.ID, stale.ID}})
	// The gap must lie within a leader epoch, or the new replica would drop its only answer and ask for the epochs first.
	t.put("adam", "first", 0)
	t.put("alice", "superseded", 0)
	t.put("bob", "everywhere", 0)
	c.awaitHolds(stale, id.String(), "everywhere", true)
	c.stopOrKill(stale)
	t.put("carol", "last-copied", padding)
	copied := l.end
	t.put("dave", "beyond-the-fetch", padding)
	t.put("alice", "successor", 0)
	c.alter("", throttle, throttle)
	c.awaitCommand("compaction", "run", t.name)
	c.awaitHolds(leader, id.String(), "superseded", false)
	c.notef("  node %d begins to copy %s", copying.ID, id)
	c.startReassignment(map[partitionID][]int32{id: {leader.ID, stale.ID, copying.ID}})
	c.awaitHolds(copying, id.String(), "last-copied", true)

	c.stopOrKill(leader)
	c.start(stale)
	c.alter("", throttle, "")
	c.await("the unclean election", func(ctx context.Context) error {
		_, failure := c.command(ctx, "leader", "elect", t.name, "--unclean")
		all, err := c.partitions(ctx, copying)
		if err != nil || all[id].Leader != copying.ID {
			return errors.Join(failure, err, fmt.Errorf("%s has leader %d, want %d", id, all[id].Leader, copying.ID))
		}
		return nil
	})
	c.start(leader)
	l.entries, l.end = slices.DeleteFunc(l.entries, func(e entry) bool { return e.key == "alice" || e.offset >= copied }), copied
	c.must(t.connectProducer())
	t.put("erin", "after-the-election", 0)
	t.judgeReplicas("after the election")
	strays := id.String() + ".*-stray"
	c.awaitHolds(stale, strays, "superseded", true)
	c.awaitHolds(leader, strays, "successor", true)
	c.await("the report of the loss", func(ctx context.Context) error {
		want := fmt.Sprintf("%s on broker %d (offsets from %d on, and earlier values of their keys", id, copying.ID, copied)
		if out, _ := c.command(ctx, "health"); !strings.Contains(out, want) { // it fails for a minute, and only warns after that
			return fmt.Errorf("kbroker health does not say %q:\n%s", want, out)
		}
		return nil
	})

	t.producer.Close()
	t.delete()
	for _, n := range c.nodes {
		for _, disk := range disks(n) {
			c.remove(disk, strays)
		}
		if n != c.survivor && len(c.glob(disks(n)[0], dataloss.FileName)) > 0 { // or the next check of health would wait for that minute
			c.whileDown(n, func() { c.remove(disks(n)[0], dataloss.FileName) })
		}
	}
}

// put writes one record in a batch of its own. The padding is in a header, so that no failure prints it.
func (t *topic) put(key, value string, padding int) {
	r := kgo.KeyStringRecord(key, value)
	r.Headers = []kgo.RecordHeader{{Key: "padding", Value: make([]byte, padding)}}
	t.c.must(t.producer.ProduceSync(t.c.ctx, r).FirstErr())
	t.c.must(t.enter([]*kgo.Record{r}, true))
}
