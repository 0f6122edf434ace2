package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin/schemas"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/internal/schema/format"
	"github.com/kbroker/kbroker/internal/schema/source"
)

// schemaFileFlags holds the flags of the commands that read a schema from a file.
type schemaFileFlags struct {
	format     string
	references []string
}

const schemaFileArguments = "the name of a subject, and a file or - for standard input"

func (f *schemaFileFlags) register(c *cobra.Command) {
	c.Flags().StringVarP(&f.format, "type", "t", "", "the `format`: avro, protobuf or json; the default follows from the file")
	c.Flags().StringArrayVarP(&f.references, "reference", "r", nil,
		"`NAME=SUBJECT[@VERSION]` of a schema that this one uses as an Avro type, a Protobuf import or a $ref, repeatable")
	command.OneOf(c, "type", "avro", "protobuf", "json")
}

func (f *schemaFileFlags) read(path string, stdin io.Reader) (src format.Source, err error) {
	pairs, err := command.ParsePairs("reference", f.references)
	if err != nil {
		return src, err
	}
	for _, pair := range pairs {
		subject, version := schemas.SplitVersion(pair[1])
		src.References = append(src.References, format.Reference{Name: pair[0], Subject: subject, Version: int32(cmp.Or(version, schemas.Latest))})
	}
	if src.Text, err = readSchemaFile(path, stdin); err != nil {
		return src, err
	}
	if f.format != "" {
		src.Type, err = format.ParseType(f.format)
	} else {
		src.Type, err = format.Detect(path, src.Text)
	}
	if err != nil {
		return src, command.Usagef("%s: %v", path, err)
	}
	return src, nil
}

func readSchemaFile(path string, in io.Reader) (string, error) {
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return "", command.Usagef("%v", err)
		}
		defer file.Close() //nolint:errcheck // It was only read.
		in = file
	}
	const limit = 2*format.MaxBytes + 2 // UTF-16 takes twice the space.
	content, err := io.ReadAll(io.LimitReader(in, limit+2))
	if err != nil {
		return "", err
	}
	text, err := source.SchemaText(string(content))
	if len(content) > limit || len(text) > format.MaxBytes {
		err = fmt.Errorf("the schema exceeds the limit of %s", output.Size(format.MaxBytes))
	} else if err == nil && strings.TrimSpace(text) == "" {
		err = errors.New("it is empty")
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

func schemaRegister(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "register SUBJECT FILE", Aliases: []string{"create"}, Short: "Add a schema to a subject as its next version",
		Long: "Add a schema to a subject as its next version, unless the subject has it already. FILE may be - for standard input.",
		Args: command.Args(2, 2, schemaFileArguments),
		Example: "  kbroker schema register orders-value order.avsc\n" +
			"  kbroker schema register orders-value order.proto --reference shop/address.proto=address@2",
	}
	r := registryRemote(o, c, true)
	var f schemaFileFlags
	f.register(c)
	normalize := c.Flags().Bool("normalize", false, "sort JSON properties and Protobuf imports")
	c.RunE = func(c *cobra.Command, a []string) error {
		if _, version := schemas.SplitVersion(a[0]); version != 0 {
			return command.Usagef("%s names a version, but the registry chooses it: give only the subject", a[0])
		}
		src, err := f.read(a[1], r.In)
		if err != nil {
			return err
		}
		return r.AskRegistry(c.Context(), func(ctx context.Context, registry *schemas.Client) error {
			v, added, err := registry.Register(ctx, a[0], src, *normalize)
			switch {
			case err != nil:
				return err
			case r.JSON:
				return output.WriteJSON(r.Out, map[string]any{"subject": a[0], "version": v.Version, "id": v.ID, "added": added})
			case added:
				return output.Say(r.Out, "registered version %d of %s with id %d", v.Version, a[0], v.ID)
			}
			return output.Say(r.Out, "%s has this schema already as version %d with id %d", a[0], v.Version, v.ID)
		})
	}
	return c
}

func schemaCheck(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "check SUBJECT[@VERSION] FILE", Short: "Tell whether a schema is compatible with a subject, without registering it",
		Long: "Tell whether the subject's compatibility level allows a schema as the next version, and why not. With a version, compare\n" +
			"the schema with that one only. The exit code is 1 if the schema is invalid or incompatible.",
		Args: command.Args(2, 2, schemaFileArguments), Example: "  kbroker schema check orders-value order.avsc",
	}
	r := registryRemote(o, c, true)
	var f schemaFileFlags
	f.register(c)
	c.RunE = func(c *cobra.Command, a []string) error {
		src, err := f.read(a[1], r.In)
		if err != nil {
			return err
		}
		subject, version := schemas.SplitVersion(a[0])
		return r.AskRegistry(c.Context(), func(ctx context.Context, registry *schemas.Client) error {
			verdict, err := registry.Check(ctx, subject, version, src)
			if err != nil {
				return err
			}
			if err := showVerdict(r, a[0], verdict); err != nil || verdict.Compatible {
				return err
			}
			return &command.ExitError{Code: command.ExitFailed}
		})
	}
	return c
}

func showVerdict(r *command.Remote, subject string, verdict schemas.Verdict) error {
	switch {
	case r.JSON:
		return output.WriteJSON(r.Out, verdict)
	case verdict.Compatible:
		return output.Say(r.Out, "the schema is compatible with %s", subject)
	}
	err := output.Say(r.Out, "the schema is not compatible with %s", subject)
	for _, reason := range verdict.Reasons {
		err = cmp.Or(err, output.Say(r.Out, "  %s", reason))
	}
	return err
}
