package cli

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/internal/metadata"
)

func featureCommand(o command.Options) *cobra.Command {
	return command.Group("feature", "List and change the feature levels of the cluster", featureList(o), featureUpgrade(o),
		featureDowngrade(o))
}

type featureChange struct {
	Feature string `json:"feature"`
	From    int16  `json:"from"`
	To      int16  `json:"to"`
}

func (c featureChange) beginsSyncs() bool {
	return c.Feature == metadata.FeatureKbrokerVersion && c.From < metadata.LevelSyncedByDefault && c.To >= metadata.LevelSyncedByDefault
}

// announceSyncs says what the new level means for writes. The first text also holds if the brokers cannot be asked.
func announceSyncs(ctx context.Context, r *command.Remote, a *admin.Client) {
	given, _ := admin.FlushMessagesOfBrokers(ctx, a)
	if _, optedOut := given[admin.Unsynced]; !optedOut || len(given) > 1 {
		r.Progressf("from level %d on, every write is synced to disk unless its topic or broker has opted out; "+
			"'kbroker docs operate/syncs' has the price, and how to opt out", metadata.LevelSyncedByDefault)
		return
	}
	r.Progressf("writes stay unsynced, as in Apache Kafka, because %s opts out; 'kbroker docs operate/syncs' says how to have them "+
		"survive a power failure", admin.FlushMessagesDefault)
}

func featureList(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Aliases: []string{"describe"}, Short: "List features and their levels", Args: command.Args(0, 0, "no argument"),
	}
	r := o.RemoteOrController(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			features, err := a.Features(ctx, nil)
			if err != nil {
				return err
			}
			rows := features.Sorted()
			if r.JSON {
				return output.WriteJSON(r.Out, rows)
			}
			t := output.NewTable(r.Out, "FEATURE", "LEVEL", "MIN", "MAX")
			for _, f := range rows {
				t.Row(f.Feature, f.Level, f.Min, f.Max)
			}
			return t.Flush()
		})
	}
	return c
}

func featureUpgrade(o command.Options) *cobra.Command {
	return featureUpdate(o, admin.Upgrade, &cobra.Command{
		Use: "upgrade [FEATURE=LEVEL...]", Short: "Raise feature levels",
		Long: "Without arguments every feature is raised to the level at which a new cluster begins. Do that once all nodes run\n" +
			"this version. An earlier version cannot be started afterwards.",
		Example: "  kbroker feature upgrade --dry-run\n  kbroker feature upgrade kraft.version=1",
	})
}

func featureDowngrade(o command.Options) *cobra.Command {
	return featureUpdate(o, admin.SafeDowngrade, &cobra.Command{
		Use: "downgrade FEATURE=LEVEL...", Short: "Lower feature levels, if that loses no metadata",
		Args:    command.Args(1, -1, "FEATURE=LEVEL"),
		Example: "  kbroker feature downgrade transaction.version=0",
	})
}

func featureUpdate(o command.Options, how admin.FeatureDirection, c *cobra.Command) *cobra.Command {
	r := o.RemoteOrController(c)
	dryRun := c.Flags().Bool("dry-run", false, "only check that the change is possible")
	c.RunE = func(c *cobra.Command, pairs []string) error {
		wanted, err := parseLevels(pairs)
		if err != nil {
			return err
		}
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) error {
			features, err := a.Features(ctx, nil)
			if err != nil {
				return err
			}
			changes := featureChanges(features.ByName, wanted)
			levels := map[string]int16{}
			for _, change := range changes {
				levels[change.Feature] = change.To
			}
			outcomes, err := a.UpdateFeatures(ctx, levels, how, *dryRun)
			if err := cmp.Or(err, outcomes.Err()); err != nil {
				return err
			}
			err = showFeatureChanges(r, changes, *dryRun)
			if slices.ContainsFunc(changes, featureChange.beginsSyncs) {
				announceSyncs(ctx, r, a)
			}
			return err
		})
	}
	return c
}

func parseLevels(pairs []string) (map[string]int16, error) {
	levels := map[string]int16{}
	for _, p := range pairs {
		name, text, _ := strings.Cut(p, "=")
		level, err := strconv.ParseUint(strings.TrimSpace(text), 10, 15)
		if err != nil {
			return nil, command.Usagef("%q is not of the form FEATURE=LEVEL, such as kraft.version=1", p)
		}
		levels[strings.TrimSpace(name)] = int16(level)
	}
	return levels, nil
}

// featureChanges lists the wanted levels by name. If none is wanted, it lists those of a new cluster that are not reached yet.
func featureChanges(features map[string]admin.Feature, wanted map[string]int16) []featureChange {
	changes := []featureChange{}
	for _, name := range lists.SortedKeys(wanted) {
		changes = append(changes, featureChange{name, features[name].Level, wanted[name]})
	}
	for _, f := range metadata.SupportedFeatures() {
		if now := features[f.Name].Level; len(wanted) == 0 && now < f.Initial {
			changes = append(changes, featureChange{f.Name, now, f.Initial})
		}
	}
	return changes
}

func showFeatureChanges(r *command.Remote, changes []featureChange, dryRun bool) error {
	if r.JSON {
		return output.WriteJSON(r.Out, changes)
	}
	if len(changes) == 0 {
		return output.Say(r.Out, "every feature is at the level of a new cluster already")
	}
	verb := "changed"
	if dryRun {
		verb = "can change"
	}
	var errs []error
	for _, c := range changes {
		errs = append(errs, output.Say(r.Out, "%s %s from %d to %d", verb, c.Feature, c.From, c.To))
	}
	return errors.Join(errs...)
}
