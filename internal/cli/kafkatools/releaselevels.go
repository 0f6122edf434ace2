package kafkatools

import "github.com/kbroker/kbroker/internal/metadata"

// ReleaseLevels returns the feature levels of a new cluster of a Kafka release, such as 3.9, 4.0.1 or 4.0-IV1.
func ReleaseLevels(release string) (map[string]int16, error) {
	version, err := parseRelease(release)
	if err != nil {
		return nil, err
	}
	levels := map[string]int16{metadata.FeatureMetadataVersion: version}
	for _, f := range kafkaFeatures {
		levels[f.name] = f.levelAt(version)
	}
	return levels, nil
}
