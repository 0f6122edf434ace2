package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/internal/metadata/scram"
)

func userCommand(o command.Options) *cobra.Command {
	return command.Group("user", "Set, list and delete the passwords of users for SCRAM authentication", userSet(o),
		userList(o), userDelete(o))
}

// mechanismFlag is the value of --mechanism.
type mechanismFlag []scram.Mechanism

func addMechanismFlag(c *cobra.Command) *mechanismFlag {
	f := &mechanismFlag{scram.SHA256, scram.SHA512}
	c.Flags().Func("mechanism", "the `name` SCRAM-SHA-256 or SCRAM-SHA-512 (default both)", func(name string) error {
		m, ok := scram.ParseMechanism(name)
		if !ok || len(*f) == 1 {
			return errors.New("want either SCRAM-SHA-256 or SCRAM-SHA-512; leave the flag out for both")
		}
		*f = mechanismFlag{m}
		return nil
	})
	return f
}

func userSet(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "set USER", Aliases: []string{"create", "add"}, Short: "Create a user or change its password",
		Args: command.Args(1, 1, "the name of a user"),
		Long: "Create a user or change its password. Without --password the command asks for it on a terminal, and otherwise reads\n" +
			"one line from standard input. Open connections stay authenticated.",
		Example: "  kbroker user set alice\n  kbroker user set alice --mechanism SCRAM-SHA-512 < password.txt",
	}
	r, mechanisms := o.Remote(c), addMechanismFlag(c)
	r.Complete(c, 1, userNames)
	password := c.Flags().String("password", "", "the password; other users of this machine can see it in the list of processes")
	iterations := c.Flags().Int32("iterations", scram.MinIterations, "rounds of hashing, 4096 to 16384")
	c.RunE = func(c *cobra.Command, names []string) (err error) {
		if *iterations < scram.MinIterations || *iterations > scram.MaxIterations {
			return command.Usagef("--iterations %d: want %d to %d", *iterations, scram.MinIterations, scram.MaxIterations)
		}
		if !c.Flags().Changed("password") {
			if *password, err = readPassword(c.Context(), o); err != nil {
				return err
			}
		}
		if *password == "" {
			return command.Usagef("the password is empty: type it at the prompt, pipe it in, or give --password")
		}
		var credentials []admin.Credential
		for _, m := range *mechanisms {
			credentials = append(credentials, admin.Credential{User: names[0], Mechanism: m.String(), Iterations: *iterations})
		}
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			done, err := a.SetPassword(ctx, credentials, *password)
			return errors.Join(err, showCredentials(r, "set", done))
		})
	}
	return c
}

func userList(o command.Options) *cobra.Command {
	c := &cobra.Command{Use: "list [USER...]", Aliases: []string{"describe"}, Short: "List users and their mechanisms"}
	r := o.Remote(c)
	r.Complete(c, -1, userNames)
	c.RunE = func(c *cobra.Command, names []string) error {
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			credentials, err := a.Credentials(ctx, names...)
			if err != nil {
				return err
			}
			if r.JSON {
				return output.WriteJSON(r.Out, credentials)
			}
			t := output.NewTable(r.Out, "USER", "MECHANISM", "ITERATIONS")
			for _, u := range credentials {
				t.Row(u.User, u.Mechanism, u.Iterations)
			}
			return t.Flush()
		})
	}
	return c
}

func userDelete(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "delete USER...", Short: "Delete the passwords of users; their ACLs stay",
		Long: "Delete the passwords of users. Once a user has none left, each of its connections is closed at its next request.\n" +
			"Its delegation tokens are revoked, and its ACLs stay.",
		Args: command.Args(1, -1, "the names of users"),
	}
	r, mechanisms := o.Remote(c), addMechanismFlag(c)
	r.Complete(c, -1, userNames)
	c.RunE = func(c *cobra.Command, names []string) error {
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			credentials, err := a.Credentials(ctx, names...)
			if err != nil {
				return err
			}
			credentials = slices.DeleteFunc(credentials, func(u admin.Credential) bool {
				return !slices.ContainsFunc(*mechanisms, func(m scram.Mechanism) bool { return m.String() == u.Mechanism })
			})
			if len(credentials) == 0 {
				return fmt.Errorf("there is no %v password to delete; kbroker user list shows what there is", (*mechanisms)[0])
			}
			done, err := a.DeleteCredentials(ctx, credentials)
			return errors.Join(err, showCredentials(r, "deleted", done))
		})
	}
	return c
}

func showCredentials(r *command.Remote, verb string, done []admin.Credential) error {
	if r.JSON {
		return output.WriteJSON(r.Out, map[string]any{verb: done})
	}
	var errs []error
	for _, u := range done {
		errs = append(errs, output.Say(r.Out, "%s the %s password of user %s", verb, u.Mechanism, u.User))
	}
	return errors.Join(errs...)
}

func userNames(ctx context.Context, adm *kadm.Client) ([]string, error) {
	users, err := adm.DescribeUserSCRAMs(ctx)
	return lists.SortedKeys(users), err
}
