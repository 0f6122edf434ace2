package cli

import (
	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/cli/command"
)

// resourceKinds are the first words of resourceForm.
var resourceKinds = []string{"topic", "broker", "group", "client-metrics", "broker-logger"}

// completeResource completes RESOURCE NAME.
func completeResource(r *command.Remote, c *cobra.Command) {
	c.ValidArgsFunction = func(c *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		var found []string
		switch {
		case len(args) == 0:
			found = resourceKinds
		case len(args) > 1:
		case args[0] == "topic":
			found = r.NamesFor(c, command.TopicNames)
		case args[0] == "group":
			found = r.NamesFor(c, command.GroupNames)
		case args[0] == "broker-logger":
			found = r.NamesFor(c, brokerIDs)
		case args[0] == "broker":
			found = []string{"default"}
		}
		return found, cobra.ShellCompDirectiveNoFileComp
	}
}

// completeKeys lets the shell complete a flag with the keys that can change at run time, each followed by suffix. The first
// argument is the kind of resource.
func completeKeys(c *cobra.Command, flag, suffix string) {
	err := c.RegisterFlagCompletionFunc(flag,
		func(_ *cobra.Command, args []string, _ string) (found []string, _ cobra.ShellCompDirective) {
			if len(args) == 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			if resource, _, err := parseResource([]string{args[0], "default"}); err == nil {
				for _, k := range config.Keys(resource) {
					if k.Acts && k.Dynamic != config.ReadOnly {
						found = append(found, k.Name+suffix)
					}
				}
			}
			return found, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
		})
	if err != nil {
		panic(err) // as in oneOf
	}
}
