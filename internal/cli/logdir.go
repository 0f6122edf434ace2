package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func logDirCommand(o command.Options) *cobra.Command {
	return command.Group("logdir", "Show the log directories of brokers, and move replicas between them", logDirList(o),
		logDirDescribe(o), logDirMove(o))
}

func logDirList(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List the log directories with their size, free space and stray partitions",
		Args: command.Args(0, 0, "no argument"),
	}
	return logDirReport(o, c, func(dirs []admin.LogDir) error {
		tab := output.NewTable(o.Out, "BROKER", "DIRECTORY", "STATE", "REPLICAS", "SIZE", "FREE", "VOLUME", "STRAYS")
		for _, d := range dirs {
			state := "online"
			if d.Error != "" {
				state = "offline"
			} else if d.Cordoned {
				state = "cordoned"
			}
			strays := "0"
			if d.Strays > 0 {
				strays = fmt.Sprintf("%d (%s)", d.Strays, output.Size(d.StrayBytes))
			}
			tab.Row(d.Broker, d.Path, state, len(d.Replicas), output.Size(d.Bytes), output.Size(d.UsableBytes),
				output.Size(d.TotalBytes), strays)
		}
		return tab.Flush()
	})
}

func logDirDescribe(o command.Options) *cobra.Command {
	c := &cobra.Command{Use: "describe [" + partitionsForm + "...]", Short: "Show the directory and size of each replica"}
	return logDirReport(o, c, func(dirs []admin.LogDir) error {
		tab := output.NewTable(o.Out, "BROKER", "DIRECTORY", "TOPIC", "PARTITION", "SIZE", "LAG", "ARRIVING")
		for _, d := range dirs {
			for _, l := range d.Replicas {
				tab.Row(d.Broker, d.Path, l.Topic, l.Partition, output.Size(l.Bytes), l.Lag, l.Future)
			}
		}
		return tab.Flush()
	})
}

// logDirReport makes c a command that shows the directories of --broker, with the replicas that its arguments select.
func logDirReport(o command.Options, c *cobra.Command, show func([]admin.LogDir) error) *cobra.Command {
	r := o.Remote(c)
	brokers := c.Flags().StringArray("broker", nil, "show only the brokers with these `ids`, separated by commas")
	c.RunE = func(c *cobra.Command, texts []string) error {
		ids, err := parseIDs("broker id", *brokers...)
		if err != nil {
			return err
		}
		return askAbout(c.Context(), r, texts, func(ctx context.Context, a *admin.Client, in kadm.TopicsSet) error {
			dirs, err := a.LogDirsOf(ctx, ids...)
			if err != nil {
				return err
			}
			a.CountStrays(ctx, dirs)
			for i, d := range dirs {
				dirs[i].Replicas = slices.DeleteFunc(d.Replicas, func(l admin.ReplicaLog) bool {
					return len(texts) > 0 && !in.Lookup(l.Topic, l.Partition)
				})
			}
			if r.JSON {
				return writeList(r, a, dirs)
			}
			return show(dirs)
		})
	}
	return c
}

func logDirMove(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "move " + partitionsForm + "...", Short: "Move replicas to another directory of their broker",
		Args: command.Args(1, -1, "topics or partitions"),
		Long: "Start to move replicas to another directory of their broker. kbroker logdir describe shows the progress, and\n" +
			"replica.alter.log.dirs.io.max.bytes.per.second limits the speed.",
		Example: "  kbroker logdir move orders:0,1 --broker 2 --to /disk2/kbroker",
	}
	r := o.Remote(c)
	r.Complete(c, -1, command.TopicNames)
	broker, to := c.Flags().Int32("broker", 0, "`id` of the broker"), c.Flags().String("to", "", "a `directory` of its log.dirs")
	c.RunE = func(c *cobra.Command, texts []string) error {
		if !c.Flags().Changed("broker") || *to == "" {
			return command.UsageOf(c, errors.New("want --broker and --to"))
		}
		return askAbout(c.Context(), r, texts, func(ctx context.Context, a *admin.Client, in kadm.TopicsSet) error {
			moving, err := a.MoveToLogDir(ctx, *broker, cmp.Or(strings.TrimRight(*to, "/"), "/"), in)
			return showChanged(r, "moving", "started to move", moving, err)
		})
	}
	return c
}
