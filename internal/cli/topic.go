package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/internal/cli/records"
	"github.com/kbroker/kbroker/internal/metadata/protection"
)

func topicCommand(o command.Options) *cobra.Command {
	produce, consume := records.ProduceCommand(o), records.ConsumeCommand(o)
	produce.Hidden, consume.Hidden = true, true // the help has them at the top level
	c := command.Group("topic", "Create, list, describe, alter and delete topics",
		topicCreate(o), topicList(o), topicDescribe(o), topicAlter(o), topicDelete(o), topicDeleteRecords(o), produce, consume)
	c.Long = c.Short + ".\nkbroker topic produce and kbroker topic consume are the same as kbroker produce and kbroker consume."
	return c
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
		Example: "  kbroker topic create orders --partitions 3 --config retention.ms=7d\n" +
			"  kbroker topic create logs -p 12 -r 3 -c segment.bytes=256MiB",
	}
	r := o.Remote(c)
	c.Flags().Int32VarP(&partitions, "partitions", "p", -1, "number of partitions; -1 is the cluster's default")
	c.Flags().Int16VarP(&replicas, "replication-factor", "r", -1, "number of replicas; -1 is the cluster's default")
	c.Flags().StringArrayVarP(&configs, "config", "c", nil,
		"a `property=value` of the topics, repeatable; times and sizes may have units")
	c.Flags().BoolVar(&ifNotExists, "if-not-exists", false, "succeed even if a topic exists already")
	c.RunE = func(c *cobra.Command, names []string) error {
		pairs, err := command.ParseProperties(kmsg.ConfigResourceTypeTopic, "config", configs)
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
			admin.AwaitOwnChanges(ctx, a)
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
		if t.Partitions < 0 { // A broker tells the numbers only to a user with DESCRIBE_CONFIGS on the topic.
			errs = append(errs, output.Say(r.Out, "created topic %s", t.Topic))
			continue
		}
		errs = append(errs, output.Say(r.Out, "created topic %s with %s on %s", t.Topic, output.Plural(int(t.Partitions), "partition"),
			output.Plural(int(t.Replicas), "replica")))
	}
	return errors.Join(errs...)
}

func topicList(o command.Options) *cobra.Command {
	var internal bool
	c := &cobra.Command{Use: "list", Short: "List topics with their sizes", Args: command.Args(0, 0, "no argument")}
	c.Long = c.Short + ".\n\nSIZE is the disk space of one replica of each partition, without tiered storage. It is a lower bound if no in-sync replica\n" +
		"of a partition answers, and unknown if the user lacks DESCRIBE on the cluster. In JSON both are -1, and atLeast has the bound."
	r := o.Remote(c)
	c.Flags().BoolVar(&internal, "internal", false, "also list internal topics, such as __consumer_offsets")
	c.RunE = func(c *cobra.Command, _ []string) error {
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			topics, err := admin.SizedTopics(ctx, a, internal)
			if err != nil {
				return err
			}
			return showTopics(r, topics)
		})
	}
	return c
}

func showTopics(r *command.Remote, out []admin.SizedTopic) error {
	if r.JSON {
		return output.WriteJSON(r.Out, out)
	}
	if len(out) == 0 {
		return output.Say(r.Err, "no topics; make one with: kbroker topic create NAME")
	}
	tab := output.NewTable(r.Out, "TOPIC", "PARTITIONS", "REPLICAS", "SIZE")
	for _, t := range out {
		size := cmp.Or(output.Size(t.Bytes), "unknown")
		if known, partly := t.AtLeast["bytes"]; partly {
			size = "at least " + output.Size(known)
		}
		tab.Row(t.Topic, t.Partitions, t.Replicas, size)
	}
	return tab.Flush()
}

// topicDeletion holds the flags of topic delete.
type topicDeletion struct{ ifExists, internal, regex, execute bool }

func topicDelete(o command.Options) *cobra.Command {
	var d topicDeletion
	c := &cobra.Command{
		Use: "delete TOPIC...", Short: "Delete topics and all their records", Args: command.Args(1, -1, "the names of the topics"),
		Example: "  kbroker topic delete orders\n  kbroker topic delete --regex 'test-.*' --execute",
	}
	r := o.Remote(c)
	r.Complete(c, -1, command.TopicNames)
	c.Flags().BoolVar(&d.ifExists, "if-exists", false, "succeed even if a topic does not exist")
	c.Flags().BoolVar(&d.internal, "internal", false, "allow the deletion of internal topics")
	c.Flags().BoolVar(&d.regex, "regex", false,
		"the arguments are regular expressions that match whole names; only lists the topics without --execute")
	c.Flags().BoolVar(&d.execute, "execute", false, "delete the topics that --regex matches; with --execute=false, named topics are only listed too")
	c.RunE = func(c *cobra.Command, names []string) error {
		if d.regex {
			return d.deleteMatching(c.Context(), r, names)
		}
		for _, name := range names {
			if model.IsInternalTopic(name) && !d.internal {
				return command.Usagef("topic %s holds what the cluster knows of all groups or transactions; --internal deletes it all the same", name)
			}
			if strings.ContainsAny(name, "*?[|") {
				return command.Usagef("%q is not the name of a topic; --regex takes a pattern such as 'test-.*'", name)
			}
		}
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			if err := d.refuseMistypedCommand(ctx, a, names); err != nil {
				return err
			}
			if c.Flags().Changed("execute") && !d.execute {
				return d.preview(ctx, r, a, names)
			}
			return d.delete(ctx, r, a, names)
		})
	}
	return c
}

