package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

// restoreBeside runs restoreInTransaction on a second cluster. A restore in place of the first would lose what the workloads have
// written since the backup. A recovered copy is no substitute, because only disks that are put back look like an ordinary restart.
func (c *chaos) restoreBeside(*kafka.Node) {
	commit := c.coin()
	name := map[bool]string{true: "commit", false: "abort"}[commit]
	c.notef("  %s a transaction after the backup of a second cluster", name)
	if !c.t.Run(name, func(t *testing.T) {
		second := startCluster(t, c.workspace, c.seed, fmt.Sprint("seed-", c.seed, "-restore"))
		second.step, second.rng = c.step, c.rng
		second.restoreInTransaction(commit)
	}) {
		c.must(errors.New("the restore of the second cluster has failed"))
	}
}

// restoreInTransaction restores a backup in which a transaction is open, after the tier has got its outcome but not its marker.
func (c *chaos) restoreInTransaction(commit bool) {
	// Only their size rolls the segments, so the one with the marker is never uploaded.
	const configs = "remote.storage.enable=true internal.segment.bytes=500 segment.ms=3600000"
	t := &topic{topicKind: topicKind{name: "restored", partitions: 1, configs: configs, transactional: true}, c: c}
	t.create()
	end, open := t.beginTransaction()
	c.must(t.enter(open, commit))
	first, last := open[0], open[len(open)-1]

	c.notef("  back up with offsets %d to %d open", first.Offset, last.Offset)
	c.eachStoppedDisk(c.stop, func(dir string) error { return copyTree(dir, dir+".backup") })
	end.Commit = commit
	c.must(t.endTransaction(end))
	c.awaitManifest("the upload of the transaction", t.name, func(_ context.Context, m *manifest.Manifest) (bool, error) {
		return m.End > first.Offset && m.End <= last.Offset+1, nil
	})
	c.notef("  restore")
	c.eachStoppedDisk(c.kill, func(dir string) error { return errors.Join(os.RemoveAll(dir), os.Rename(dir+".backup", dir)) })
	c.connectAdmin()
	c.must(t.connectProducer())

	// The coordinator has the transaction as open, and is asked for the other outcome. It must not acknowledge a commit.
	end.Commit = !commit
	c.await("an answer to the former producer", func(ctx context.Context) error {
		resp, err := end.RequestWith(ctx, c.client)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		switch {
		case end.Commit && err == nil:
			return wrongf("the commit of a transaction that the tier has aborted is acknowledged")
		case !errors.Is(err, kerr.ProducerFenced):
		case end.Commit || c.hasLogged("it is from before a restore, and the tier has ended it"): // That may come before the abort.
			return nil
		default:
			return wrongf("the producer is fenced, although the coordinator has not learned the tier's outcome")
		}
		return err
	})
	next, err := t.transact(true)
	c.must(err)
	c.must(t.enter(next, true))
	t.judgeReplicas("after the restore")
	for _, n := range c.nodes {
		c.awaitHolds(n, t.name+"-0", string(first.Value), true) // so the answers have come from the disks
	}
	c.crashAll(nil)()
	t.judgeReplicas("after a crash")
	const dropped = "remote.upload.interval.ms=1000 local.retention.ms=1000"
	c.alter(t.name, dropped, dropped)
	for _, n := range c.nodes {
		c.awaitHolds(n, t.name+"-0", t.name, false) // every value has the topic's name
	}
	t.judgeReplicas("from the tier")
	c.awaitCommand("health")
}

func (c *chaos) hasLogged(text string) bool {
	return slices.ContainsFunc(c.nodes, func(n *kafka.Node) bool { return strings.Contains(n.Output(), text) })
}

// beginTransaction fills more than a segment in a transaction, and returns the request that would end it.
func (t *topic) beginTransaction() (end *kmsg.EndTxnRequest, records []*kgo.Record) {
	id, epoch, err := t.producer.ProducerID(t.c.ctx)
	t.c.must(errors.Join(err, t.producer.BeginTransaction()))
	for range 4 {
		more, err := t.produce()
		t.c.must(err)
		records = append(records, more...)
	}
	return &kmsg.EndTxnRequest{TransactionalID: t.name, ProducerID: id, ProducerEpoch: epoch}, records
}

// eachStoppedDisk ends all nodes, visits their disks and starts them again.
func (c *chaos) eachStoppedDisk(end func(*kafka.Node), visit func(dir string) error) {
	for _, n := range c.nodes {
		end(n)
	}
	for _, n := range c.nodes {
		for _, dir := range disks(n) {
			c.must(visit(dir))
		}
	}
	c.start(c.nodes...)
}
