package cli

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/schemas"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func schemaCopy(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "copy --from URL", Short: "Copy all schemas of another registry, with their ids", Args: command.Args(0, 0, "no argument"),
		Long: "Copy all subjects of another registry with their ids, versions, references, soft deletions and settings, and verify the result.\n" +
			"Only what differs is written, so the command can be repeated. If an id or a version stands for another schema in the target,\n" +
			"nothing is written. The exit code is 1 unless the copy is complete. --timeout applies to each request.",
		Example: "  kbroker schema copy --from http://old:8081 --dry-run\n  kbroker schema copy --from https://old --from-config old.properties",
	}
	r := registryRemote(o, c, false)
	var options schemas.CopyOptions
	from := c.Flags().String("from", "", "the `URL` of the source")
	fromConfig := c.Flags().String("from-config", "", "`file` with basic.auth.user.info, bearer.auth.token or schema.registry.ssl.* for the source")
	c.Flags().BoolVar(&options.DryRun, "dry-run", false, "count the changes and look for conflicts, but write nothing")
	c.Flags().BoolVar(&options.Force, "force", false, "also import texts that the target cannot parse, and ids that it may have used before")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if *from == "" {
			return command.Usagef("want the address of the source: --from URL")
		}
		origin, err := r.OtherRegistry(*from, *fromConfig)
		if err != nil {
			return command.Usagef("the source: %v", err)
		}
		defer origin.Close()
		target, err := r.Registry(c.Context())
		if err != nil {
			return err
		}
		defer target.Close()
		options.Timeout = r.Timeout
		report, err := target.Copy(c.Context(), origin, options)
		if err != nil {
			return &admin.UnfinishedError{Err: err, Advice: "the same command continues the copy"}
		}
		if err := showSchemaCopy(r, &report, options.DryRun); err != nil || len(report.Problems) == 0 {
			return err
		}
		return fmt.Errorf("the copy is not complete because of %s", output.Plural(len(report.Problems), "problem"))
	}
	return c
}

func showSchemaCopy(r *command.Remote, report *schemas.CopyReport, dryRun bool) error {
	if r.JSON {
		return output.WriteJSON(r.Out, report)
	}
	for _, warning := range report.Warnings {
		r.Warnf("%s", warning)
	}
	summary := "imported %s, soft-deleted %d and changed %s"
	if dryRun {
		summary = "would import %s, soft-delete %d and change %s"
	}
	err := output.Say(r.Out, summary, output.Plural(report.Imported, "version"), report.Deleted, output.Plural(report.Settings, "setting"))
	for _, problem := range report.Problems {
		err = cmp.Or(err, output.Say(r.Out, "  %s", problem))
	}
	if err != nil || !report.Verified {
		return err
	}
	return output.Say(r.Out, "verified %s of %s", output.Plural(report.Versions, "version"), output.Plural(report.Subjects, "subject"))
}
