package metadata

import (
	"slices"
	"strings"
)

// kafkaVersion describes one level of Apache Kafka's metadata.version.
type kafkaVersion struct {
	// name begins with the release that introduced the level.
	name string
	// changesRecords is set if Kafka's metadata records differ from those of the level before.
	changesRecords bool
	// defaults has the features that a new cluster gets at a higher level from here on.
	defaults map[string]int16
}

// kafkaVersions is the only list of Apache Kafka's releases, indexed by the level of metadata.version. A new row makes nodes offer
// that level and take such clusters over, so follow the checklist in internal/release/README.md when you add one.
var kafkaVersions = [...]kafkaVersion{
	7:  {name: "3.3-IV3"},
	8:  {name: "3.4-IV0", changesRecords: true},
	9:  {name: "3.5-IV0"},
	10: {name: "3.5-IV1"},
	11: {name: "3.5-IV2", changesRecords: true},
	12: {name: "3.6-IV0"},
	13: {name: "3.6-IV1", changesRecords: true},
	14: {name: "3.6-IV2", changesRecords: true},
	15: {name: "3.7-IV0", changesRecords: true},
	16: {name: "3.7-IV1"},
	17: {name: "3.7-IV2", changesRecords: true},
	18: {name: "3.7-IV3"},
	19: {name: "3.7-IV4"},
	20: {name: "3.8-IV0"},
	21: {name: "3.9-IV0", defaults: map[string]int16{FeatureKRaftVersion: 1}},
	22: {name: "4.0-IV0", defaults: map[string]int16{FeatureGroupVersion: 1}},
	23: {name: "4.0-IV1", changesRecords: true},
	24: {name: "4.0-IV2", defaults: map[string]int16{FeatureTransactionVersion: 2}},
	25: {name: "4.0-IV3"},
	26: {name: "4.1-IV0", defaults: map[string]int16{FeatureELRVersion: 1}},
	27: {name: "4.1-IV1"},
	28: {name: "4.2-IV0", defaults: map[string]int16{FeatureShareVersion: 1}},
	29: {name: "4.2-IV1", defaults: map[string]int16{FeatureStreamsVersion: 1}},
	30: {name: "4.3-IV0", changesRecords: true},
	31: {name: "4.4-IV0", defaults: map[string]int16{FeatureShareVersion: 2}},
	32: {name: "4.4-IV1", changesRecords: true},
	33: {name: "4.4-IV2", changesRecords: true},
}

// The lowest and the highest level of FeatureMetadataVersion that this binary knows.
const (
	FirstVersion  int16 = 7
	LatestVersion       = int16(len(kafkaVersions) - 1)
)

// VersionName returns Kafka's name for a level of metadata.version, such as 4.0-IV1, or "" if the level is unknown.
func VersionName(level int16) string {
	if level < FirstVersion || level > LatestVersion {
		return ""
	}
	return kafkaVersions[level].name
}

// KafkaRelease returns the release that introduced a level of metadata.version, such as 4.0, or "" if the level is unknown.
func KafkaRelease(level int16) string {
	release, _, _ := strings.Cut(VersionName(level), "-")
	return release
}

// KafkaDefault returns the level that Kafka gives a feature in a new cluster with a level of metadata.version.
func KafkaDefault(feature string, version int16) (level int16) {
	for _, v := range versionsBetween(0, version) {
		level = max(level, v.defaults[feature])
	}
	return level
}

// DowngradeLosesMetadata reports whether Kafka's records differ between two levels of metadata.version.
func DowngradeLosesMetadata(from, to int16) bool {
	return slices.ContainsFunc(versionsBetween(to, from), func(v kafkaVersion) bool { return v.changesRecords })
}

// versionsBetween returns the known levels above low, up to and including high.
func versionsBetween(low, high int16) []kafkaVersion {
	low, high = max(low, FirstVersion-1), min(high, LatestVersion)
	if low >= high {
		return nil
	}
	return kafkaVersions[low+1 : high+1]
}