// refuseMistypedCommand catches "topic delete records orders", which would delete the topic orders and then fail.
func (d *topicDeletion) refuseMistypedCommand(ctx context.Context, a *admin.Client, names []string) error {
	if names[0] != "records" || len(names) == 1 || d.ifExists {
		return nil
	}
	if _, err := admin.MustExist(ctx, a.Kadm, names[0]); err != nil {
		return fmt.Errorf("%w, so nothing was deleted; the command for records is kbroker topic delete-records", err)
	}
	return nil
}

func (d *topicDeletion) preview(ctx context.Context, r *command.Remote, a *admin.Client, names []string) error {
	topics, err := a.Kadm.ListTopicsWithInternal(ctx, names...)
	if err != nil {
		return err
	}
	outcomes := admin.Outcomes{}
	for name, t := range topics {
		if !d.ifExists || !errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
			outcomes[name] = admin.Refused("topic "+name, t.Err, "")
		}
	}
	return errors.Join(outcomes.Err(), showDeletionPreview(r, outcomes.Succeeded()))
}

func showDeletionPreview(r *command.Remote, names []string) error {
	if r.JSON {
		return output.WriteJSON(r.Out, map[string]any{"deleted": []string{}, "matching": names})
	}
	return errors.Join(showNames(r, "would delete", "topic", names),
		output.Say(r.Err, "nothing was changed; --execute deletes the topics"))
}

func (d *topicDeletion) deleteMatching(ctx context.Context, r *command.Remote, patterns []string) error {
	pattern, err := command.TopicPattern(patterns)
	if err != nil {
		return err
	}
	return r.Ask(ctx, func(ctx context.Context, a *admin.Client) error {
		topics, err := a.Topics(ctx, d.internal)
		names := []string{}
		for _, t := range topics {
			if pattern.MatchString(t.Topic) {
				names = append(names, t.Topic)
			}
		}
		switch {
		case err != nil:
			return err
		case len(names) == 0 && !d.ifExists:
			return fmt.Errorf("no topic's whole name matches %q; kbroker topic list shows what there is", patterns)
		case d.execute || len(names) == 0:
			return d.delete(ctx, r, a, names)
		}
		return showDeletionPreview(r, names)
	})
}

func (d *topicDeletion) delete(ctx context.Context, r *command.Remote, a *admin.Client, names []string) error {
	outcomes, err := a.DeleteTopics(ctx, names...)
	if err != nil {
		return err
	}
	admin.AwaitOwnChanges(ctx, a)
	maps.DeleteFunc(outcomes, func(_ string, err error) bool { return d.ifExists && errors.Is(err, kerr.UnknownTopicOrPartition) })
	return errors.Join(outcomes.Err(), showNames(r, "deleted", "topic", outcomes.Succeeded()))
}

func topicAlter(o command.Options) *cobra.Command {
	var (
		partitions   int32
		sets, resets []string
		risks        riskCheck
	)
	c := &cobra.Command{
		Use: "alter TOPIC...", Short: "Add partitions to topics, or change their properties",
		Args: command.Args(1, -1, "the names of the topics"),
	}
	r := o.Remote(c)
	r.Complete(c, -1, command.TopicNames)
	c.Flags().Int32VarP(&partitions, "partitions", "p", 0, "the new `number` of partitions, which can only grow")
	c.Flags().StringArrayVarP(&sets, "config", "c", nil, "set a `property=value`, repeatable; times and sizes may have units")
	c.Flags().StringArrayVar(&resets, "delete-config", nil, "return a `property` to its default, repeatable")
	risks.register(c)
	c.RunE = func(c *cobra.Command, names []string) error {
		ops, err := configOps(kmsg.ConfigResourceTypeTopic, sets, resets, nil, nil)
		if err != nil {
			return err
		}
		if partitions == 0 && len(ops) == 0 {
			return command.UsageOf(c, errors.New("nothing to do: want --partitions, --config or --delete-config"))
		}
		if err := risks.warn(c.Context(), r, names, partitions, ops); err != nil {
			return err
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
	changesProtection := slices.ContainsFunc(ops, func(op admin.ConfigChange) bool { return op.Name == protection.Key })
	for _, name := range names {
		if changesProtection && outcomes[name] != nil { // A command that fails with "is protected" must not end that protection.
			continue
		}
		if len(ops) > 0 {
			outcomes[name] = errors.Join(outcomes[name], a.AlterConfig(ctx, kmsg.ConfigResourceTypeTopic, name, ops...))
		}
		if outcomes[name] == nil {
			warnIneffective(ctx, r, a, kmsg.ConfigResourceTypeTopic, name, ops)
		}
	}
	admin.AwaitOwnChanges(ctx, a)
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
