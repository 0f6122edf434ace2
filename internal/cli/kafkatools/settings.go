package kafkatools

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
)

// settings are Java properties.
type settings map[string]string

// readSettings merges the file of one option with the KEY=VALUE pairs of another, which win.
func (a *arguments) readSettings(fileOption, pairOption string) (settings, error) {
	merged := settings{}
	if a.has(fileOption) {
		file, err := config.ReadClientProperties(a.value(fileOption))
		if err != nil {
			return nil, err
		}
		maps.Copy(merged, file)
	}
	for _, pair := range a.values(pairOption) {
		key, value, _ := strings.Cut(pair, "=")
		merged[key] = value
	}
	return merged, nil
}

// take removes a key and returns its value. The keys that remain in the end are those without effect.
func (p settings) take(key, fallback string) string {
	value, ok := p[key]
	if !ok {
		return fallback
	}
	delete(p, key)
	return value
}

// takeWord is take for values whose case and surrounding blanks do not count.
func (p settings) takeWord(key, fallback string) string {
	return strings.ToLower(strings.TrimSpace(p.take(key, fallback)))
}

func (p settings) takeBool(key string, fallback bool) bool {
	return p.takeWord(key, strconv.FormatBool(fallback)) == "true"
}

// takeNumbers stores the values of the keys that are present. It caps them at 31 bits, which is the protocol's limit.
func (p settings) takeNumbers(targets map[string]*int) error {
	for _, key := range lists.SortedKeys(targets) {
		value := p.takeWord(key, strconv.Itoa(*targets[key]))
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil || n < -1 {
			return invalidSetting(key, value, "want a number that is not negative")
		}
		*targets[key] = int(min(n, math.MaxInt32))
	}
	return nil
}

func invalidSetting(key, value, reason string) error {
	return throw(configException, "Invalid value %s for configuration %s: %s", value, key, reason)
}

// checkLeftovers handles the keys that no code took. It refuses those that would change the records. It only warns of the
// others, because one file often serves producers, consumers and administrators.
func (s *session) checkLeftovers(p settings) error {
	for _, key := range lists.SortedKeys(p) {
		switch family, _, _ := strings.Cut(key, "."); {
		case p[key] == "", slices.Contains([]string{"security", "sasl", "ssl", "config"}, family):
		case key == "interceptor.classes":
			return invalidSetting(key, p[key], noJavaClasses)
		default:
			s.logf("WARN", "The property %s has no effect in this tool.", key)
		}
	}
	return nil
}

const noJavaClasses = "this tool cannot load Java classes"

// kafkaClass returns the simple name of a class of Apache Kafka, whose packages differ by release. It leaves other names whole.
func kafkaClass(name string) string {
	if name = strings.TrimSpace(name); strings.HasPrefix(strings.TrimPrefix(name, "org.apache."), "kafka.") {
		return name[strings.LastIndexAny(name, ".$")+1:]
	}
	return name
}

// parsePairs parses KEY=VALUE items and trims both sides. It returns false if an item has no equals sign.
func parsePairs(items []string) (settings, bool) {
	pairs := settings{}
	for _, item := range items {
		key, value, ok := strings.Cut(item, "=")
		if !ok {
			return nil, false
		}
		pairs[strings.TrimSpace(key)] = strings.TrimSpace(value)
	}
	return pairs, true
}

// takeChoice takes a property whose value must be a key of choices.
func takeChoice[T any](p settings, key, fallback string, choices map[string]T) (T, error) {
	word := p.takeWord(key, fallback)
	choice, ok := choices[word]
	if !ok {
		return choice, invalidSetting(key, word, "String must be one of: "+strings.Join(lists.SortedKeys(choices), ", "))
	}
	return choice, nil
}
