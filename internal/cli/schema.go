package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin/schemas"
	"github.com/kbroker/kbroker/internal/base/printable"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func schemaCommand(o command.Options) *cobra.Command {
	c := command.Group("schema", "List, show, register, check, copy and delete the schemas of a schema registry", schemaList(o),
		schemaDescribe(o), schemaShow(o), schemaDiff(o), schemaRegister(o), schemaCheck(o), schemaCompatibility(o), schemaDelete(o),
		schemaCopy(o))
	c.Aliases = []string{"schemas"}
	c.Long = c.Short + ".\nSUBJECT@VERSION names one version of a subject. VERSION is a number, or latest.\n\n" + command.RegistryHelp
	return c
}

// registryRemote adds the connection flags. If takesSubject is set, the shell completes the first argument.
func registryRemote(o command.Options, c *cobra.Command, takesSubject bool) *command.Remote {
	r := o.Remote(c)
	r.RegistryFlag(c)
	if takesSubject {
		r.CompleteSubject(c)
	}
	return r
}

func schemaList(o command.Options) *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List the subjects with their latest versions", Args: command.Args(0, 0, "no argument")}
	r := registryRemote(o, c, false)
	deleted := c.Flags().Bool("deleted", false, "list the soft-deleted subjects too")
	c.RunE = func(c *cobra.Command, _ []string) error {
		return r.AskRegistry(c.Context(), func(ctx context.Context, registry *schemas.Client) error {
			names, err := registry.Subjects(ctx, *deleted)
			if err != nil {
				return err
			}
			list, err := registry.Summaries(ctx, names)
			if err != nil {
				return err
			}
			if r.JSON {
				return output.WriteJSON(r.Out, list)
			}
			t := output.NewTable(r.Out, "SUBJECT", "TYPE", "VERSION", "ID")
			for _, v := range list {
				t.Row(v.Subject, v.Type, output.Count(int64(cmp.Or(v.Version, -1))), output.Count(int64(cmp.Or(v.ID, -1))))
			}
			return t.Flush()
		})
	}
	return c
}

func schemaDescribe(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "describe SUBJECT", Aliases: []string{"versions"}, Short: "Show the compatibility level and the versions of a subject",
		Args: command.Args(1, 1, "the name of a subject"),
	}
	r := registryRemote(o, c, true)
	c.RunE = func(c *cobra.Command, a []string) error {
		return r.AskRegistry(c.Context(), func(ctx context.Context, registry *schemas.Client) error {
			versions, err := registry.History(ctx, a[0])
			if err != nil {
				return err
			}
			level, err := registry.Level(ctx, a[0])
			if err != nil {
				return err
			}
			if r.JSON {
				return output.WriteJSON(r.Out, map[string]any{"subject": a[0], "compatibility": level, "versions": versions})
			}
			if err := output.Say(r.Out, "subject %s, compatibility %s", a[0], level); err != nil {
				return err
			}
			t := output.NewTable(r.Out, "VERSION", "ID", "TYPE", "REFERENCES")
			for _, v := range versions {
				var references []string
				for _, ref := range v.References {
					references = append(references, fmt.Sprintf("%s=%s@%d", ref.Name, ref.Subject, ref.Version))
				}
				t.Row(v.Version, v.ID, v.Type, strings.Join(references, " "))
			}
			return t.Flush()
		})
	}
	return c
}

func schemaShow(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "show SUBJECT[@VERSION]", Aliases: []string{"get"}, Short: "Print a schema, by default the latest of a subject",
		Args:    command.Args(0, 1, "the name of a subject"),
		Example: "  kbroker schema show orders-value@2 > order.avsc\n  kbroker schema show --id 17",
	}
	r := registryRemote(o, c, true)
	id := c.Flags().Int32("id", 0, "print the schema with this `id`")
	c.RunE = func(c *cobra.Command, a []string) error {
		if c.Flags().Changed("id") == (len(a) == 1) {
			return command.Usagef("want the name of a subject, or --id")
		}
		return r.AskRegistry(c.Context(), func(ctx context.Context, registry *schemas.Client) (err error) {
			var v schemas.Version
			if len(a) == 0 {
				v, err = registry.ByID(ctx, int(*id))
			} else {
				subject, version := schemas.SplitVersion(a[0])
				v, err = registry.Get(ctx, subject, cmp.Or(version, schemas.Latest))
			}
			switch {
			case err != nil:
				return err
			case r.JSON:
				return output.WriteJSON(r.Out, v)
			}
			return printSchemaText(r, v.Readable())
		})
	}
	return c
}

