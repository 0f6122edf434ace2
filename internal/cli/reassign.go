package cli

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/balancer"
	"github.com/kbroker/kbroker/internal/admin/moves"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func reassignCommand(o command.Options) *cobra.Command {
	return command.Group("reassign", "Reassign partitions to other brokers, or change their replication factor",
		reassignPlan(o), reassignStart(o), reassignStatus(o), reassignWait(o), reassignCancel(o))
}

func reassignPlan(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "plan TOPIC...", Short: "Plan the smallest reassignment that puts topics on certain brokers or changes their " +
			"replication factor",
		Args: command.Args(1, -1, "the names of the topics"),
		Example: "  kbroker reassign plan orders --brokers 4,5,6\n" +
			"  kbroker reassign plan orders --replication-factor 3 --json | kbroker reassign start -",
	}
	m := newPlanner(o, c)
	m.Complete(c, -1, command.TopicNames)
	brokers := c.Flags().StringArray("brokers", nil, "`ids` of the only brokers that may have replicas, separated by commas")
	factor := c.Flags().IntP("replication-factor", "r", 0, "the new `number` of replicas")
	c.RunE = func(c *cobra.Command, topics []string) error {
		ids, err := parseIDs("broker id", *brokers...)
		switch {
		case err != nil:
			return err
		case *factor < 0, *factor == 0 && len(ids) == 0:
			return command.UsageOf(c,
				errors.New("want --brokers, or a --replication-factor of 1 or more; kbroker balance evens out the load"))
		}
		p, err := m.propose(c.Context(),
			moves.Goal{Topics: topics, Brokers: ids, Options: balancer.Options{ReplicationFactor: *factor, OnlyRequired: true}})
		switch {
		case err != nil:
			return err
		case len(p.Obstacles) > 0: // a pipe would carry out half a plan
			return obstacles(p)
		}
		m.measure(c.Context(), p)
		if *factor > 1 && len(p.Moves) > 0 {
			m.warnOfNoSpareReplica(c.Context(), topics, *factor)
		}
		if err := m.showProposal(p); err != nil || len(p.Moves) == 0 || m.JSON {
			return err
		}
		return output.Say(m.Err, "nothing was changed; --json writes the plan for kbroker reassign start")
	}
	return c
}

// warnOfNoSpareReplica names the topics that would need all their replicas for a write. A topic with three replicas gets
// min.insync.replicas=2 by default, so its owner may not know of that value when lowering the factor to 2.
func (m *mover) warnOfNoSpareReplica(ctx context.Context, topics []string, factor int) {
	const key = "min.insync.replicas"
	_ = m.Ask(ctx, func(ctx context.Context, a *admin.Client) error { // A plan needs no permission to read configs.
		found, err := a.Configs(ctx, admin.ConfigQuery{Type: kmsg.ConfigResourceTypeTopic, Names: topics, Keys: []string{key}})
		for _, topic := range topics {
			if n, _ := strconv.Atoi(admin.ConfigValues(found[topic])[key]); n >= factor {
				m.Warnf("warning: %s has %s=%d, so writes with acks=all will fail whenever one of its brokers restarts; "+
					"'kbroker topic alter %[1]s -c %[2]s=%[4]d' lowers that", topic, key, n, factor-1)
			}
		}
		return err
	})
}

func reassignStart(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "start FILE | TOPIC:PARTITION=BROKER,...", Short: "Start a throttled reassignment, and wait for it",
		Long: "Reassign partitions, wait for them and remove the throttle. FILE is a plan in JSON, from kbroker or from\n" +
			"kafka-reassign-partitions; - is standard input. The first broker of a list becomes the leader.",
		Example:           "  kbroker reassign start plan.json --throttle 100MiB\n  kbroker reassign start orders:0=2,3,4 orders:1=3,4,2",
		Args:              command.Args(1, -1, "a plan file, or assignments such as orders:0=2,3,4"),
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault),
	}
	m := newMover(o, c)
	dryRun := c.Flags().Bool("dry-run", false, "only check and show the reassignment")
	c.RunE = func(c *cobra.Command, texts []string) error {
		wanted, err := readAssignments(texts, m.In)
		if err != nil {
			return err
		}
		var p *moves.Proposal
		err = m.Ask(c.Context(), func(ctx context.Context, a *admin.Client) (err error) {
			p, err = moves.ProposeAssignments(ctx, a, wanted)
			return err
		})
		if err != nil {
			return err
		}
		m.measure(c.Context(), p)
		if *dryRun {
			return m.showProposal(p)
		}
		return m.execute(c.Context(), p)
	}
	return c
}

