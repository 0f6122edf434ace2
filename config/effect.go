package config

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A dynamic change is never ignored silently. A key that acts takes effect at once. A change that would promise something
// and not deliver it is refused. The remaining keys are harmless, and operators' tools set them routinely: they are stored,
// and reported as having no effect.

// NoEffectNote ends the documentation that DescribeConfigs returns for a key without effect.
const NoEffectNote = " It has no effect in kbroker."

func (k *Key) describedDoc() string {
	if k.Acts || k.Doc == "" {
		return k.Doc
	}
	return k.Doc + NoEffectNote
}

// CheckTakesEffect refuses dynamic broker configs that the user would rely on although they change nothing.
func CheckTakesEffect(configs map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		switch k, text := lookupBrokerKey(name), strings.TrimSpace(configs[name]); {
		case k == nil:
		case k.AtStart:
			return &InvalidError{Code: kerr.InvalidRequest, Message: "kbroker reads " + name + " only when it starts:" +
				" set it in the broker's file or environment and restart it"}
		case k.Plugin && text != "" && text != orEmpty(k.Default):
			return &InvalidError{Code: kerr.InvalidRequest, Message: name + " names a Java plug-in, which kbroker cannot load: leave it at its default"}
		}
	}
	return nil
}

// DynamicWithoutEffect returns the sorted names of this broker's dynamic configs that are unknown or change nothing.
func (c *Config) DynamicWithoutEffect() []string {
	names := map[string]bool{}
	for _, layer := range []map[string]string{c.layers.dynamicDefault, c.layers.dynamic} {
		for name := range layer {
			if k := lookupBrokerKey(name); k == nil || !k.Acts {
				names[name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

const dedupeBuffer, cleanerThreads = "log.cleaner.dedupe.buffer.size", "log.cleaner.threads"

// setsSmallestDedupeBuffer reports whether configs, on top of c, leave exactly 1 MiB for each cleaner thread.
func (c *Config) setsSmallestDedupeBuffer(configs map[string]string) bool {
	number := func(key string) int64 {
		text := cmp.Or(configs[key], orEmpty(c.Value(key)))
		v, _ := parseType(brokerKeys.byName[key], &text) // ValidateBroker reports invalid values
		return v.num
	}
	return configs[dedupeBuffer]+configs[cleanerThreads] != "" && number(dedupeBuffer)/max(number(cleanerThreads), 1) == 1<<20
}

// checkDedupeChange refuses a change to exactly 1 MiB for each cleaner thread, as Kafka does. It is no rule of every
// configuration, because files and stored configs with that value must keep loading.
func (c *Config) checkDedupeChange(current, next map[string]string) error {
	changes := func(key string) bool { return next[key] != "" && next[key] != current[key] }
	if (changes(dedupeBuffer) || changes(cleanerThreads)) && c.setsSmallestDedupeBuffer(next) {
		return &InvalidError{Code: kerr.InvalidRequest, Message: dedupeBuffer + " must be more than 1MB per cleaner thread."}
	}
	return nil
}
