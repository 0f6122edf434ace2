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
)

func (o Options) logDirCommand() *cobra.Command {
	return group("logdir", "Show the disks of brokers, and move replicas between them", o.logDirList(), o.logDirDescribe(), o.logDirMove())
}

func (o Options) logDirList() *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List the log directories with their size and free space", Args: args(0, 0, "no argument")}
	return o.logDirReport(c, func(dirs []admin.LogDir) error {
		tab := newTable(o.Out, "BROKER", "DIRECTORY", "STATE", "REPLICAS", "SIZE", "FREE", "VOLUME", "STRAYS")
		for _, d := range dirs {
			state := "online"
			if d.Error != "" {
				state = "offline"
			} else if d.Cordoned {
				state = "cordoned"
			}
			strays := "0"
			if d.Strays > 0 {
				strays = fmt.Sprintf("%d (%s)", d.Strays, formatSize(d.StrayBytes))
			}
			tab.row(d.Broker, d.Path, state, len(d.Replicas), formatSize(d.Bytes), formatSize(d.UsableBytes), formatSize(d.TotalBytes), strays)
		}
		return tab.flush()
	})
}

func (o Options) logDirDescribe() *cobra.Command {
	c := &cobra.Command{Use: "describe [" + partitionsForm + "...]", Short: "Show the directory and size of each replica"}
	return o.logDirReport(c, func(dirs []admin.LogDir) error {
		tab := newTable(o.Out, "BROKER", "DIRECTORY", "TOPIC", "PARTITION", "SIZE", "LAG", "ARRIVING")
		for _, d := range dirs {
			for _, l := range d.Replicas {
				tab.row(d.Broker, d.Path, l.Topic, l.Partition, formatSize(l.Bytes), l.Lag, l.Future)
			}
		}
		return tab.flush()
	})
}

// logDirReport makes c a command that shows the directories of --broker, with the replicas that its arguments select.
func (o Options) logDirReport(c *cobra.Command, show func([]admin.LogDir) error) *cobra.Command {
	r := o.remote(c)
	brokers := c.Flags().StringArray("broker", nil, "only the brokers with these `ids`, separated by commas")
	c.RunE = func(c *cobra.Command, texts []string) error {
		ids, err := parseIDs("broker id", *brokers...)
		if err != nil {
			return err
		}
		return r.askAbout(c.Context(), texts, func(ctx context.Context, a *admin.Client, in kadm.TopicsSet) error {
			dirs, err := a.LogDirsOf(ctx, ids...)
			if err != nil {
				return err
			}
			a.CountStrays(ctx, dirs)
			for i, d := range dirs {
				dirs[i].Replicas = slices.DeleteFunc(d.Replicas, func(l admin.ReplicaLog) bool { return len(texts) > 0 && !in.Lookup(l.Topic, l.Partition) })
			}
			if r.json {
				return writeJSON(r.Out, dirs)
			}
			return show(dirs)
		})
	}
	return c
}

func (o Options) logDirMove() *cobra.Command {
	c := &cobra.Command{
		Use: "move " + partitionsForm + "...", Short: "Move replicas to another directory of their broker", Args: args(1, -1, "topics or partitions"),
		Long: "Start to move replicas to another directory of their broker. kbroker logdir describe shows the progress, and\n" +
			"replica.alter.log.dirs.io.max.bytes.per.second limits the speed.",
		Example: "  kbroker logdir move orders:0,1 --broker 2 --to /disk2/kbroker",
	}
	r := o.remote(c)
	r.complete(c, -1, topicNames)
	broker, to := c.Flags().Int32("broker", 0, "`id` of the broker"), c.Flags().String("to", "", "a `directory` of its log.dirs")
	c.RunE = func(c *cobra.Command, texts []string) error {
		if !c.Flags().Changed("broker") || *to == "" {
			return usageOf(c, errors.New("want --broker and --to"))
		}
		return r.askAbout(c.Context(), texts, func(ctx context.Context, a *admin.Client, in kadm.TopicsSet) error {
			moving, err := a.MoveToLogDir(ctx, *broker, cmp.Or(strings.TrimRight(*to, "/"), "/"), in)
			return r.showChanged("moving", "started to move", moving, err)
		})
	}
	return c
}
