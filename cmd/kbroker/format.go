package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/internal/metadata/scram"
	"github.com/kbroker/kbroker/internal/node"
)

// formatCommand bootstraps a cluster. A node that is configured with other controllers never does that by itself.
func formatCommand(out, errOut io.Writer) *cobra.Command {
	var o config.Options
	var standalone bool
	var cluster string
	var addSCRAM []string
	c := &cobra.Command{
		Use:   "format --standalone",
		Short: "Format the storage of the first controller of a new cluster",
		Long: "Mark the empty directories of one controller as those of a new cluster, of which it is the only voter. Do this once, on one\n" +
			"node, when controller.quorum.bootstrap.servers names several controllers; the others join it. No other node has to be\n" +
			"formatted, and none whose configuration names only itself.\n\n" +
			"--add-scram gives the new cluster its first users. With controller.quorum.voters, run it on every controller without\n" +
			"--standalone.",
		Example: "  kbroker format --standalone --config server.properties\n" +
			"  kbroker format --config server.properties --add-scram 'SCRAM-SHA-512=[name=admin,password=secret]'",
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if !standalone && len(addSCRAM) == 0 {
				return configError{errors.New("say --standalone: this node begins a new cluster")}
			}
			cfg, report, err := load(o)
			if err != nil {
				return err
			}
			if cluster != "" {
				cfg.Node.ClusterID = cluster
			}
			for _, warning := range report.Warnings {
				_ = output.Say(errOut, "kbroker: %s", warning) // a lost warning does not fail the command
			}
			cfg.Logging.Level = "warn" // the steps of formatting would bury its result
			log, err := logger(cfg, errOut)
			if err != nil {
				return configError{err}
			}
			done, err := format(node.Options{Config: cfg, FS: vfs.OS{}, Logger: log}, standalone, addSCRAM)
			if err == nil {
				_, err = fmt.Fprintf(out, "node %d %s\n", cfg.Node.ID, done)
			}
			return err
		},
	}
	configFlags(c, &o)
	c.Flags().BoolVarP(&standalone, "standalone", "s", false, "this node starts a new cluster as its only voter")
	c.Flags().StringArrayVarP(&addSCRAM, "add-scram", "S", nil, "a first `user`, as SCRAM-SHA-512=[name=NAME,password=PASSWORD]; may be repeated")
	c.Flags().StringVarP(&cluster, "cluster-id", "t", "", "the cluster's `id`; without it that of CLUSTER_ID in the environment, or a new one")
	return c
}

// format prepares a node's directories and returns the end of a sentence about the node.
func format(o node.Options, standalone bool, addSCRAM []string) (done string, err error) {
	users := make([]scram.User, len(addSCRAM))
	for i, argument := range addSCRAM {
		if users[i], err = scram.ParseUser(argument); err != nil {
			return "", configError{fmt.Errorf("--add-scram number %d: %w", i+1, err)}
		}
	}
	handOver := logdir.KeepOwners(append([]string{o.Config.Node.MetadataLogDir}, o.Config.Node.LogDirs...))
	defer func() {
		if err := handOver(); err != nil {
			o.Logger.Warn("the formatted files belong to root", zap.Error(err))
		}
	}()
	switch {
	case standalone:
		id, err := node.Format(o, users...)
		return "begins cluster " + id, err
	case !o.Config.Node.Controller:
		return "needs no formatting: it gets its users from the controllers", nil
	}
	return "has the first users of a new cluster", node.FormatUsers(o, users)
}
