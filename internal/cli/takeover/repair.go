package takeover

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/internal/takeover/repair"
)

// repairFlags holds the flags of takeover mend.
type repairFlags struct {
	*command.Remote
	throttle              *command.ByteRate
	topics, sources       []string
	acceptLikely, perform bool
	saveDir               string
	readThrottle          *command.ByteRate
}

func repairCommand(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "mend", Aliases: []string{"repair"},
		Short: "Repair the replicas that Apache Kafka's compaction has damaged; also available as kbroker takeover repair",
		Long: "Audit the compacted topics, and show which replicas are wrong and where they would be copied from. With --execute a\n" +
			"correct replica becomes the leader, and each wrong one is removed, added again and audited. This works on Apache Kafka,\n" +
			"on kbroker and during a takeover. After an interruption, run it again from any machine.\n\n" +
			"Before a log is deleted, the values that only it has are saved in a file that kbroker produce --format json reads.\n\n" +
			"The exit code is 0 if all replicas agree, and 1 if something is left to repair.",
		Example: "  kbroker takeover repair\n  kbroker takeover repair --execute --from orders-3=2",
		Args:    command.Args(0, 0, "no argument; --topic names topics"),
	}
	m := &repairFlags{Remote: o.Remote(c), throttle: command.ThrottleFlag(c)}
	c.Flags().StringSliceVar(&m.topics, "topic", nil, "repair only this `topic`, repeatable (default all compacted topics)")
	c.Flags().StringSliceVar(&m.sources, "from", nil,
		"`TOPIC-PARTITION=BROKER`: if the replicas differ, keep this one and copy all others from it; repeatable")
	c.Flags().BoolVar(&m.acceptLikely, "accept-likely", false,
		"also repair where it is only likely, not certain, which replica is wrong")
	c.Flags().BoolVar(&m.perform, "execute", false, "make the repairs")
	c.Flags().StringVar(&m.saveDir, "save-dir", ".", "`directory` for the values that a repair removes")
	m.readThrottle = command.ReadThrottleFlag(c)
	c.RunE = func(c *cobra.Command, _ []string) error { return m.run(c.Context()) }
	return c
}

var sourceChoice = regexp.MustCompile(`^\s*(\S+)-(\d+)\s*=\s*(\d+)\s*$`)

func (m *repairFlags) choices() (repair.Choices, error) {
	c := repair.Choices{AcceptLikely: m.acceptLikely, Sources: map[model.TopicPartition]int32{}}
	for _, text := range m.sources {
		wrong := command.Usagef("--from %q: want TOPIC-PARTITION=BROKER once for a partition, such as orders-3=2", text)
		parts := sourceChoice.FindStringSubmatch(text)
		if parts == nil {
			return c, wrong
		}
		partition, partitionErr := strconv.ParseInt(parts[2], 10, 32)
		broker, brokerErr := strconv.ParseInt(parts[3], 10, 32)
		tp := model.TopicPartition{Topic: parts[1], Partition: int32(partition)}
		if _, twice := c.Sources[tp]; twice || partitionErr != nil || brokerErr != nil {
			return c, wrong
		}
		c.Sources[tp] = int32(broker)
	}
	return c, nil
}

func (m *repairFlags) run(ctx context.Context) error {
	choices, err := m.choices()
	if err != nil {
		return err
	}
	cl, err := m.Connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	note := func(sentence string) { _ = output.Say(m.Err, "%s", sentence) } // a repair must not stop halfway for a lost line
	mender := &repair.Repairer{
		Client: admin.New(cl), Choices: choices, Throttle: int64(*m.throttle), ReadThrottle: int64(*m.readThrottle),
		Timeout: m.Timeout, Step: note, Save: m.save,
	}
	mender.Client.Warn = note
	defer command.CollectOften()()
	plan, err := planRepairs(ctx, m.Remote, mender, m.topics)
	if err != nil {
		return err
	}
	if err := m.show(plan); err != nil {
		return err
	}
	for ; m.perform && len(plan.Repairs) > 0; plan.Repairs = plan.Repairs[1:] {
		if err := mender.Execute(ctx, plan.Repairs[0]); err != nil {
			note("a partition may lack a replica until kbroker takeover repair --execute has run again")
			return command.Explain(err)
		}
		note(plan.Repairs[0].Key().String() + ": repaired")
	}
	if len(plan.Repairs) > 0 {
		note("nothing was changed; --execute makes the repairs")
	}
	if plan.Err() != nil {
		return &command.ExitError{Code: command.ExitFailed}
	}
	return nil
}

