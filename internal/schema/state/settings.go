package state

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// A setting belongs to a scope: a subject, a context such as ":.orders:", or the empty name for the default context.

// Mode says which changes a scope accepts.
type Mode string

// The modes. Any other that the topic may hold counts as ReadOnly.
const (
	ReadWrite Mode = "READWRITE"
	ReadOnly  Mode = "READONLY"
	// ReadOnlyOverride is ReadOnly that also overrules the modes of the subjects.
	ReadOnlyOverride Mode = "READONLY_OVERRIDE"
	// Import takes ids and versions from the requests, and checks no compatibility.
	Import Mode = "IMPORT"
)

// Config holds the fields of a CONFIG record, also those that only other registries use. It must not be modified.
type Config map[string]json.RawMessage

const (
	// levelField holds the compatibility level in records and answers, and requestLevelField in requests.
	levelField        = "compatibilityLevel"
	requestLevelField = "compatibility"
	defaultLevel      = "BACKWARD"
	policyField       = "compatibilityPolicy"
	lenientPolicy     = "LENIENT"
	// MaxConfigBytes limits the configuration of one scope.
	MaxConfigBytes = 256 << 10
)

var levels = []string{"NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"}

// options are the fields of a Config that have an effect.
type options struct {
	Level     string `json:"compatibilityLevel"`
	Alias     string `json:"alias"`
	Normalize bool   `json:"normalize"`
	Policy    string `json:"compatibilityPolicy"`
	// Validate is nil for format.Customary.
	Validate *bool `json:"validateNewSchemas"`
	// Group names a property of the metadata. Only versions with the same value are checked against each other.
	Group            string          `json:"compatibilityGroup"`
	DefaultMetadata  json.RawMessage `json:"defaultMetadata"`
	OverrideMetadata json.RawMessage `json:"overrideMetadata"`
	DefaultRuleSet   json.RawMessage `json:"defaultRuleSet"`
	OverrideRuleSet  json.RawMessage `json:"overrideRuleSet"`
}

// optionNames are the names of the fields of options.
var optionNames = func() (names []string) {
	for field := range reflect.TypeFor[options]().Fields() {
		names = append(names, field.Tag.Get("json"))
	}
	return names
}()

// isIgnored reports whether a setting asks for something that this registry does not do.
func isIgnored(name string, value json.RawMessage) bool {
	if name == "validateFields" || name == "validateRules" {
		return string(value) != "false"
	}
	return !slices.Contains(optionNames, name)
}

// HasGlobalLevel reports whether the topic holds a compatibility level for the whole default context.
func (s *State) HasGlobalLevel() bool {
	return slices.ContainsFunc(enclosing(""), func(scope string) bool {
		own, _ := s.configs.Get(scope)
		return own[levelField] != nil
	})
}

func decodeConfig(raw []byte) (Config, error) {
	c := Config{}
	if err := json.Unmarshal(raw, &c); err != nil {
		return nil, err
	}
	maps.DeleteFunc(c, func(name string, value json.RawMessage) bool { return name == "subject" || orNil(value) == nil })
	return c, nil
}

// WithoutContracts hides the metadata and rules in a configuration, because they may hold secrets.
func (c Config) WithoutContracts() Config {
	shown := maps.Clone(c)
	for name, value := range shown {
		if len(value) > 0 && value[0] == '{' {
			shown[name] = encode("[hidden]")
		}
	}
	return shown
}

// enclosing returns a scope and those that it inherits from, the widest first.
func enclosing(scope string) []string {
	return slices.Compact([]string{join(globalContext, ""), join(ContextOf(scope), ""), scope})
}

// effectiveConfig takes each field from the narrowest scope that has it. An alias is not inherited.
func (v View) effectiveConfig(scope string) Config {
	effective := Config{levelField: encode(strings.ToUpper(cmp.Or(v.Level, defaultLevel)))}
	for _, name := range enclosing(scope) {
		delete(effective, "alias")
		own, _ := v.configs.Get(name)
		maps.Copy(effective, own)
	}
	return effective
}

