package config

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Overridden is a setting of the file, the environment or the command line that has no effect, because the cluster stores
// another value.
type Overridden struct {
	// Given is the setting without effect, and Stored the dynamic config that is in force. Their names differ if they are
	// synonyms. The values of a sensitive key are nil.
	Given, Stored Synonym
}

// Overridden lists the static settings that a dynamic config overrides with another value, ordered by the stored key.
func (c *Config) Overridden() (list []Overridden) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(c.layers.dynamic)), maps.Keys(c.layers.dynamicDefault))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		synonyms := c.layers.synonyms(name)
		at := slices.IndexFunc(synonyms, func(s Synonym) bool { return s.Source == kmsg.ConfigSourceStaticBrokerConfig })
		if at <= 0 {
			continue
		}
		o, k := Overridden{Given: synonyms[at], Stored: synonyms[0]}, keyOrSecret(name)
		if *o.Given.Value == *o.Stored.Value && o.Given.Name == name {
			continue
		}
		o.Given.Value, o.Stored.Value = keyOrSecret(o.Given.Name).shown(o.Given.Value), k.shown(o.Stored.Value)
		if o.Given.Name != name || o.Given.Value == nil || o.Stored.Value == nil || *o.Given.Value != *o.Stored.Value {
			list = append(list, o)
		}
	}
	return list
}
