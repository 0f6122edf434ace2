package powercut

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// unsyncedTransactions returns workloads whose transactions write to topics that have opted out, beside topics with these settings.
func (c *cluster) unsyncedTransactions(settings ...string) (workloads []workload) {
	for prefix, oldProtocol := range map[string]bool{"": false, "old-": true} {
		workloads = append(workloads, c.exactlyOnceCopy(prefix+"copy", oldProtocol), c.overlapping(prefix+"overlapping", settings, oldProtocol))
	}
	return workloads
}

// copiesPerCut bounds the input that a copier takes between two cuts.
const copiesPerCut = 150

// copier is an exactly-once job between two topics that have opted out. It copies one record in each transaction.
type copier struct {
	transactor
	// resumed is the group's offset after the last cut.
	resumed int64
}

func (c *cluster) exactlyOnceCopy(name string, oldProtocol bool) workload {
	in, out := c.unsyncedTopic(name, 1), c.unsyncedTopic(name+"-output", 1)
	x := &copier{transactor: transactor{topic: out, position: position{topic: in, group: name}, oldProtocol: oldProtocol}}
	return workload{topic: in, options: transactional(name, oldProtocol), prepare: inOrder(out.create, x.writeInput), round: x.copyNext, check: x.compare}
}

// writeInput ends as if the kernel had written the input back long ago.
func (x *copier) writeInput(ctx context.Context, _ *kgo.Client) error {
	in := x.position.topic
	x.input = in.spread(copiesPerCut * *cutCount)
	err := in.write(ctx, in.c.connect(ctx), x.input...)
	for _, d := range in.c.disks {
		err = cmp.Or(err, exec.CommandContext(ctx, "sync", "-f", d.Dir).Run())
	}
	return err
}

func (x *copier) copyNext(ctx context.Context, cl *kgo.Client) error {
	if x.number == x.resumed+copiesPerCut {
		return nil
	}
	return inOrder(x.open, x.commit)(ctx, cl)
}

// compare restarts the job. On every node, its output must be the input below the group's offset.
func (x *copier) compare(ctx context.Context, cl *kgo.Client) error {
	c := x.topic.c
	plain := c.connect(ctx)
	if err := cmp.Or(x.identify(ctx, cl), x.position.check(ctx, plain)); err != nil {
		return err
	}
	x.number, x.resumed = x.position.acknowledged, x.position.acknowledged
	for _, n := range c.Nodes() {
		in, inErr := x.position.topic.entries(ctx, plain, n.ID)
		out, outErr := x.topic.entries(ctx, plain, n.ID)
		if err := cmp.Or(inErr, outErr); err != nil {
			return err
		}
		if len(in) != len(x.input) || !slices.Equal(in[:x.number], out) {
			return kit.Wrongf("the group has consumed %d of %d records, which differ from the %d in the output of node %d", x.number, len(in), len(out), n.ID)
		}
	}
	return nil
}

// entries returns the committed records of the first partition on a node, once no transaction is open below the leader's end.
func (t *topic) entries(ctx context.Context, cl *kgo.Client, node int32) (all []entry, err error) {
	var served view
	err = retry(ctx, func() error {
		ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, t.name)
		if err = cmp.Or(err, ends.Error()); err == nil {
			served, err = read(ctx, &audit.Replica{Client: cl, Topic: t.name, TopicID: t.id, Broker: node}, ends[t.name][0].Offset)
		}
		return err
	})
	for _, offset := range served.offsets() {
		all = append(all, served[offset])
	}
	return all, err
}

// overlapping commits a transaction over both kinds of topics while another is open in the unsynced one. If the cut took only the
// marker of the outer transaction, that would hide the inner one's records there.
func (c *cluster) overlapping(name string, settings []string, oldProtocol bool) workload {
	synced, unsynced := c.newTopic(name, 1, settings...), c.unsyncedTopic(name+"-unsynced", 1)
	ids := []string{name + "-inner", name + "-outer"}
	begin := func(ctx context.Context, id string, records ...*kgo.Record) (*kgo.Client, error) {
		cl := c.connect(ctx, transactional(id, oldProtocol)...)
		return cl, cmp.Or(new(transactor).identify(ctx, cl), cl.BeginTransaction(), cl.ProduceSync(ctx, records...).FirstErr())
	}
	late := func(ctx context.Context, _ *kgo.Client) error {
		clicks, payment := unsynced.spread(2), synced.newRecord(0, smallValue)
		outer, outerErr := begin(ctx, ids[1], clicks[0])
		inner, innerErr := begin(ctx, ids[0], clicks[1], payment)
		if err := cmp.Or(outerErr, innerErr); err != nil {
			return fmt.Errorf("begin a transaction: %w", err)
		}
		for i, cl := range []*kgo.Client{inner, outer} {
			if err := cl.EndTransaction(ctx, kgo.TryCommit); err != nil {
				return fmt.Errorf("commit: %w", err)
			}
			if err := awaitCompletion(ctx, cl, ids[i]); err != nil {
				return err
			}
		}
		return cmp.Or(unsynced.promise(clicks...), synced.promise(payment))
	}
	return workload{topic: synced, prepare: unsynced.create, late: late, check: inOrder(synced.check, unsynced.check)}
}

// awaitCompletion returns when the coordinator would not write the markers of a producer's commit again.
func awaitCompletion(ctx context.Context, cl *kgo.Client, id string) error {
	return retry(ctx, func() error {
		described, err := kadm.NewClient(cl).DescribeTransactions(ctx, id)
		if state := described[id].State; err == nil && state != "CompleteCommit" {
			return fmt.Errorf("the transaction of %s is in the state %q", id, state)
		}
		return err
	})
}
