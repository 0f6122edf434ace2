package kafkatools

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/internal/metadata"
)

// metadataVersions names the levels of metadata.version, beginning with firstMetadataLevel.
var metadataVersions = []string{
	"3.3-IV3", "3.4-IV0", "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0", "3.6-IV1", "3.6-IV2", "3.7-IV0", "3.7-IV1", "3.7-IV2",
	"3.7-IV3", "3.7-IV4",
	"3.8-IV0", "3.9-IV0", "4.0-IV0", "4.0-IV1", "4.0-IV2", "4.0-IV3", "4.1-IV0", "4.1-IV1", "4.2-IV0", "4.2-IV1", "4.3-IV0",
	"4.4-IV0", "4.4-IV1", "4.4-IV2",
}

const firstMetadataLevel = 7

// kafkaFeature is a feature of Apache Kafka. Its level n is the default from metadata.version since[n-1] on.
type kafkaFeature struct {
	name  string
	since []int16
	// requires is the least metadata.version for any level above 0, or 0.
	requires int16
}

var kafkaFeatures = []kafkaFeature{
	{metadata.FeatureKRaftVersion, []int16{21}, 0},
	{metadata.FeatureTransactionVersion, []int16{24, 24}, 0},
	{metadata.FeatureGroupVersion, []int16{22}, 0},
	{metadata.FeatureELRVersion, []int16{26}, 23},
	{"share.version", []int16{28, 31}, 0},
	{"streams.version", []int16{29}, 0},
}

func (f kafkaFeature) levelAt(release int16) int16 {
	return int16(len(filter(f.since, func(since int16) bool { return since <= release })))
}

func metadataVersionName(level int16) (name string, ok bool) {
	if i := int(level) - firstMetadataLevel; i >= 0 && i < len(metadataVersions) {
		return metadataVersions[i], true
	}
	return fmt.Sprint("UNKNOWN ", level), false
}

// levelName returns a level as Kafka prints it: by name for metadata.version, and otherwise as a number.
func levelName(feature string, level int16) string {
	if feature != metadata.FeatureMetadataVersion {
		return fmt.Sprint(level)
	}
	name, _ := metadataVersionName(level)
	return name
}

// parseRelease returns the level of metadata.version for 4.0-IV1, or the release's last level for 4.0 and 4.0.1.
func parseRelease(release string) (int16, error) {
	parts := strings.Split(release, ".")
	short := strings.Join(parts[:min(2, len(parts))], ".")
	for i, name := range slices.Backward(metadataVersions) {
		if name == short || strings.HasPrefix(name, short+"-") {
			return int16(firstMetadataLevel + i), nil
		}
	}
	return 0, tersef("Unknown metadata.version '%s'. Supported metadata.version are: %s", release,
		strings.Join(metadataVersions, ", "))
}

func parseFeature(pair string) (name string, level int16, err error) {
	name, number, ok := strings.Cut(pair, "=")
	n, err := strconv.ParseUint(strings.TrimSpace(number), 10, 15)
	switch {
	case !ok:
		return "", 0, tersef("Can't parse feature=level string %s: equals sign not found.", pair)
	case err != nil:
		return "", 0, tersef("Can't parse feature=level string %s: unable to parse %s as a short.", pair, number)
	}
	return strings.TrimSpace(name), int16(n), nil
}

var (
	releaseVersion = option{"release-version|r", text, "a Kafka release, such as 4.0 or 4.0-IV3"}
	featureLevel   = option{"feature|f", repeated, "a feature as NAME=LEVEL"}
)

// releaseCommands are the subcommands that kafka-features and kafka-storage share.
func releaseCommands() []command {
	return []command{
		{"version-mapping", "Print the feature levels of a Kafka release, by default the latest.", []option{releaseVersion},
			printVersionMapping},
		{"feature-dependencies", "Print what a feature level of Kafka requires.", []option{featureLevel}, printDependencies},
	}
}

func printVersionMapping(s *session) error {
	release := cmp.Or(s.value("release-version"), metadataVersions[len(metadataVersions)-1])
	level, err := parseRelease(release)
	if err != nil {
		return err
	}
	s.printf("metadata.version=%d (%s)", level, release)
	for _, f := range kafkaFeatures {
		s.printf("%s=%d", f.name, f.levelAt(level))
	}
	return nil
}

func printDependencies(s *session) error {
	for _, pair := range s.values("feature") {
		name, level, err := parseFeature(pair)
		release, isRelease := metadataVersionName(level)
		switch i := slices.IndexFunc(kafkaFeatures, func(f kafkaFeature) bool { return f.name == name }); {
		case err != nil:
			return err
		case name == metadata.FeatureMetadataVersion && isRelease:
			s.printf("%s=%d (%s) has no dependencies.", name, level, release)
		case name != metadata.FeatureMetadataVersion && i < 0:
			return tersef("Unknown feature: %s", name)
		case i < 0 || int(level) > len(kafkaFeatures[i].since):
			return tersef("Unknown %s %d", name, level)
		case level > 0 && kafkaFeatures[i].requires > 0:
			needed := kafkaFeatures[i].requires
			s.printf("%s=%d requires:\n    metadata.version=%d (%s)", name, level, needed,
				levelName(metadata.FeatureMetadataVersion, needed))
		default:
			s.printf("%s=%d has no dependencies.", name, level)
		}
	}
	return s.require("feature")
}
