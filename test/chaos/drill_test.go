package chaos

import (
	"context"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// restoreDrill recovers a cluster from the disks of one node, beside the original and with its store. The copy must serve what was
// acknowledged before. It then writes to the tiered topics and deletes them, which the original must not notice.
func (c *chaos) restoreDrill(n *kafka.Node) {
	t := c.topic("tiered")
	var end int64
	c.paused(func() {
		end = t.end(0)
		c.await("the node to have all records", func(ctx context.Context) error { return t.check(ctx, n) })
		c.stop(n)
	})
	drill, err := c.workspace.PrepareCopy(c.ctx, kafka.Options{Binary: c.binary}, n.ID, disks(n)...)
	c.must(err)
	defer drill.Close()
	c.start(n)
	copied := drill.Nodes()[0]
	c.must(copied.Configure(append(slices.Clone(nodeSettings), "remote.log.storage.url=file://"+filepath.Join(c.dir, "store"))...))
	c.must(copied.Start(c.ctx))
	run := func(line string) {
		c.await("the copy to do "+line, func(ctx context.Context) error {
			cmd := kafka.Command(ctx, c.binary, append(strings.Fields(line), "--bootstrap", copied.Addr)...)
			cmd.Stdin = strings.NewReader("of the drill\n")
			return kafka.Run(cmd, io.Discard)
		})
	}
	run("config alter broker default --set min.insync.replicas=1")
	c.paused(func() {
		c.await("the records of the copy", func(ctx context.Context) error { return t.checkCopy(ctx, copied, end) })
	})
	run("produce tiered")
	c.progress()
	run("topic delete tiered tiered-compacted")
	c.linger()
}

// checkCopy compares what another cluster serves below an offset with the ledger.
func (t *topic) checkCopy(ctx context.Context, n *kafka.Node, end int64) error {
	client, err := t.c.connect(kgo.SeedBrokers(n.Addr))
	if err != nil {
		return err
	}
	defer client.Close()
	v, err := t.readWith(ctx, client, n, 0, end)
	if err != nil {
		return err
	}
	l := *t.ledgers[0]
	acknowledged, _ := search(l.entries, end)
	served, _ := search(v.entries, end)
	l.entries, v.entries = l.entries[:acknowledged], v.entries[:served]
	return l.judge(v, t.policy)
}
