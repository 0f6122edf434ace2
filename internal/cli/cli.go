package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/kubernetes"
	"github.com/kbroker/kbroker/internal/cli/localcluster"
	"github.com/kbroker/kbroker/internal/cli/mirrors"
	"github.com/kbroker/kbroker/internal/cli/records"
	"github.com/kbroker/kbroker/internal/cli/takeover"
)

// AddTo adds the client subcommands to a root command. Usage errors of the root are then reported in the same way as
// theirs. The root's context should be cancelled by signals.
func AddTo(root *cobra.Command, o command.Options) {
	root.AddCommand(
		aclCommand(o),
		applyCommand(o),
		auditCommand(o),
		balanceCommand(o),
		brokerCommand(o),
		clientCommand(o),
		localcluster.Command(o),
		compactionCommand(o),
		configCommand(o),
		records.ConsumeCommand(o),
		records.CopyCommand(o),
		exportCommand(o),
		featureCommand(o),
		groupCommand(o),
		healthCommand(o),
		records.KeyCommand(o),
		leaderCommand(o),
		logDirCommand(o),
		mayStopCommand(o),
		mirrors.Command(o),
		records.ProduceCommand(o),
		profileCommand(o),
		quorumCommand(o),
		quotaCommand(o),
		reassignCommand(o),
		records.RecordCommand(o),
		schemaCommand(o),
		scrubCommand(o),
		supportBundleCommand(o),
		takeover.Command(o),
		tierCommand(o),
		topicCommand(o),
		transactionCommand(o),
		records.UndoCommand(o),
		userCommand(o),
		versionCommand(o),
	)
	root.Version = o.Version.String() // for --version
	root.Args = hintConfigFlag(suggestSimilar(command.OnlySubcommands(slices.Clone(root.Commands()))))
	// The chart's commands come last, so that the answer to an unknown command does not list them.
	root.AddCommand(kubernetes.Command(o, func(path string) (kubernetes.Declarations, error) { return chartDeclarations(o, path) }))
	addAliases(root)
	command.AcceptDays(root)
	silenceUsage(root)
	organizeHelp(root)
}

// silenceUsage leaves the printing of errors to Report and turns wrong flags into usage errors. It also disables file name
// completion for commands that take no files.
func silenceUsage(c *cobra.Command) {
	c.SilenceErrors, c.SilenceUsage = true, true
	if c.ValidArgsFunction == nil {
		c.ValidArgsFunction = cobra.NoFileCompletions
	}
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		if words := c.Flags().Args(); !c.HasParent() && len(words) > 0 { // the command is unknown, so its flags are too
			return c.ValidateArgs(words)
		}
		return command.UsageOf(c, plainFlagError(err))
	})
	for _, sub := range c.Commands() {
		silenceUsage(sub)
	}
}

// hintConfigFlag points to --config when a properties file is given as an argument, which is how Kafka's start script
// takes it.
func hintConfigFlag(next cobra.PositionalArgs) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) > 0 && strings.HasSuffix(args[0], ".properties") {
			return command.UsageOf(c, fmt.Errorf("a configuration file is named with --config: kbroker --config %s", args[0]))
		}
		return next(c, args)
	}
}

// aliases are the names that other tools have for the same commands.
var aliases = map[string][]string{
	"list": {"ls"}, "delete": {"rm"}, "reassign": {"reassignment", "reassignments"}, "logdir": {"logdirs", "log-dirs"},
	"acl": {"acls"}, "broker": {"brokers"}, "config": {"configs"}, "feature": {"features"}, "group": {"groups"},
	"mirror": {"mirrors"}, "profile": {"profiles"}, "quota": {"quotas"}, "record": {"records"},
	"topic": {"topics"}, "transaction": {"transactions"}, "user": {"users"},
}

func addAliases(c *cobra.Command) {
	for _, name := range append([]string{c.Name()}, c.Aliases...) {
		c.Aliases = append(c.Aliases, aliases[name]...)
	}
	for _, sub := range c.Commands() {
		addAliases(sub)
	}
}