// planRepairs compares the replicas of the named topics, or else of all compacted ones, and shows its progress. It changes nothing.
func planRepairs(ctx context.Context, r *command.Remote, mender *repair.Repairer, topics []string) (*repair.Plan, error) {
	partitions, err := mender.Client.AuditScope(ctx, topics...)
	if err != nil {
		return nil, command.Explain(err)
	}
	if err := noteRemovedBrokers(ctx, mender.Client, partitions); err != nil {
		return nil, command.Explain(err)
	}
	bar := command.NewAuditProgress(r.Err, partitions)
	defer bar.Clear()
	mender.Read = bar.Add
	plan, err := mender.Plan(ctx, partitions)
	return plan, command.Explain(err)
}

// noteRemovedBrokers fills in the replicas whose brokers are no longer registered.
func noteRemovedBrokers(ctx context.Context, a *admin.Client, partitions []audit.Partition) error {
	if !slices.ContainsFunc(partitions, func(p audit.Partition) bool { return len(p.Offline) > 0 }) {
		return nil
	}
	cluster, err := a.Cluster(ctx)
	if err != nil {
		return err
	}
	for i := range partitions {
		for _, id := range partitions[i].Replicas {
			if b := cluster.Broker(id); b != nil && b.State == admin.BrokerUnregistered {
				partitions[i].Removed = append(partitions[i].Removed, id)
			}
		}
	}
	return nil
}

// requireAgreement returns an error unless the replicas of all compacted topics were compared and agree.
func requireAgreement(ctx context.Context, r *command.Remote, cl *kgo.Client, throttle command.ByteRate) error {
	plan, err := planRepairs(ctx, r, &repair.Repairer{Client: admin.New(cl), ReadThrottle: int64(throttle)}, nil)
	if err != nil {
		return err
	}
	return plan.Err()
}

// save implements repair.Repairer.Save.
func (m *repairFlags) save(tp model.TopicPartition, broker int32, read func(add func(*kgo.Record) error) error) error {
	file := newSavedValues(m.saveDir, tp, broker)
	if err := errors.Join(read(file.add), file.close()); err != nil || file.count == 0 {
		return err
	}
	return output.Say(m.Err, "%s: warning: the copy removes %s that only broker %d has. Should they be right, restore them with:"+
		" kbroker produce %s --format json < %s", tp, output.Plural(file.count, "value"), broker, tp.Topic, shellWord(file.path))
}

func (m *repairFlags) show(plan *repair.Plan) error {
	if m.JSON {
		return output.WriteJSON(m.Out, plan)
	}
	var b strings.Builder
	for _, r := range plan.Repairs {
		lines := append([]string{repairHeadline(&r)}, r.Reasons...)
		switch {
		case r.RefusesWrites:
			lines = append(lines, "writes with acks=all fail during the copy, unless min.insync.replicas is lowered first")
		case len(r.Spare) > 0:
			lines = append(lines, fmt.Sprintf("broker %s holds an extra copy meanwhile", output.JoinInts(r.Spare)))
		case len(r.Replicas) == 2:
			lines = append(lines, fmt.Sprintf("broker %d has the only copy meanwhile", r.Source))
		}
		fmt.Fprintln(&b, strings.Join(lines, "\n  "))
	}
	for _, u := range plan.Undecided {
		fmt.Fprintf(&b, "%s: undecided: %s\n  %s\n", u.Key(), u.Remedy, strings.Join(u.Reasons, "\n  "))
	}
	if plan.Err() == nil {
		fmt.Fprintln(&b, "all replicas agree")
	}
	fmt.Fprintln(&b, "what cannot be known: damage that all replicas share, and what clients have read from a wrong replica")
	return output.Text(m.Out, b.String())
}

func repairHeadline(r *repair.Repair) string {
	if len(r.Wrong) == 0 {
		return fmt.Sprintf("%s: return to the replicas %s", r.Key(), output.JoinInts(r.Replicas))
	}
	return fmt.Sprintf("%s: copy anew on broker %s, from broker %d", r.Key(), output.JoinInts(r.Wrong), r.Source)
}
