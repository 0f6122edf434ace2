package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/cli/kafkatools"
	"github.com/kbroker/kbroker/internal/node/recovery"
	"github.com/kbroker/kbroker/internal/server/hostname"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
)

func importCommand(out io.Writer) *cobra.Command {
	v := &conversion{from: offline.Kafka, convert: offline.Import}
	return v.command(out, "import", "Convert a stopped node of Apache Kafka to kbroker")
}

func exportCommand(out io.Writer) *cobra.Command {
	v := &conversion{from: offline.Kbroker, convert: offline.Export}
	c := v.command(out, "export", "Convert a stopped node of kbroker to Apache Kafka")
	c.Flags().StringVar(&v.release, "release", "", "lower the feature levels to those of this `version` of Kafka, such as 3.9")
	return c
}

// conversion is takeover import or takeover export, with its flags.
type conversion struct {
	from    offline.Owner
	convert func(offline.Options) (*offline.Result, error)

	config        config.Options
	copies        []string
	without       []int32
	save, release string
	asJSON        bool
}

func (v *conversion) command(out io.Writer, name, short string) *cobra.Command {
	line := "  kbroker takeover " + name + " --config server.properties"
	c := &cobra.Command{
		Use: name, Short: short, Args: cobra.NoArgs,
		Long: short + ". The partitions stay where they are. The metadata log is backed up and\n" +
			"replaced. After a crash, run the command again.\n\n" +
			"A single node needs only its configuration. For a cluster, stop all nodes, run the command with --save on every controller,\n" +
			"bring the files to every node, and run it there with --from.",
		Example: line + "\n" + line + " --save copies/node-1\n" + line + " --from copies",
		RunE: func(c *cobra.Command, _ []string) error {
			// An unset shell variable must not turn a copy into a conversion.
			if c.Flags().Changed("save") && (v.save == "" || len(v.copies)+len(v.without) > 0) {
				return configError{errors.New("--save takes the name of a file, and neither --from nor --without")}
			}
			result, err := v.run()
			if err != nil {
				return err
			}
			if v.asJSON {
				encoder := json.NewEncoder(out)
				encoder.SetIndent("", "  ")
				return encoder.Encode(result)
			}
			_, err = io.WriteString(out, describeConversion(result))
			return err
		},
	}
	configFlags(c, &v.config)
	c.Flags().StringVar(&v.save, "save", "", "only write a copy of this controller's metadata to a `file`")
	c.Flags().StringArrayVar(&v.copies, "from", nil, "a `directory` with the files of --save, or one of them; may be repeated")
	c.Flags().Int32SliceVar(&v.without, "without", nil, "the `ids` of voters whose logs are lost; the same on every node")
	c.Flags().BoolVar(&v.asJSON, "json", false, "print JSON")
	return c
}

func (v *conversion) run() (*offline.Result, error) {
	cfg, _, err := load(v.config)
	if err != nil {
		return nil, err
	}
	o := offline.Options{FS: vfs.OS{}, Config: cfg, From: v.copies, Without: v.without, OwnFiles: recovery.OwnFiles()}
	o.OwnFiles = append(o.OwnFiles, hostname.File) // Kafka chooses its own name, which a later takeover keeps.
	if v.release != "" {
		if o.Levels, err = kafkatools.ReleaseLevels(v.release); err != nil {
			return nil, configError{fmt.Errorf("--release: %w", err)}
		}
	}
	if v.save != "" {
		return offline.Save(o, v.from, v.save)
	}
	result, err := v.convert(o)
	return result, withContainerAdvice(err, cfg.Node.MetadataLogDir)
}

func describeConversion(r *offline.Result) string {
	var text strings.Builder
	row := func(name, value string) {
		if value != "" {
			fmt.Fprintf(&text, "  %-12s %s\n", name, value)
		}
	}
	next := "Start " + r.Owner.Name() + " once every node is converted."
	switch r.Outcome {
	case offline.Saved:
		fmt.Fprintf(&text, "Saved the metadata of node %d. The node is still %s's.\n", r.NodeID, r.Owner.Name())
		next = "Bring the files of all controllers to every node, and run the command there with --from."
	case offline.Converted:
		fmt.Fprintf(&text, "Node %d is %s's now.\n", r.NodeID, r.Owner.Name())
		next = "Start " + r.Owner.Name() + " once every node has shown this fingerprint."
	case offline.Unchanged:
		fmt.Fprintf(&text, "Node %d is %s's already.\n", r.NodeID, r.Owner.Name())
	}
	row("cluster", r.ClusterID)
	if s := r.Source; s != nil {
		row("log", fmt.Sprintf("controller %d, end offset %d, epoch %d", s.Controller, s.EndOffset, s.Epoch))
		row("metadata", fmt.Sprintf("version %d, brokers %d, topics %d, partitions %d", s.MetadataVersion, s.Brokers, s.Topics, s.Partitions))
	}
	row("fingerprint", r.Fingerprint)
	row("file", r.File)
	row("backup", r.Backup)
	for _, note := range r.Notes {
		row("note", note)
	}
	return text.String() + next + "\n"
}
