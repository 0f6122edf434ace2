package kafkatools

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/metadata"
)

func featuresTool() tool {
	metadataOption := option{"metadata", text, "a release for metadata.version alone"}
	unsafe := option{"unsafe", flag, "ask for it even if metadata would be lost"}
	return tool{
		helpSucceeds: true,
		command:      command{name: "kafka-features", about: "Show and change the cluster's feature levels.", options: []option{bootstrapServer, bootstrapController, commandConfig}},
		subcommands: append([]command{
			{"describe", "Print the supported and the finalized levels.", []option{{"node-id", integer, "the node to ask"}}, describeFeatures},
			{"upgrade", "Raise levels.", []option{metadataOption, releaseVersion, featureLevel, dryRun}, updateFeatures},
			{"downgrade", "Lower levels.", []option{metadataOption, releaseVersion, featureLevel, unsafe, dryRun}, updateFeatures},
			{"disable", "Lower levels to 0.", []option{{"feature", repeated, "a feature's name"}, unsafe, dryRun}, updateFeatures},
		}, releaseCommands()...),
		reportSyntax: func(s *session, e *exception) { s.errorf("Command line error: %s. Type --help for help.", e.message) },
		report:       func(s *session, e *exception) int { s.errorf("%s", e.trace()); return 1 },
	}
}

func fetchFeatures(s *session) (_ *kmsg.ApiVersionsResponse, err error) {
	if err := s.connect("describeFeatures"); err != nil {
		return nil, err
	}
	target := s.target
	if s.has("node-id") {
		if target, err = s.node(s.integer("node-id")); err != nil {
			return nil, err
		}
	}
	resp, err := apiVersionsRequest().RequestWith(s.deadline(), target)
	if err != nil {
		return nil, err
	}
	return resp, refusal(resp.ErrorCode, nil)
}

type supportedFeature = kmsg.ApiVersionsResponseSupportedFeature

func describeFeatures(s *session) error {
	resp, err := fetchFeatures(s)
	if err != nil {
		return err
	}
	finalized := map[string]int16{}
	for _, f := range resp.FinalizedFeatures {
		finalized[f.Name] = f.MaxVersionLevel
	}
	slices.SortFunc(resp.SupportedFeatures, func(a, b supportedFeature) int { return strings.Compare(a.Name, b.Name) })
	for _, f := range resp.SupportedFeatures {
		s.printf("Feature: %-40s  SupportedMinVersion: %-15s  SupportedMaxVersion: %-15s  FinalizedVersionLevel: %-15s  Epoch: %s", f.Name,
			levelName(f.Name, f.MinVersion), levelName(f.Name, f.MaxVersion), levelName(f.Name, finalized[f.Name]), numberOr(resp.FinalizedFeaturesEpoch, "-"))
	}
	return nil
}

// namedLevels returns the levels that the command line spells out.
func namedLevels(s *session) (levels map[string]int16, err error) {
	switch given := s.among("release-version", "metadata", "feature"); {
	case len(given) == 0:
		return nil, tersef("You must specify at least one feature to %s", s.subcommand.name)
	case len(given) > 1 && s.has("release-version"):
		return nil, tersef("Can not specify `release-version` with other feature flags.")
	}
	levels = map[string]int16{}
	for _, name := range s.among("release-version", "metadata") {
		if levels[metadata.FeatureMetadataVersion], err = parseRelease(s.value(name)); err != nil {
			return nil, err
		}
	}
	for _, pair := range s.values("feature") {
		name, level, err := parseFeature(pair + choose(s.subcommand.name == "disable", "=0", ""))
		if _, twice := levels[name]; err != nil || twice {
			return nil, cmp.Or(err, tersef("Feature %s was specified more than once.", name))
		}
		levels[name] = level
	}
	return levels, nil
}

// addReleaseLevels adds the levels that go with metadata.version, as far as the cluster supports them.
func addReleaseLevels(levels map[string]int16, supported []supportedFeature, upgrade bool) {
	for _, f := range kafkaFeatures {
		level := f.levelAt(levels[metadata.FeatureMetadataVersion])
		if i := slices.IndexFunc(supported, func(s supportedFeature) bool { return s.Name == f.name }); i >= 0 && (level > 0 || !upgrade) {
			levels[f.name] = min(level, supported[i].MaxVersion)
		}
	}
}

func updateFeatures(s *session) error {
	const upgrade, safeDowngrade, unsafeDowngrade int8 = 1, 2, 3
	direction := choose(s.subcommand.name == "upgrade", upgrade, choose(s.has("unsafe"), unsafeDowngrade, safeDowngrade))
	levels, err := namedLevels(s)
	if err != nil {
		return err
	}
	current, err := fetchFeatures(s)
	if err != nil {
		return err
	}
	if s.has("release-version") {
		addReleaseLevels(levels, current.SupportedFeatures, direction == upgrade)
	}
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.ValidateOnly = s.has("dry-run")
	for _, name := range sortedKeys(levels) {
		req.FeatureUpdates = append(req.FeatureUpdates, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: name, MaxVersionLevel: levels[name], UpgradeType: direction})
	}
	resp, err := req.RequestWith(s.change(), s.target)
	if err != nil {
		return err
	}
	return printUpdates(s, levels, resp)
}

func printUpdates(s *session, levels map[string]int16, resp *kmsg.UpdateFeaturesResponse) error {
	results := map[string]error{}
	for _, r := range resp.Results {
		results[r.Feature] = refusal(r.ErrorCode, r.ErrorMessage)
	}
	verb, failures := s.subcommand.name, 0
	for _, name := range sortedKeys(levels) {
		to := choose(verb == "disable", "", fmt.Sprint(" to ", levels[name]))
		if err := cmp.Or(refusal(resp.ErrorCode, resp.ErrorMessage), results[name]); err != nil {
			failures++
			s.printf("%s not %s %s%s. %s", choose(s.has("dry-run"), "Can", "Could"), verb, name, to, asException(err).message)
		} else {
			s.printf("%s %s %sd%s.", name, choose(s.has("dry-run"), "can be", "was"), verb, to)
		}
	}
	if failures > 0 {
		return tersef("%d out of %d operation(s) failed.", failures, len(levels))
	}
	return nil
}