func (v View) options(scope string) options {
	return decodeLeniently[options](encode(v.effectiveConfig(scope)))
}

// resolveAlias returns the subject that a name stands for. An alias of an alias is not followed.
func (s *State) resolveAlias(subject string) string {
	own, _ := s.configs.Get(subject)
	if alias := decodeLeniently[string](own["alias"]); alias != "" {
		return Qualify(ContextOf(subject), alias)
	}
	return subject
}

func (s *State) effectiveMode(scope string) Mode {
	if mode, _ := s.modes.Get(""); mode == ReadOnlyOverride {
		return mode
	}
	effective := ReadWrite
	for _, name := range enclosing(scope) {
		if mode, ok := s.modes.Get(name); ok && effective != ReadOnlyOverride {
			effective = mode
		}
	}
	return effective
}

// checkWritable returns an error if the mode of a scope forbids all changes.
func (s *State) checkWritable(scope string) error {
	if mode := s.effectiveMode(scope); mode != ReadWrite && mode != Import {
		return Errorf(NotPermitted, "%s is in mode %s. Set its mode to READWRITE first.", describeScope(scope), mode)
	}
	return nil
}

func describeScope(scope string) string {
	switch context, name := Split(scope); {
	case scope == "":
		return "The registry"
	case name == "":
		return "Context " + quote(context)
	}
	return "Subject " + quote(scope)
}

// updatedConfig returns the configuration of a scope after a request has set some of its fields.
func (s *State) updatedConfig(scope string, request Config) (Config, error) {
	next, changed := Config{}, false
	own, _ := s.configs.Get(scope)
	maps.Copy(next, own)
	for _, name := range lists.SortedKeys(request) {
		value := request[name]
		if name == requestLevelField {
			name = levelField
		}
		switch {
		case orNil(value) == nil && own[name] != nil && isIgnored(name, own[name]):
			delete(next, name)
			changed = true
		case orNil(value) == nil || name == "subject":
		case isIgnored(name, value) && !bytes.Equal(value, own[name]): // a client may send back what it has read
			return nil, Errorf(InvalidConfig, "This registry does not have the setting %.100q. It has %s.",
				name, strings.Replace(strings.Join(optionNames, ", "), levelField, requestLevelField, 1))
		default:
			next[name], changed = value, true
		}
	}
	encoded := encode(next)
	var o options
	switch err := json.Unmarshal(encoded, &o); {
	case err != nil:
		return nil, Errorf(InvalidConfig, "The configuration is invalid: %v.", err)
	case !changed:
		return nil, Errorf(InvalidConfig, `The request sets nothing. Send for example {"compatibility":"FULL"}.`)
	case len(encoded) > MaxConfigBytes:
		return nil, Errorf(TooLarge, "The configuration has %d bytes, more than the limit of %d.", len(encoded), MaxConfigBytes)
	case orNil(request[policyField]) != nil && !slices.Contains([]string{"STRICT", lenientPolicy}, strings.ToUpper(o.Policy)):
		return nil, Errorf(InvalidConfig, "%.100q is not a compatibility policy. Use STRICT or LENIENT.", o.Policy)
	case orNil(request["alias"]) != nil && o.Alias != "" && TopicOf(scope) == "":
		return nil, Errorf(InvalidConfig, "Only a subject can be an alias. Name one in the path.")
	}
	if _, has := next[levelField]; has {
		level := strings.ToUpper(o.Level)
		if !slices.Contains(levels, level) {
			return nil, Errorf(InvalidConfig, "%.100q is not a compatibility level. Use one of %s.", o.Level, strings.Join(levels, ", "))
		}
		next[levelField] = encode(level)
	}
	for _, err := range []error{
		checkScope(o.Alias), checkContract(o.DefaultMetadata, o.DefaultRuleSet), checkContract(o.OverrideMetadata, o.OverrideRuleSet),
	} {
		if err != nil {
			return nil, err
		}
	}
	return next, nil
}
