package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/internal/security/authorizer"
)

func aclCommand(o command.Options) *cobra.Command {
	return command.Group("acl", "Create, list and delete ACLs", aclCreate(o), aclList(o), aclDelete(o))
}

func aclCreate(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "create", Aliases: []string{"add"}, Short: "Allow or deny operations on resources", Args: command.Args(0, 0, "only flags"),
		Example: "  kbroker acl create --allow-principal User:shop --producer --topic orders- --resource-pattern-type prefixed\n" +
			"  kbroker acl create --allow-principal User:billing --consumer --topic orders-eu --group billing",
	}
	r, flags := o.Remote(c), newACLFlags(c, "literal")
	c.RunE = func(c *cobra.Command, _ []string) error {
		filters, err := flags.filters()
		if err != nil {
			return err
		}
		creations := make([]kmsg.CreateACLsRequestCreation, len(filters))
		for i, f := range filters {
			if creations[i], err = creationOf(f); err != nil {
				return err
			}
		}
		return runACLs(c.Context(), r, "created", createACLs, creations)
	}
	return c
}

func aclList(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List all ACLs, or those that match the flags", Args: command.Args(0, 0, "only flags"),
		Example: "  kbroker acl list --topic orders-eu    # includes the prefixes and wildcards that apply to it",
	}
	r, flags := o.Remote(c), newACLFilterFlags(c, "match")
	c.RunE = func(c *cobra.Command, _ []string) error {
		filters, err := flags.filters()
		if err != nil {
			return err
		}
		return runACLs(c.Context(), r, "", describeACLs, filters)
	}
	return c
}

func aclDelete(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "delete", Aliases: []string{"remove"}, Short: "Delete the ACLs that match the flags; a flag that is left out matches everything",
		Args: command.Args(0, 0, "only flags"), Example: "  kbroker acl delete --principal User:billing --dry-run",
	}
	r, flags := o.Remote(c), newACLFilterFlags(c, "any")
	dryRun := c.Flags().Bool("dry-run", false, "only list the ACLs that would be deleted")
	c.RunE = func(c *cobra.Command, _ []string) error {
		filters, err := flags.filters()
		switch {
		case err != nil:
			return err
		case filters[0].Principal == nil && filters[0].ResourceName == nil:
			return command.Usagef("want a principal or a resource whose ACLs are to be deleted")
		case *dryRun:
			return runACLs(c.Context(), r, "", describeACLs, filters)
		}
		return runACLs(c.Context(), r, "deleted", deleteACLs, filters)
	}
	return c
}

// aclInfo is an ACL as the commands print it.
type aclInfo struct {
	Principal    string `json:"principal"`
	Host         string `json:"host"`
	Permission   string `json:"permission"`
	Operation    string `json:"operation"`
	ResourceType string `json:"resourceType"`
	PatternType  string `json:"patternType"`
	ResourceName string `json:"resourceName"`
}

// runACLs sends a request and prints the ACLs that it returns, also when others failed. verb is empty for a plain list.
func runACLs[T any](ctx context.Context, r *command.Remote, verb string, send func(context.Context, *kgo.Client, []T) ([]aclInfo, error), items []T) error {
	return r.Admin(ctx, func(ctx context.Context, _ *kadm.Client, cl *kgo.Client) error {
		acls, err := send(ctx, cl, items)
		if err != nil && len(acls) == 0 {
			return err
		}
		return errors.Join(err, printACLs(r, verb, acls))
	})
}

