package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/quota"
)

func quotaCommand(o command.Options) *cobra.Command {
	return command.Group("quota", "List, set and delete the quotas of users, clients and addresses", quotaList(o), quotaSet(o), quotaDelete(o))
}

// quotaEntity maps entity types to names. A nil name is the default of its type.
type quotaEntity map[string]*string

// String returns the entity as the flags that select it, without their dashes.
func (e quotaEntity) String() string {
	var parts []string
	for _, c := range e.components() {
		if c.Name == nil {
			parts = append(parts, "default-"+c.Type)
		} else {
			parts = append(parts, c.Type+"="+*c.Name)
		}
	}
	return strings.Join(parts, " ")
}

func (e quotaEntity) components() (out kadm.ClientQuotaEntity) {
	for _, t := range quota.Types() {
		if name, ok := e[t]; ok {
			out = append(out, kadm.ClientQuotaEntityComponent{Type: t, Name: name})
		}
	}
	return out
}

// quotaEntityFlags adds the flags that select an entity and returns the function that reads them.
func quotaEntityFlags(c *cobra.Command, required bool) func() (quotaEntity, error) {
	names, defaults := map[string]*string{}, map[string]*bool{}
	for _, t := range quota.Types() {
		names[t] = c.Flags().String(t, "", "the "+t+" with this `name`")
		defaults[t] = c.Flags().Bool("default-"+t, false, "every "+t+" that has no quota of its own")
	}
	return func() (quotaEntity, error) {
		e := quotaEntity{}
		for _, t := range quota.Types() {
			switch named := c.Flags().Changed(t); {
			case named && *defaults[t]:
				return nil, command.Usagef("--%s and --default-%s exclude each other", t, t)
			case named && *names[t] == "":
				return nil, command.Usagef("--%s is empty; --default-%s selects the default", t, t)
			case named:
				e[t] = names[t]
			case *defaults[t]:
				e[t] = nil
			}
		}
		if _, ip := e[quota.TypeIP]; ip && len(e) > 1 {
			return nil, command.Usagef("the quota of an address cannot also name a user or a client id")
		}
		if required && len(e) == 0 {
			return nil, command.Usagef("name an entity with --user, --client-id or --ip, or with --default-user, --default-client-id or --default-ip")
		}
		return e, nil
	}
}

// keys returns the quota keys that fit the entity.
func (e quotaEntity) keys() (keys []string) {
	_, ip := e[quota.TypeIP]
	for key := range metadata.QuotaKeys {
		if (key == metadata.ConnectionCreationRate) == ip {
			keys = append(keys, key.String())
		}
	}
	return keys
}

// parseKey accepts a key in any case, and with dashes or dots for underscores.
func (e quotaEntity) parseKey(text string) (string, error) {
	key := strings.NewReplacer("-", "_", ".", "_").Replace(strings.ToLower(strings.TrimSpace(text)))
	if !slices.Contains(e.keys(), key) {
		return "", command.Usagef("%q is not a quota of %s; want %s", text, e, strings.Join(e.keys(), ", "))
	}
	return key, nil
}

// entityQuotas is the JSON form of an entity and its limits.
type entityQuotas struct {
	Entity quotaEntity        `json:"entity"`
	Quotas map[string]float64 `json:"quotas"`
}

func quotaList(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Aliases: []string{"describe"}, Short: "List all quotas, or those whose entity has the given parts", Args: command.Args(0, 0, "no arguments"),
		Example: "  kbroker quota list\n  kbroker quota list --user alice --json",
	}
	r, entity := o.Remote(c), quotaEntityFlags(c, false)
	c.RunE = func(c *cobra.Command, _ []string) error {
		filter, err := entity()
		if err != nil {
			return err
		}
		return r.Admin(c.Context(), func(ctx context.Context, adm *kadm.Client, _ *kgo.Client) error {
			list, err := describeQuotas(ctx, adm, filter, false)
			if err != nil {
				return err
			}
			if r.JSON {
				return output.WriteJSON(r.Out, list)
			}
			t := output.NewTable(r.Out, "ENTITY", "QUOTA", "LIMIT")
			for _, q := range list {
				for _, key := range slices.Sorted(maps.Keys(q.Quotas)) {
					t.Row(q.Entity.String(), key, strconv.FormatFloat(q.Quotas[key], 'f', -1, 64))
				}
			}
			return t.Flush()
		})
	}
	return c
}

