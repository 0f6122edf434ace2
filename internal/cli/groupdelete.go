package cli

import (
	"context"
	"errors"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/cli/command"
)

func groupDelete(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "delete GROUP...", Short: "Delete groups that have no members, with their committed offsets",
		Args: command.Args(1, -1, "the names of groups"),
	}
	r := o.Remote(c)
	r.Complete(c, -1, command.GroupNames)
	c.RunE = func(c *cobra.Command, names []string) error {
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			gone, err := a.DeleteGroups(ctx, names...)
			if gone == nil {
				return err
			}
			return errors.Join(err, showNames(r, "deleted", "group", gone))
		})
	}
	return c
}

func groupDeleteOffsets(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "delete-offsets GROUP", Short: "Delete a group's committed offsets for topics that it does not consume any more",
		Args:    command.Args(1, 1, "the name of a group"),
		Example: "  kbroker group delete-offsets billing --topic old-orders",
	}
	r := o.Remote(c)
	r.Complete(c, 1, command.GroupNames)
	topics := c.Flags().StringArrayP("topic", "t", nil, "`topic`, or topic:partition,..., repeatable")
	c.RunE = func(c *cobra.Command, names []string) error {
		if len(*topics) == 0 {
			return command.UsageOf(c, errors.New("want --topic"))
		}
		return askAbout(c.Context(), r, *topics, func(ctx context.Context, a *admin.Client, in kadm.TopicsSet) error {
			deleted, err := a.DeleteOffsets(ctx, names[0], in)
			return showChanged(r, "deleted", "deleted the offsets of", deleted, err)
		})
	}
	return c
}
