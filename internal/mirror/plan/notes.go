package plan

import (
	"fmt"
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/internal/metadata/settings"
)

const entrySyntax = "Each entry is a regular expression for a whole name, so a prefix is written as shop.* and not as shop*"

// NotCopied tells the operator of a new mirror how this cluster will differ from the source.
func NotCopied(s *Snapshot, l Local, cfg *config.Config) (notes []string) {
	if entries := l.Mirror.Properties.Unmatched("topics", lists.SortedKeys(s.Topics)); len(entries) > 0 {
		notes = append(notes, fmt.Sprintf("these entries of topics match no topic to copy: %s. %s. "+
			"Topics in topics.exclude, and those that the source hides from the mirror's user, do not count", strings.Join(entries, ", "), entrySyntax))
	} else if len(s.Topics) == 0 {
		notes = append(notes, "the source shows no selected topic; it leaves out those on which the mirror's user lacks READ")
	}
	if s.GroupsErr != nil {
		notes = append(notes, s.GroupsErr.Error())
	} else if entries := l.Mirror.Properties.Unmatched("groups", lists.SortedKeys(s.Groups)); len(entries) > 0 {
		notes = append(notes, fmt.Sprintf("these entries of groups match no group with offsets in the copied topics: %s. %s. "+
			"Groups in groups.exclude, and those that the source hides from the mirror's user, do not count", strings.Join(entries, ", "), entrySyntax))
	} else if len(s.Groups) == 0 {
		notes = append(notes, "the source shows no group with offsets; it leaves out those on which the mirror's user lacks DESCRIBE")
	}
	configs, dropped, replicas := NewConfigs(cfg), map[string][]string{}, 0
	var untiered []string
	for _, name := range lists.SortedKeys(s.Topics) {
		if l.Image.Topic(name) != nil {
			continue
		}
		overrides, left, _ := configs.Overrides(s.Topics[name].Configs)
		for _, setting := range left {
			key, _, _ := strings.Cut(setting, "=")
			dropped[key] = append(dropped[key], name)
		}
		if l.Mirror.Settings.Tiered && strings.Contains(overrides[policyKey], "compact") {
			untiered = append(untiered, name)
		}
		replicas = max(replicas, s.Topics[name].Replicas)
	}
	for _, key := range lists.SortedKeys(dropped) {
		notes = append(notes, fmt.Sprintf("the source's %.100s is not copied for %s", key, mirrorapi.Some(dropped[key])))
	}
	if len(untiered) > 0 {
		notes = append(notes, "compacted topics cannot be tiered before their promotion: "+mirrorapi.Some(untiered))
	}
	if own := settings.DefaultReplicas(cfg, l.Image); own < replicas {
		notes = append(notes, fmt.Sprintf("the topics get this cluster's default.replication.factor of %d, but have up to %d replicas in the source",
			own, replicas))
	}
	return append(notes, mirrorapi.NotCopied)
}