// describeQuotas returns the entities that contain filter, sorted. With strict it returns only the entity that equals filter.
func describeQuotas(ctx context.Context, adm *kadm.Client, filter quotaEntity, strict bool) ([]entityQuotas, error) {
	var components []kadm.DescribeClientQuotaComponent
	for _, c := range filter.components() {
		match := kmsg.QuotasMatchTypeExact
		if c.Name == nil {
			match = kmsg.QuotasMatchTypeDefault
		}
		components = append(components, kadm.DescribeClientQuotaComponent{Type: c.Type, MatchName: c.Name, MatchType: match})
	}
	described, err := adm.DescribeClientQuotas(ctx, strict, components)
	list := []entityQuotas{}
	for _, d := range described {
		q := entityQuotas{quotaEntity{}, map[string]float64{}}
		for _, c := range d.Entity {
			q.Entity[c.Type] = c.Name
		}
		for _, v := range d.Values {
			q.Quotas[v.Key] = v.Value
		}
		list = append(list, q)
	}
	slices.SortFunc(list, func(a, b entityQuotas) int { return cmp.Compare(a.Entity.String(), b.Entity.String()) })
	return list, err
}

func quotaSet(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "set KEY=LIMIT...", Short: "Set quotas of a user, a client id or an address", Args: command.Args(1, -1, "quotas such as producer_byte_rate=1048576"),
		Long: `Set quotas of a user, a client id, both together, or an address. The other quotas of that entity stay.

  producer_byte_rate        bytes per second, on each broker
  consumer_byte_rate        bytes per second, on each broker
  request_percentage        percent of one processor, on each broker
  controller_mutation_rate  partitions created or deleted per second
  connection_creation_rate  new connections per second, on each broker; only for addresses`,
		Example: "  kbroker quota set --user alice producer_byte_rate=1048576\n  kbroker quota set --default-ip connection_creation_rate=50",
	}
	r, entity := o.Remote(c), quotaEntityFlags(c, true)
	c.RunE = func(c *cobra.Command, pairs []string) error {
		e, err := entity()
		if err != nil {
			return err
		}
		limits := map[string]float64{}
		for _, pair := range pairs {
			name, text, _ := strings.Cut(pair, "=")
			key, err := e.parseKey(name)
			if err != nil {
				return err
			}
			limit, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
			if err != nil || limit <= 0 || math.IsNaN(limit) || math.IsInf(limit, 0) {
				return command.Usagef("%q: want %s=NUMBER, above 0 and without a unit; kbroker quota delete removes a quota", pair, key)
			}
			limits[key] = limit
		}
		return r.Admin(c.Context(), func(ctx context.Context, adm *kadm.Client, _ *kgo.Client) error {
			return alterQuotas(ctx, r, adm, entityQuotas{e, limits}, false)
		})
	}
	return c
}

func quotaDelete(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "delete [KEY...]", Short: "Delete the named quotas of an entity, or all of them",
		Example: "  kbroker quota delete --user alice producer_byte_rate\n  kbroker quota delete --default-client-id",
	}
	r, entity := o.Remote(c), quotaEntityFlags(c, true)
	c.RunE = func(c *cobra.Command, keys []string) error {
		e, err := entity()
		for i := 0; err == nil && i < len(keys); i++ {
			keys[i], err = e.parseKey(keys[i])
		}
		if err != nil {
			return err
		}
		return r.Admin(c.Context(), func(ctx context.Context, adm *kadm.Client, _ *kgo.Client) error {
			found, err := describeQuotas(ctx, adm, e, true)
			if err != nil {
				return err
			}
			limits := map[string]float64{}
			for _, q := range found {
				maps.Copy(limits, q.Quotas)
			}
			maps.DeleteFunc(limits, func(key string, _ float64) bool { return len(keys) > 0 && !slices.Contains(keys, key) })
			if len(limits) == 0 {
				return fmt.Errorf("%s has no such quota; kbroker quota list shows those that exist", e)
			}
			return alterQuotas(ctx, r, adm, entityQuotas{e, limits}, true)
		})
	}
	return c
}

// alterQuotas sets or removes the quotas in q and reports them.
func alterQuotas(ctx context.Context, r *command.Remote, adm *kadm.Client, q entityQuotas, remove bool) error {
	entry, keys := kadm.AlterClientQuotaEntry{Entity: q.Entity.components()}, slices.Sorted(maps.Keys(q.Quotas))
	for _, key := range keys {
		entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: key, Value: q.Quotas[key], Remove: remove})
	}
	results, err := adm.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{entry})
	if err != nil {
		return err
	}
	for _, res := range results {
		if res.Err != nil {
			return admin.Refused("quotas of "+q.Entity.String(), res.Err, res.ErrMessage)
		}
	}
	verb := "set"
	if remove {
		verb = "deleted"
	}
	if r.JSON {
		return output.WriteJSON(r.Out, map[string]any{"entity": q.Entity, verb: q.Quotas})
	}
	return output.Say(r.Out, "%s %s of %s", verb, strings.Join(keys, ", "), q.Entity)
}
