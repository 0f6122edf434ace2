package command

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/admin"
)

// completeTimeout bounds how long a shell waits for names after the tab key.
const completeTimeout = 2 * time.Second

// Lister asks the cluster for names.
type Lister func(context.Context, *kadm.Client) ([]string, error)

// TopicNames is the Lister of topics.
func TopicNames(ctx context.Context, adm *kadm.Client) ([]string, error) {
	topics, err := adm.ListTopics(ctx)
	return topics.Names(), err
}

// GroupNames is the Lister of groups.
func GroupNames(ctx context.Context, adm *kadm.Client) ([]string, error) {
	groups, err := adm.ListGroups(ctx)
	return groups.Groups(), err
}

// Complete enables shell completion of up to most arguments, or any number if most < 0. It offers the cluster's names that
// are not on the line yet, and none if the cluster does not answer.
//
//go:noinline
func (r *Remote) Complete(c *cobra.Command, most int, names Lister) {
	c.ValidArgsFunction = func(c *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if most >= 0 && len(args) >= most {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		found := r.NamesFor(c, names)
		return slices.DeleteFunc(found,
			func(name string) bool { return slices.Contains(args, name) }), cobra.ShellCompDirectiveNoFileComp
	}
}

// NamesFor returns the names for a completion, or none if the cluster does not answer in time.
func (r *Remote) NamesFor(c *cobra.Command, names Lister) (found []string) {
	ctx, cancel := context.WithTimeout(c.Context(), completeTimeout)
	defer cancel()
	_ = r.Ask(ctx, func(ctx context.Context, a *admin.Client) (err error) {
		found, err = names(ctx, a.Kadm)
		return err
	}) // a shell cannot show errors during completion
	return found
}

// OneOf lets the shell complete a flag that takes one of a few words.
func OneOf(c *cobra.Command, flag string, words ...string) {
	if err := c.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)); err != nil {
		panic(err) // the flag is not defined: a mistake in this package that every start shows
	}
}
