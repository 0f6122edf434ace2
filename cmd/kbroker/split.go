package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/takeover/kraft/split"
)

func splitCommand(out io.Writer) *cobra.Command {
	var o config.Options
	var dir string
	var undo bool
	c := &cobra.Command{
		Use:   "split",
		Short: "Separate the controller of a stopped combined Kafka node from its broker",
		Long: "Give the controller of a node with process.roles=broker,controller a directory and a properties file of its own. Kafka then\n" +
			"runs the controller with that file, and kbroker runs the broker with the unchanged configuration. Stop Kafka first, run this\n" +
			"as the user that Kafka runs as, and take one node at a time. If it is interrupted, run it again.",
		Example: "  kbroker takeover split --config server.properties\n  kbroker takeover split --undo --config server.properties",
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			cfg, _, err := load(o)
			if err != nil {
				return err
			}
			if !undo {
				return splitNode(out, cfg, o, dir)
			}
			if err = split.Undo(vfs.OS{}, &cfg.Node); err == nil {
				_, err = fmt.Fprintf(out, "node %d is combined again; start Kafka with its original configuration\n", cfg.Node.ID)
			}
			return err
		},
	}
	configFlags(c, &o)
	c.Flags().StringVar(&dir, "controller-dir", "", "the controller's `directory`; by default that of the metadata log with -controller appended")
	c.Flags().BoolVar(&undo, "undo", false, "combine the node again for Kafka; stop both halves first")
	c.MarkFlagsMutuallyExclusive("undo", "controller-dir")
	return c
}

func splitNode(out io.Writer, cfg *config.Config, o config.Options, dir string) error {
	if err := cfg.CheckTakeover(); err != nil {
		return configError{err}
	}
	for _, path := range cfg.Node.LogDirs {
		if err := logdir.CheckFormats(vfs.OS{}, path); err != nil {
			return err
		}
	}
	dir, err := filepath.Abs(cmp.Or(dir, split.DefaultDir(vfs.OS{}, &cfg.Node)))
	if err != nil {
		return err
	}
	o.Env = os.Environ()
	properties, err := cfg.ControllerProperties(o, dir)
	if err != nil {
		return err
	}
	if err := split.Do(vfs.OS{}, &cfg.Node, dir, properties); err != nil {
		return err
	}
	broker := "kbroker"
	if o.File != "" {
		broker += " --config " + o.File
	}
	_, err = fmt.Fprintf(out, "node %d is split, and %s must be kept like a log directory; start the controller with Apache Kafka's own script, and the broker:\n  kafka-server-start.sh %s\n  %s\n",
		cfg.Node.ID, dir, filepath.Join(dir, split.PropertiesFile), broker)
	return err
}
