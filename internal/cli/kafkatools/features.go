package kafkatools

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/metadata"
)

func featuresTool() tool {
	metadataOption := option{"metadata", text, "a release for metadata.version alone"}
	unsafe := option{"unsafe", flag, "ask for it even if metadata would be lost"}
	return tool{
		helpSucceeds: true,
		command: command{name: "kafka-features", about: "Show and change the cluster's feature levels.",
			options: []option{bootstrapServer, bootstrapController, commandConfig}},
		subcommands: append([]command{
			{"describe", "Print the supported and the finalized levels.", []option{{"node-id", integer, "the node to ask"}},
				describeFeatures},
			{"upgrade", "Raise levels.", []option{metadataOption, releaseVersion, featureLevel, dryRun}, updateFeatures},
			{"downgrade", "Lower levels.", []option{metadataOption, releaseVersion, featureLevel, unsafe, dryRun}, updateFeatures},
			{"disable", "Lower levels to 0.", []option{{"feature", repeated, "a feature's name"}, unsafe, dryRun}, updateFeatures},
		}, releaseCommands()...),
		reportSyntax: func(s *session, e *exception) { s.errorf("Command line error: %s. Type --help for help.", e.message) },
		report:       func(s *session, e *exception) int { s.errorf("%s", e.trace()); return 1 },
	}
}

func fetchFeatures(s *session) (admin.Features, error) {
	var node kmsg.Requestor
	err := s.connect("describeFeatures")
	if err == nil && s.has("node-id") {
		node, err = s.admin.Node(s.integer("node-id"))
	}
	if err != nil {
		return admin.Features{}, err
	}
	return s.admin.Features(s.deadline(), node)
}

func describeFeatures(s *session) error {
	features, err := fetchFeatures(s)
	if err != nil {
		return err
	}
	for _, f := range features.Sorted() {
		s.printf("Feature: %-40s  SupportedMinVersion: %-15s  SupportedMaxVersion: %-15s  FinalizedVersionLevel: %-15s  Epoch: %s", f.Feature,
			levelName(f.Feature, f.Min), levelName(f.Feature, f.Max), levelName(f.Feature, f.Level), numberOr(features.Epoch, "-"))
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
		if s.subcommand.name == "disable" {
			pair += "=0"
		}
		name, level, err := parseFeature(pair)
		if _, twice := levels[name]; err != nil || twice {
			return nil, cmp.Or(err, tersef("Feature %s was specified more than once.", name))
		}
		levels[name] = level
	}
	return levels, nil
}

// addReleaseLevels adds the levels that go with metadata.version, as far as the cluster supports them.
func addReleaseLevels(levels map[string]int16, supported map[string]admin.Feature, upgrade bool) {
	for _, f := range kafkaFeatures {
		level := f.levelAt(levels[metadata.FeatureMetadataVersion])
		if known, ok := supported[f.name]; ok && (level > 0 || !upgrade) {
			levels[f.name] = min(level, known.Max)
		}
	}
}

func updateFeatures(s *session) error {
	how := admin.SafeDowngrade
	if s.subcommand.name == "upgrade" {
		how = admin.Upgrade
	} else if s.has("unsafe") {
		how = admin.UnsafeDowngrade
	}
	levels, err := namedLevels(s)
	if err != nil {
		return err
	}
	current, err := fetchFeatures(s)
	if err != nil {
		return err
	}
	if s.has("release-version") {
		addReleaseLevels(levels, current.ByName, how == admin.Upgrade)
	}
	outcomes, err := s.admin.UpdateFeatures(s.change(), levels, how, s.has("dry-run"))
	if outcomes == nil {
		return err
	}
	return printUpdates(s, levels, outcomes, err)
}

// printUpdates counts a refusal of the whole request against every feature.
func printUpdates(s *session, levels map[string]int16, outcomes admin.Outcomes, refused error) error {
	verb, could, was, failures := s.subcommand.name, "Could", "was", 0
	if s.has("dry-run") {
		could, was = "Can", "can be"
	}
	for _, name := range lists.SortedKeys(levels) {
		to := fmt.Sprint(" to ", levels[name])
		if verb == "disable" {
			to = ""
		}
		if err := cmp.Or(refused, outcomes[name]); err != nil {
			failures++
			s.printf("%s not %s %s%s. %s", could, verb, name, to, asException(err).message)
		} else {
			s.printf("%s %s %sd%s.", name, was, verb, to)
		}
	}
	if failures > 0 {
		return tersef("%d out of %d operation(s) failed.", failures, len(levels))
	}
	return nil
}
