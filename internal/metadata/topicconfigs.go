package metadata

import "github.com/kbroker/kbroker/config"

// CheckConfigLevel returns an error if the cluster has not reached the level that config/keys/topic.tsv gives a topic config.
// A node of an earlier release would ignore the config, and so break its promise.
func (img *Image) CheckConfigLevel(key string) error {
	k := config.LookupKey(config.ResourceTopic, key)
	if k == nil || k.Level == 0 {
		return nil
	}
	return img.RequireLevel(k.Level, "Topics with "+key)
}

// MirrorCopiesConfig reports whether the source of a mirror decides a topic config. The others belong to this cluster.
func MirrorCopiesConfig(key string) bool {
	k := config.LookupKey(config.ResourceTopic, key)
	return k == nil || !k.Local
}
