package cli

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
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
		return r.Admin(c.Context(), func(ctx context.Context, adm *kadm.Client, _ *kgo.Client) error {
			created, err := adm.CreateTopics(ctx, partitions, replicas, values, names...)
			if err != nil {
				return err
			}
			return showCreated(r, created, ifNotExists)
		})
	}
	return c
}

// uuid writes a topic's id as Kafka's own tools do.
func uuid(id kadm.TopicID) string { return model.UUID(id).String() }

type createdTopic struct {
	Topic      string `json:"topic"`
	ID         string `json:"id,omitempty"`
	Partitions int32  `json:"partitions,omitempty"`
	Replicas   int16  `json:"replicationFactor,omitempty"`
	Existed    bool   `json:"existed,omitempty"`
}

func showCreated(r *command.Remote, created kadm.CreateTopicResponses, ifNotExists bool) error {
	var (
		errs []error
		out  = []createdTopic{}
	)
	for _, name := range slices.Sorted(maps.Keys(created)) {
		t := created[name]
		existed := errors.Is(t.Err, kerr.TopicAlreadyExists) && ifNotExists
		if t.Err != nil && !existed {
			errs = append(errs, admin.Refused("topic "+name, t.Err, t.ErrMessage))
			continue
		}
		done := createdTopic{Topic: name, Existed: existed}
		if !existed {
			done.ID, done.Partitions, done.Replicas = uuid(t.ID), t.NumPartitions, t.ReplicationFactor
		}
		out = append(out, done)
	}
	if r.JSON {
		errs = append(errs, output.WriteJSON(r.Out, out))
		return errors.Join(errs...)
	}
	for _, t := range out {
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
		return r.Admin(c.Context(), func(ctx context.Context, adm *kadm.Client, _ *kgo.Client) error {
			deleted, err := adm.DeleteTopics(ctx, names...)
			if err != nil {
				return err
			}
			var errs []error
			gone := []string{}
			for _, name := range slices.Sorted(maps.Keys(deleted)) { // deleted.Sorted goes by random ids
				t := deleted[name]
				switch {
				case t.Err == nil:
					gone = append(gone, name)
				case !ifExists || !errors.Is(t.Err, kerr.UnknownTopicOrPartition):
					errs = append(errs, admin.Refused("topic "+name, t.Err, t.ErrMessage))
				}
			}
			if r.JSON {
				return errors.Join(append(errs, output.WriteJSON(r.Out, map[string]any{"deleted": gone}))...)
			}
			for _, name := range gone {
				errs = append(errs, output.Say(r.Out, "deleted topic %s", name))
			}
			return errors.Join(errs...)
		})
	}
	return c
}

func topicAlter(o command.Options) *cobra.Command {
	var (
		partitions   int
		sets, resets []string
	)
	c := &cobra.Command{
		Use: "alter TOPIC...", Short: "Give topics more partitions or another configuration",
		Args: command.Args(1, -1, "the names of the topics"),
	}
	r := o.Remote(c)
	r.Complete(c, -1, command.TopicNames)
	c.Flags().IntVar(&partitions, "partitions", 0, "new number of partitions, more than now")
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
		return r.Admin(c.Context(), func(ctx context.Context, adm *kadm.Client, cl *kgo.Client) error {
			return alterTopics(ctx, r, adm, cl, names, partitions, ops)
		})
	}
	return c
}

func alterTopics(ctx context.Context, r *command.Remote, adm *kadm.Client, cl *kgo.Client, names []string, partitions int,
	ops []admin.ConfigChange,
) error {
	errs := map[string]error{}
	if partitions != 0 {
		changed, err := adm.UpdatePartitions(ctx, partitions, names...)
		if err != nil {
			return err
		}
		for _, t := range changed {
			if t.Err != nil {
				errs[t.Topic] = admin.Refused("topic "+t.Topic, t.Err, t.ErrMessage)
			}
		}
	}
	altered := []string{}
	for _, name := range names {
		if len(ops) > 0 {
			errs[name] = errors.Join(errs[name], admin.New(cl).AlterConfig(ctx, kmsg.ConfigResourceTypeTopic, name, ops...))
		}
		if errs[name] == nil {
			warnIneffective(ctx, r, admin.New(cl), kmsg.ConfigResourceTypeTopic, name, ops)
			altered = append(altered, name)
		}
	}
	return errors.Join(showAltered(r, altered), joinByName(errs))
}

// joinByName joins errors in the order of their keys.
func joinByName(errs map[string]error) error {
	var out []error
	for _, name := range slices.Sorted(maps.Keys(errs)) {
		out = append(out, errs[name])
	}
	return errors.Join(out...)
}

func showAltered(r *command.Remote, names []string) error {
	if r.JSON {
		return output.WriteJSON(r.Out, map[string]any{"altered": names})
	}
	for _, name := range names {
		if err := output.Say(r.Out, "altered topic %s", name); err != nil {
			return err
		}
	}
	return nil
}
