package cli

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/protocol/private"
)

func scrubCommand(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "scrub [TOPIC...]", Short: "Verify the checksums of the stored records now, and repair corruption from other replicas",
		Args: command.Args(0, -1, "names of topics, or none for all"),
		Long: "Make the brokers read and verify their logs now, as they do slowly in the background, and repair what is damaged from other\n" +
			"replicas. The exit code is 1 if damage is left or a broker could not be asked. The scrub ends soon after this command\n" +
			"is interrupted; repairs go on. It needs the permission ALTER on the cluster.",
		Example: "  kbroker scrub\n" +
			"  kbroker scrub orders --broker 2\n  kbroker scrub orders --accept-loss     # let readers pass records that no replica has",
	}
	r := o.Remote(c)
	r.Complete(c, -1, command.TopicNames)
	var options admin.ScrubOptions
	brokers := c.Flags().StringArray("broker", nil, "verify only the brokers with these `ids`, separated by commas")
	c.Flags().DurationVar(&options.Wait, "wait", time.Minute, "how long to wait for repairs that cannot be done at once")
	c.Flags().BoolVar(&options.AcceptLoss, "accept-loss", false,
		"give up the damaged records of the named topics that no replica has; needs DELETE on the topics")
	c.RunE = func(c *cobra.Command, topics []string) (err error) {
		if options.AcceptLoss && len(topics) == 0 {
			return command.Usagef("--accept-loss gives up records permanently, so it needs the names of the topics")
		}
		if options.Brokers, err = parseIDs("broker id", *brokers...); err != nil {
			return err
		}
		cl, err := r.Connect(c.Context())
		if err != nil {
			return err
		}
		defer cl.Close()
		bar := command.NewProgress(r.Err, "checking the logs")
		options.Topics, options.Timeout, options.Progress = topics, r.Timeout, bar.Set
		report, err := r.AdminClient(cl).Scrub(c.Context(), options)
		bar.Clear()
		if err != nil {
			return command.Explain(err)
		}
		if err := showScrub(r, report); err != nil || report.Intact {
			return err
		}
		return &command.ExitError{Code: command.ExitFailed}
	}
	return c
}

func showScrub(r *command.Remote, report *admin.ScrubReport) error {
	if r.JSON {
		return output.WriteJSON(r.Out, report)
	}
	if err := showScrubFindings(r, report.Findings); err != nil {
		return err
	}
	var brokers, logs int
	var bytes int64
	for _, b := range report.Brokers {
		if b.Omitted > 0 {
			r.Warnf("not shown: %s of broker %d; its log has them all", output.Plural(int(b.Omitted), "finding"), b.Broker)
		}
		if b.Error != "" {
			r.Warnf("broker %d was not scrubbed: %s", b.Broker, b.Error)
			continue
		}
		brokers, logs, bytes = brokers+1, logs+int(b.Logs), bytes+b.Bytes
	}
	if slices.ContainsFunc(report.Findings, func(f admin.ScrubFinding) bool { return f.State == private.ScrubLost }) {
		r.Warnf("no replica has the lost records; kbroker scrub TOPIC --accept-loss gives them up, so that readers can pass them. " +
			"If kbroker health says that the disk fails to read them, try to repair it first")
	}
	return output.Say(r.Out, "checked %s in %s on %d of %s: %s", output.Size(bytes), output.Plural(logs, "log"), brokers,
		output.Plural(len(report.Brokers), "broker"), scrubVerdict(report.Findings))
}

func showScrubFindings(r *command.Remote, findings []admin.ScrubFinding) error {
	if len(findings) == 0 {
		return nil
	}
	tab := output.NewTable(r.Out, "PARTITION", "BROKER", "OFFSETS", "STATE", "FILE", "CAUSE")
	for _, f := range findings {
		offsets, file, cause := "", "", f.Cause
		if f.FirstOffset >= 0 {
			offsets = fmt.Sprintf("%d-%d", f.FirstOffset, f.LastOffset)
		}
		if f.File != "" {
			file = filepath.Base(f.File)
		}
		if f.Obstacle != "" {
			cause += "; " + f.Obstacle
		}
		tab.Row(fmt.Sprintf("%s-%d", f.Topic, f.Partition), f.Broker, offsets, f.State, file, cause)
	}
	return tab.Flush()
}

func scrubVerdict(findings []admin.ScrubFinding) string {
	if len(findings) == 0 {
		return "no damage"
	}
	states, left, givenUp := map[string]int{}, 0, ""
	for _, f := range findings {
		states[f.State]++
		if f.Left() {
			left++
		}
	}
	if n := states[private.ScrubGivenUp]; n > 0 {
		givenUp = fmt.Sprintf(", %d given up", n)
	}
	return fmt.Sprintf("%d found, %d repaired%s, %d left", len(findings), states[private.ScrubRepaired], givenUp, left)
}