func printACLs(r *command.Remote, verb string, acls []aclInfo) error {
	key := func(a aclInfo) []string {
		return []string{a.Principal, a.ResourceType, a.ResourceName, a.PatternType, a.Permission, a.Operation, a.Host}
	}
	slices.SortFunc(acls, func(a, b aclInfo) int { return slices.Compare(key(a), key(b)) })
	acls = append([]aclInfo{}, slices.Compact(acls)...) // never null in JSON
	switch {
	case r.JSON && verb == "":
		return output.WriteJSON(r.Out, acls)
	case r.JSON:
		return output.WriteJSON(r.Out, map[string]any{verb: acls})
	case verb != "":
		if err := output.Say(r.Out, "%s %s", verb, output.Plural(len(acls), "ACL")); err != nil || len(acls) == 0 {
			return err
		}
	}
	t := output.NewTable(r.Out, "PRINCIPAL", "HOST", "PERMISSION", "OPERATION", "RESOURCE", "PATTERN", "NAME")
	for _, a := range acls {
		t.Row(a.Principal, a.Host, a.Permission, a.Operation, a.ResourceType, a.PatternType, a.ResourceName)
	}
	return t.Flush()
}

func createACLs(ctx context.Context, cl *kgo.Client, creations []kmsg.CreateACLsRequestCreation) (created []aclInfo, err error) {
	resp, err := (&kmsg.CreateACLsRequest{Creations: creations}).RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	if len(resp.Results) != len(creations) {
		return nil, fmt.Errorf("the cluster returned %s for %s", output.Plural(len(resp.Results), "result"), output.Plural(len(creations), "ACL"))
	}
	for i, a := range creations {
		if result := resp.Results[i]; result.ErrorCode != 0 {
			err = cmp.Or(err, aclError(result.ErrorCode, result.ErrorMessage))
			continue
		}
		created = append(created, aclInfo{a.Principal, a.Host, a.PermissionType.String(), authorizer.OperationName(a.Operation),
			a.ResourceType.String(), a.ResourcePatternType.String(), a.ResourceName})
	}
	return created, err
}

func describeACLs(ctx context.Context, cl *kgo.Client, filters []aclFilter) (found []aclInfo, err error) {
	for _, f := range filters {
		resp, err := (&kmsg.DescribeACLsRequest{
			ResourceType: f.ResourceType, ResourceName: f.ResourceName, ResourcePatternType: f.ResourcePatternType,
			Principal: f.Principal, Host: f.Host, Operation: f.Operation, PermissionType: f.PermissionType,
		}).RequestWith(ctx, cl)
		if err == nil {
			err = aclError(resp.ErrorCode, resp.ErrorMessage)
		}
		if err != nil {
			return nil, err
		}
		for _, res := range resp.Resources {
			for _, a := range res.ACLs {
				found = append(found, aclInfo{a.Principal, a.Host, a.PermissionType.String(), authorizer.OperationName(a.Operation),
					res.ResourceType.String(), res.ResourcePatternType.String(), res.ResourceName})
			}
		}
	}
	return found, nil
}

func deleteACLs(ctx context.Context, cl *kgo.Client, filters []aclFilter) (deleted []aclInfo, err error) {
	resp, err := (&kmsg.DeleteACLsRequest{Filters: filters}).RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, result := range resp.Results {
		err = cmp.Or(err, aclError(result.ErrorCode, result.ErrorMessage))
		for _, a := range result.MatchingACLs {
			if err = cmp.Or(err, aclError(a.ErrorCode, a.ErrorMessage)); a.ErrorCode == 0 {
				deleted = append(deleted, aclInfo{a.Principal, a.Host, a.PermissionType.String(), authorizer.OperationName(a.Operation),
					a.ResourceType.String(), a.ResourcePatternType.String(), a.ResourceName})
			}
		}
	}
	return deleted, err
}

// aclError explains an error code of the ACL APIs. It returns nil for 0.
func aclError(code int16, message *string) error {
	switch code {
	case 0:
		return nil
	case kerr.SecurityDisabled.Code:
		return fmt.Errorf("the cluster has no access control (%w); set super.users and authorizer.class.name=%s on every node",
			admin.Code(kerr.SecurityDisabled), config.StandardAuthorizer)
	case kerr.ClusterAuthorizationFailed.Code:
		return fmt.Errorf("listing ACLs needs DESCRIBE on the cluster, and changing them needs ALTER (%w); log in with --command-config",
			admin.Code(kerr.ClusterAuthorizationFailed))
	}
	return admin.Refused("ACLs", kerr.ErrorForCode(code), *cmp.Or(message, new("")))
}
