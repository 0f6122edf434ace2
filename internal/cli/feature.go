package cli

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/internal/metadata"
)

func featureCommand(o command.Options) *cobra.Command {
	return command.Group("feature", "List and change the feature levels of the cluster", featureList(o), featureUpgrade(o), featureDowngrade(o))
}

// featureLevel is a feature with its finalized level and the range that the answering broker supports.
type featureLevel struct {
	Feature string `json:"feature"`
	Level   int16  `json:"level"`
	Min     int16  `json:"min"`
	Max     int16  `json:"max"`
}

type featureChange struct {
	Feature string `json:"feature"`
	From    int16  `json:"from"`
	To      int16  `json:"to"`
}

func describeFeatures(ctx context.Context, cl *kgo.Client) (map[string]featureLevel, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "kbroker", "1"
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	features := map[string]featureLevel{}
	for _, f := range resp.SupportedFeatures {
		features[f.Name] = featureLevel{Feature: f.Name, Min: f.MinVersion, Max: f.MaxVersion}
	}
	for _, f := range resp.FinalizedFeatures {
		features[f.Name] = featureLevel{f.Name, f.MaxVersionLevel, features[f.Name].Min, features[f.Name].Max}
	}
	return features, kerr.ErrorForCode(resp.ErrorCode)
}

func featureList(o command.Options) *cobra.Command {
	c := &cobra.Command{Use: "list", Aliases: []string{"describe"}, Short: "List features and their levels", Args: command.Args(0, 0, "no argument")}
	r := o.Remote(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		return r.Admin(c.Context(), func(ctx context.Context, _ *kadm.Client, cl *kgo.Client) error {
			features, err := describeFeatures(ctx, cl)
			if err != nil {
				return err
			}
			rows := slices.AppendSeq([]featureLevel{}, maps.Values(features))
			slices.SortFunc(rows, func(a, b featureLevel) int { return strings.Compare(a.Feature, b.Feature) })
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

// Upgrade types of UpdateFeatures.
const (
	upgradeFeature       int8 = 1
	featureSafeDowngrade int8 = 2
)

func featureUpgrade(o command.Options) *cobra.Command {
	return featureUpdate(o, upgradeFeature, &cobra.Command{
		Use: "upgrade [FEATURE=LEVEL...]", Short: "Raise feature levels",
		Long: "Without arguments every feature is raised to the level at which a new cluster begins. Do that once all nodes run\n" +
			"this version. An earlier version cannot be started afterwards.",
		Example: "  kbroker feature upgrade --dry-run\n  kbroker feature upgrade kraft.version=1",
	})
}

func featureDowngrade(o command.Options) *cobra.Command {
	return featureUpdate(o, featureSafeDowngrade, &cobra.Command{
		Use: "downgrade FEATURE=LEVEL...", Short: "Lower feature levels where that loses nothing", Args: command.Args(1, -1, "FEATURE=LEVEL"),
		Example: "  kbroker feature downgrade transaction.version=0",
	})
}

func featureUpdate(o command.Options, upgradeType int8, c *cobra.Command) *cobra.Command {
	r := o.Remote(c)
	dryRun := c.Flags().Bool("dry-run", false, "only check that the change is possible")
	c.RunE = func(c *cobra.Command, pairs []string) error {
		wanted, err := parseLevels(pairs)
		if err != nil {
			return err
		}
		return r.Admin(c.Context(), func(ctx context.Context, _ *kadm.Client, cl *kgo.Client) error {
			features, err := describeFeatures(ctx, cl)
			if err != nil {
				return err
			}
			changes := featureChanges(features, wanted)
			if err := updateFeatures(ctx, cl, changes, upgradeType, *dryRun); err != nil {
				return err
			}
			return showFeatureChanges(r, changes, *dryRun)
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
func featureChanges(features map[string]featureLevel, wanted map[string]int16) []featureChange {
	changes := []featureChange{}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		changes = append(changes, featureChange{name, features[name].Level, wanted[name]})
	}
	for _, f := range metadata.SupportedFeatures() {
		if now := features[f.Name].Level; len(wanted) == 0 && now < f.Initial {
			changes = append(changes, featureChange{f.Name, now, f.Initial})
		}
	}
	return changes
}

func updateFeatures(ctx context.Context, cl *kgo.Client, changes []featureChange, upgradeType int8, dryRun bool) error {
	if len(changes) == 0 {
		return nil
	}
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.ValidateOnly = dryRun
	for _, c := range changes {
		req.FeatureUpdates = append(req.FeatureUpdates, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: c.Feature, MaxVersionLevel: c.To, UpgradeType: upgradeType})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	whole := kmsg.UpdateFeaturesResponseResult{Feature: "features", ErrorCode: resp.ErrorCode, ErrorMessage: resp.ErrorMessage}
	for _, result := range slices.Insert(resp.Results, 0, whole) {
		if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
			return admin.Refused(result.Feature, err, *cmp.Or(result.ErrorMessage, new(string)))
		}
	}
	return nil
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
