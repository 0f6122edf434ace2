package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/cli/command"
)

// tasks are the sections of kbroker help.
var tasks = []struct{ title, commands string }{
	{"Write and read records", "topic produce consume copy record group transaction schema"},
	{"Look up, restore, erase and compact keys", "key undo compaction"},
	{"Configure a cluster and control access", "config apply export acl user quota"},
	{"Check and repair a cluster", "health client ready may-stop audit scrub recover support-bundle"},
	{"Manage brokers and storage", "broker balance reassign leader logdir tier quorum feature"},
	{"Set up a cluster, or migrate from Apache Kafka", "cluster format mirror takeover kafka-scripts"},
	{ownTask, "docs profile version"},
}

const ownTask = "Use this command line"

// organizeHelp groups the commands by task, and lets kbroker help find a subcommand by its name alone.
func organizeHelp(root *cobra.Command) {
	for _, task := range tasks {
		root.AddGroup(&cobra.Group{ID: task.title, Title: task.title + ":"})
		for _, c := range root.Commands() {
			if slices.Contains(strings.Fields(task.commands), c.Name()) {
				c.GroupID = task.title
			}
		}
	}
	for _, c := range commandsNamed(root, "erase") {
		divideFlags(c, eraseSections)
	}
	root.SetCompletionCommandGroupID(ownTask)
	root.SetHelpCommandGroupID(ownTask)
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"}) // it has just been added
	help.Run, help.RunE = nil, func(_ *cobra.Command, words []string) error { return showHelp(root, words) }
}

func showHelp(root *cobra.Command, words []string) error {
	c, rest, err := root.Find(words)
	if err != nil {
		return err
	}
	if c == root && len(rest) > 0 {
		if advice := adviceFor(rest[0]); advice != "" {
			_, err := fmt.Fprintf(root.OutOrStdout(), "There is no command %q; %s\n", rest[0], advice)
			return err
		}
		switch similar := similarCommands(root, rest[0]); len(similar) {
		case 0:
			root.PrintErrf("kbroker: there is no command %q\n\n", rest[0])
		case 1:
			c = similar[0]
		default:
			return listCommands(root, similar)
		}
	}
	c.InitDefaultHelpFlag()
	c.InitDefaultVersionFlag()
	return c.Help()
}

func listCommands(root *cobra.Command, commands []*cobra.Command) error {
	for _, c := range commands {
		if _, err := fmt.Fprintf(root.OutOrStdout(), "%-30s %s\n", c.CommandPath(), c.Short); err != nil {
			return err
		}
	}
	return nil
}

// suggestSimilar answers an unknown command with those that may have been meant, if there are any.
func suggestSimilar(next cobra.PositionalArgs) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return next(c, args)
		}
		if advice := adviceFor(args[0]); advice != "" {
			return command.UsageOf(c, fmt.Errorf("unknown command %q; %s", args[0], advice))
		}
		var paths []string
		for _, similar := range similarCommands(c, args[0]) {
			paths = append(paths, similar.CommandPath())
		}
		if len(paths) == 0 {
			return next(c, args)
		}
		return command.UsageOf(c, fmt.Errorf("unknown command %q; did you mean %s?", args[0], strings.Join(paths, " or ")))
	}
}

// adviceFor answers the words for a task that has no command of its own. It returns "" for other words.
func adviceFor(word string) string {
	switch strings.ToLower(word) {
	case "serve", "server":
		return "kbroker without a command runs a broker, as in kbroker --config server.properties"
	case "backup":
		return "back up the nodes' directories as docs/operate/backup.md describes (kbroker docs operate/backup), " +
			"or save topic configs and ACLs with kbroker export"
	}
	return ""
}

// synonyms are words that people try for a command of another name.
var synonyms = map[string][]string{
	"compaction run": {"compact"},
	"group describe": {"lag"},
	"kbroker docs":   {"doc", "man", "manual"},
	"kbroker health": {"status"},
	"key get":        {"look", "lookup"},
	"key find":       {"search"},
	"key erase":      {"erasure", "forget", "gdpr"},
	"record erase":   {"redact"},
}

// similarCommands returns the commands below parent that an unknown word may stand for: those of that name at any depth, or else its
// own subcommands with a similar spelling.
func similarCommands(parent *cobra.Command, word string) []*cobra.Command {
	if found := commandsNamed(parent, strings.ToLower(word)); len(found) > 0 {
		return found
	}
	parent.SuggestionsMinimumDistance = min(2, len(word)/3)
	names := parent.SuggestionsFor(word)
	return slices.DeleteFunc(slices.Clone(parent.Commands()), func(c *cobra.Command) bool { return !slices.Contains(names, c.Name()) })
}

func commandsNamed(parent *cobra.Command, word string) (found []*cobra.Command) {
	for _, c := range parent.Commands() {
		if !c.IsAvailableCommand() {
			continue
		}
		if c.Name() == word || slices.Contains(synonyms[parent.Name()+" "+c.Name()], word) {
			found = append(found, c)
		}
		found = append(found, commandsNamed(c, word)...)
	}
	return found
}
