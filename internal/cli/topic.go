package cli

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func topicCommand(o command.Options) *cobra.Command {
	return command.Group("topic", "Create, list, describe, alter and delete topics",
		topicCreate(o), topicList(o), topicDescribe(o), topicAlter(o), topicDelete(o), topicDeleteRecords(o))
}

func topicCreate(o command.Options) *cobra.Command {
	var (
		partitions  int32
		replicas    int16
		configs     []string
		ifNotExists bool
	)
	c := &cobra.Command{
		Use: "create TOPIC...", Short: "Create topics", Args: command.Args(1, -1, "the names of the topics"),
		Example: "  kbroker topic create orders --partitions 3 --config retention.ms=3600000",
	}
	r := o.Remote(c)
	c.Flags().Int32Var(&partitions, "partitions", -1, "number of partitions; -1 is the cluster's default")
	c.Flags().Int16Var(&replicas, "replication-factor", -1, "number of replicas; -1 is the cluster's default")
	c.Flags().StringArrayVar(&configs, "config", nil, "configuration key=value, repeatable")
	c.Flags().BoolVar(&ifNotExists, "if-not-exists", false, "topics that exist already are no error")
	c.RunE = func(c *cobra.Command, names []string) error {
		pairs, err := command.ParsePairs("config", configs)
		if err != nil {
			return err
		}
		values := map[string]*string{}
		for _, p := range pairs {
			values[p[0]] = &p[1]
		}
		spec := admin.NewTopic{Partitions: partitions, ReplicationFactor: replicas, Configs: values, IfNotExists: ifNotExists}
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			created, err := a.CreateTopics(ctx, spec, names...)
			if created == nil {
				return err
			}
			return errors.Join(err, showCreated(r, created))
		})
	}
	return c
}

func showCreated(r *command.Remote, created []admin.CreatedTopic) error {
	if r.JSON {
		return output.WriteJSON(r.Out, created)
	}
	var errs []error
	for _, t := range created {
		if t.Existed {
			errs = append(errs, output.Say(r.Out, "topic %s exists already", t.Topic))
			continue
		}
		errs = append(errs, output.Say(r.Out, "created topic %s with %s on %s", t.Topic, output.Plural(int(t.Partitions), "partition"),
			output.Plural(int(t.Replicas), "replica")))
	}
	return errors.Join(errs...)
}

func topicList(o command.Options) *cobra.Command {
	var internal bool
	c := &cobra.Command{Use: "list", Short: "List topics", Args: command.Args(0, 0, "no argument")}
	r := o.Remote(c)
	c.Flags().BoolVar(&internal, "internal", false, "list topics that the cluster keeps for itself too")
	c.RunE = func(c *cobra.Command, _ []string) error {
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			topics, err := a.Topics(ctx, internal)
			if err != nil {
				return err
			}
			return showTopics(r, topics)
		})
	}
	return c
}

func showTopics(r *command.Remote, out []admin.TopicSummary) error {
	if r.JSON {
		return output.WriteJSON(r.Out, out)
	}
	if len(out) == 0 {
		return output.Say(r.Err, "no topics; make one with: kbroker topic create NAME")
	}
	tab := output.NewTable(r.Out, "TOPIC", "PARTITIONS", "REPLICAS")
	for _, t := range out {
		tab.Row(t.Topic, t.Partitions, t.Replicas)
	}
	return tab.Flush()
}

func topicDelete(o command.Options) *cobra.Command {
	var ifExists, internal bool
	c := &cobra.Command{
		Use: "delete TOPIC...", Short: "Delete topics and all their records", Args: command.Args(1, -1, "the names of the topics"),
	}
	r := o.Remote(c)
	r.Complete(c, -1, command.TopicNames)
	c.Flags().BoolVar(&ifExists, "if-exists", false, "topics that do not exist are no error")
	c.Flags().BoolVar(&internal, "internal", false, "also topics that the cluster keeps for itself")
	c.RunE = func(c *cobra.Command, names []string) error {
		if i := slices.IndexFunc(names, model.IsInternalTopic); i >= 0 && !internal {
			return command.Usagef("topic %s holds what the cluster knows of all groups or transactions; --internal deletes it all the same", names[i])
		}
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			outcomes, err := a.DeleteTopics(ctx, names...)
			if err != nil {
				return err
			}
			maps.DeleteFunc(outcomes, func(_ string, err error) bool { return ifExists && errors.Is(err, kerr.UnknownTopicOrPartition) })
			return errors.Join(outcomes.Err(), showNames(r, "deleted", "topic", outcomes.Succeeded()))
		})
	}
	return c
}

func topicAlter(o command.Options) *cobra.Command {
	var (
		partitions   int32
		sets, resets []string
	)
	c := &cobra.Command{
		Use: "alter TOPIC...", Short: "Give topics more partitions or another configuration",
		Args: command.Args(1, -1, "the names of the topics"),
	}
	r := o.Remote(c)
	r.Complete(c, -1, command.TopicNames)
	c.Flags().Int32Var(&partitions, "partitions", 0, "new number of partitions, more than now")
	c.Flags().StringArrayVar(&sets, "config", nil, "configuration key=value to set, repeatable")
	c.Flags().StringArrayVar(&resets, "delete-config", nil, "configuration key to return to its default, repeatable")
	c.RunE = func(c *cobra.Command, names []string) error {
		ops, err := configOps(sets, resets, nil, nil)
		if err != nil {
			return err
		}
		if partitions == 0 && len(ops) == 0 {
			return command.UsageOf(c, errors.New("nothing to do: want --partitions, --config or --delete-config"))
		}
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			return alterTopics(ctx, r, a, names, partitions, ops)
		})
	}
	return c
}

func alterTopics(
	ctx context.Context, r *command.Remote, a *admin.Client, names []string, partitions int32, ops []admin.ConfigChange,
) (err error) {
	outcomes := admin.Outcomes{}
	if partitions != 0 {
		if outcomes, err = a.AddPartitions(ctx, partitions, nil, names...); err != nil {
			return err
		}
	}
	for _, name := range names {
		if len(ops) > 0 {
			outcomes[name] = errors.Join(outcomes[name], a.AlterConfig(ctx, kmsg.ConfigResourceTypeTopic, name, ops...))
		}
		if outcomes[name] == nil {
			warnIneffective(ctx, r, a, kmsg.ConfigResourceTypeTopic, name, ops)
		}
	}
	return errors.Join(showNames(r, "altered", "topic", outcomes.Succeeded()), outcomes.Err())
}

// showNames reports the topics or groups that a change succeeded for. verb names them in JSON.
func showNames(r *command.Remote, verb, noun string, names []string) error {
	if r.JSON {
		return output.WriteJSON(r.Out, map[string]any{verb: names})
	}
	for _, name := range names {
		if err := output.Say(r.Out, "%s %s %s", verb, noun, name); err != nil {
			return err
		}
	}
	return nil
}