func reassignStatus(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "status", Aliases: []string{"list"}, Short: "Show the progress of the ongoing reassignments",
		Args: command.Args(0, 0, "no argument"),
	}
	r := o.Remote(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			moving, err := moves.Reassignments(ctx, a)
			switch {
			case err != nil:
				return err
			case r.JSON:
				return output.WriteJSON(r.Out, moving)
			case len(moving) == 0:
				return output.Say(r.Err, "no partition is moving")
			}
			lists.SortStableFunc(moving, func(a, b moves.Reassignment) int { return admin.CompareTopics(a.Topic, b.Topic) })
			tab := output.NewTable(r.Out, "PARTITION", "TARGET", "ADDING", "REMOVING", "COPIED", "OF", "PROGRESS")
			for _, m := range moving {
				progress := fmt.Sprint(100*(m.CopiedBytes+m.ComparedBytes)/max(1, m.Bytes+m.CompareBytes), "%")
				if left := m.CompareBytes - m.ComparedBytes; left > 0 {
					progress += fmt.Sprintf(", %s left to compare", output.Size(left))
				}
				if m.Queued {
					progress = "waits for its turn"
				}
				tab.Row(m.Key(), m.Target, m.Adding, m.Removing, output.Size(m.CopiedBytes), output.Size(m.Bytes), progress)
			}
			return tab.Flush()
		})
	}
	return c
}

// movesUnderWay returns the moves of a set of partitions.
func movesUnderWay(ctx context.Context, a *admin.Client, in kadm.TopicsSet) (underWay []balancer.Move, err error) {
	moving, err := moves.Reassignments(ctx, a)
	for _, m := range moving {
		if in.Lookup(m.Topic, m.Partition) {
			underWay = append(underWay, m.Move())
		}
	}
	return underWay, err
}

func namesOfMoves(moves []balancer.Move) []string {
	names := make([]string, len(moves))
	for i, m := range moves {
		names[i] = m.Key().String()
	}
	return names
}

func reassignWait(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "wait", Short: "Wait for the ongoing reassignments, and remove the throttle of those that have ended",
		Args:    command.Args(0, 0, "no argument"),
		Example: "  kbroker reassign wait\n  kbroker reassign wait --throttle 200MiB     # speeds them up",
	}
	r := o.Remote(c)
	var throttle command.ByteRate
	c.Flags().Var(&throttle, "throttle", "change the "+command.ThrottleUsage)
	c.RunE = func(c *cobra.Command, _ []string) error {
		if c.Flags().Changed("throttle") && throttle == 0 {
			throttle = math.MaxInt64
		}
		var underWay []balancer.Move
		err := askAbout(c.Context(), r, nil, func(ctx context.Context, a *admin.Client, in kadm.TopicsSet) (err error) {
			if underWay, err = movesUnderWay(ctx, a, in); err != nil {
				return err
			}
			return errors.Join(moves.ClearThrottle(ctx, a, nil), moves.Throttle(ctx, a, underWay, int64(throttle)))
		})
		if err == nil && len(underWay) > 0 {
			err = awaitMoves(c.Context(), r, &moves.Mover{Moves: underWay})
		}
		switch {
		case err != nil:
			return err
		case r.JSON:
			return output.WriteJSON(r.Out, map[string]any{"moved": namesOfMoves(underWay)})
		case len(underWay) == 0:
			return output.Say(r.Err, "no partition is moving, and no throttle of a move is left")
		}
		return nil
	}
	return c
}

func reassignCancel(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use:   "cancel [" + partitionsForm + "...]",
		Short: "Cancel reassignments, which returns the partitions to their former replicas, and remove their throttle",
	}
	r := o.Remote(c)
	r.Complete(c, -1, command.TopicNames)
	every := c.Flags().Bool("all", false, "cancel every reassignment")
	c.RunE = func(c *cobra.Command, texts []string) error {
		if *every == (len(texts) > 0) {
			return command.UsageOf(c, errors.New("want either topics or --all"))
		}
		return askAbout(c.Context(), r, texts, func(ctx context.Context, a *admin.Client, in kadm.TopicsSet) error {
			underWay, err := movesUnderWay(ctx, a, in)
			if err != nil {
				return err
			}
			cancelled, err := moves.Cancel(ctx, a, underWay)
			if err == nil && *every {
				err = moves.ClearThrottle(ctx, a, nil) // of the moves that had ended
			}
			return showChanged(r, "cancelled", "cancelled the move of", namesOfMoves(cancelled), err)
		})
	}
	return c
}