// printSchemaText escapes control characters only for a terminal, so that a file gets the schema as it is.
func printSchemaText(r *command.Remote, text string) error {
	if output.IsTerminal(r.Out) {
		text = printable.EscapeLines(text)
	}
	if _, err := fmt.Fprintln(r.Out, text); err != nil {
		return fmt.Errorf("output: %w", err)
	}
	return nil
}

func schemaDiff(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "diff SUBJECT[@VERSION]", Short: "Show how a version, by default the latest, differs from the one before it",
		Args: command.Args(1, 1, "the name of a subject"),
	}
	r := registryRemote(o, c, true)
	from := c.Flags().Uint("from", 0, "compare with this `version`")
	c.RunE = func(c *cobra.Command, a []string) error {
		subject, version := schemas.SplitVersion(a[0])
		return r.AskRegistry(c.Context(), func(ctx context.Context, registry *schemas.Client) error {
			change, err := registry.Compare(ctx, subject, int(*from), cmp.Or(version, schemas.Latest))
			switch {
			case err != nil:
				return err
			case change.From == 0:
				return fmt.Errorf("%s has no version before %d", subject, change.To.Version)
			case r.JSON:
				return output.WriteJSON(r.Out, map[string]any{
					"subject": subject, "from": change.From, "to": change.To.Version, "diff": change.Diff,
				})
			}
			head := []string{fmt.Sprintf("--- %s@%d", subject, change.From), fmt.Sprintf("+++ %s@%d", subject, change.To.Version)}
			return printSchemaText(r, strings.Join(append(head, change.Diff...), "\n"))
		})
	}
	return c
}

func schemaCompatibility(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "compatibility [SUBJECT]", Short: "Show or set the compatibility level of a subject, or the registry's default",
		Args: command.Args(0, 1, "the name of a subject"), Example: "  kbroker schema compatibility orders-value --set FULL_TRANSITIVE",
	}
	r := registryRemote(o, c, true)
	set := c.Flags().String("set", "", "the new `level`: "+strings.Join(schemas.Levels, ", "))
	command.OneOf(c, "set", schemas.Levels...)
	policy := c.Flags().String("policy", "", "the new `policy` for JSON Schema: STRICT, or LENIENT to allow new optional properties in open objects")
	command.OneOf(c, "policy", "STRICT", "LENIENT")
	c.RunE = func(c *cobra.Command, a []string) error {
		subject, level := strings.Join(a, ""), strings.ToUpper(*set)
		switch {
		case len(a) == 1 && subject == "": // an unset shell variable must not change the default of all subjects
			return command.Usagef("the subject is empty")
		case c.Flags().Changed("set") && !slices.Contains(schemas.Levels, level):
			return command.Usagef("--set %q: want one of %s", *set, strings.Join(schemas.Levels, ", "))
		}
		return r.AskRegistry(c.Context(), func(ctx context.Context, registry *schemas.Client) (err error) {
			if c.Flags().Changed("policy") {
				if err := registry.Configure(ctx, subject, map[string]any{"compatibilityPolicy": strings.ToUpper(*policy)}); err != nil {
					return err
				}
			}
			if level == "" {
				level, err = registry.Level(ctx, subject)
			} else {
				err = registry.SetLevel(ctx, subject, level)
			}
			switch {
			case err != nil:
				return err
			case r.JSON:
				return output.WriteJSON(r.Out, map[string]any{"subject": subject, "compatibility": level})
			}
			return output.Say(r.Out, "%s", level)
		})
	}
	return c
}

func schemaDelete(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "delete SUBJECT[@VERSION]", Short: "Delete a version, or all versions of a subject",
		Long: "Delete a version, or all versions of a subject. After this soft deletion, consumers still find the schemas by their ids.",
		Args: command.Args(1, 1, "the name of a subject"),
	}
	r := registryRemote(o, c, true)
	permanent := c.Flags().Bool("permanent", false, "remove the schemas for good; records that use them can no longer be decoded")
	c.RunE = func(c *cobra.Command, a []string) error {
		subject, version := schemas.SplitVersion(a[0])
		return r.AskRegistry(c.Context(), func(ctx context.Context, registry *schemas.Client) error {
			versions, err := registry.Delete(ctx, subject, version, *permanent)
			switch {
			case err != nil:
				return err
			case r.JSON:
				return output.WriteJSON(r.Out, map[string]any{"subject": subject, "versions": versions, "permanent": *permanent})
			}
			how := "soft-deleted"
			if *permanent {
				how = "permanently deleted"
			}
			numbers := make([]string, len(versions))
			for i, v := range versions {
				numbers[i] = strconv.Itoa(v)
			}
			return output.Say(r.Out, "%s %s of %s: %s", how, output.Plural(len(versions), "version"), subject, strings.Join(numbers, ", "))
		})
	}
	return c
}
