package state

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"maps"
	"slices"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// This file handles the metadata and the rules of a schema, which together are called its contract. They are stored as the client
// has sent them. The registry reads them only to compare, merge and hash them.

type schemaMetadata struct {
	Tags       map[string][]string `json:"tags"`
	Properties map[string]string   `json:"properties"`
	Sensitive  []string            `json:"sensitive"`
}

type rule struct {
	Name, Doc, Kind, Mode, Type string
	Tags                        []string
	Params                      map[string]string
	Expr, OnSuccess, OnFailure  string
	Disabled                    bool
}

type ruleSet struct{ MigrationRules, DomainRules, EncodingRules []rule }

// versionProperty is set by some registries to the number of the version, so the next version does not inherit it.
const versionProperty = "confluent:version"

// decodeLeniently returns as much of a value as has the expected types.
func decodeLeniently[T any](raw json.RawMessage) (value T) {
	if len(raw) > 0 {
		_ = json.Unmarshal(raw, &value) // stored values may be invalid, and new ones pass checkContract
	}
	return value
}

func checkContract(metadata, rules json.RawMessage) error {
	if len(metadata) > 0 {
		if err := json.Unmarshal(metadata, new(schemaMetadata)); err != nil {
			return Errorf(InvalidSchema, "The metadata are invalid: %v.", err)
		}
	}
	if len(rules) > 0 {
		if err := json.Unmarshal(rules, new(ruleSet)); err != nil {
			return Errorf(InvalidRuleSet, "The rule set is invalid: %v.", err)
		}
	}
	return nil
}

func hashContract(h io.Writer, metadata, rules json.RawMessage) {
	if metadata == nil && rules == nil {
		return
	}
	writeSet := func(set []string) { writeAll(h, slices.Compact(lists.Sorted(set))...) }
	writeMap := func(m map[string]string) {
		for _, key := range lists.SortedKeys(m) {
			writeAll(h, key, m[key])
		}
	}
	m := decodeLeniently[schemaMetadata](metadata)
	for _, path := range lists.SortedKeys(m.Tags) {
		writeAll(h, path)
		writeSet(m.Tags[path])
	}
	writeMap(m.Properties)
	writeSet(m.Sensitive)
	for _, r := range rulesIn(rules) {
		writeAll(h, r.Name, r.Doc, cmp.Or(r.Kind, "TRANSFORM"), cmp.Or(r.Mode, "WRITEREAD"), r.Type)
		writeSet(r.Tags)
		writeMap(r.Params)
		writeAll(h, r.Expr, r.OnSuccess, r.OnFailure)
		if r.Disabled {
			writeAll(h, "\x01")
		}
	}
}

// orNil maps JSON's null to nil.
func orNil(raw json.RawMessage) json.RawMessage {
	if len(raw) == 0 || string(raw) == "null" {
		return nil
	}
	return raw
}

// sameJSON ignores the order of fields, and those that are empty. Clients differ in both.
func sameJSON(a, b json.RawMessage) bool {
	return bytes.Equal(a, b) || bytes.Equal(encode(prune(decodeLeniently[any](a))), encode(prune(decodeLeniently[any](b))))
}

// prune removes the fields that are null, false, empty collections or the version property. It returns nil if nothing is left.
func prune(value any) any {
	switch v := value.(type) {
	case map[string]any:
		for key, field := range v {
			if v[key] = prune(field); v[key] == nil || key == versionProperty {
				delete(v, key)
			}
		}
		if len(v) == 0 {
			return nil
		}
	case []any:
		for i := range v {
			v[i] = prune(v[i])
		}
		if len(v) == 0 {
			return nil
		}
	case bool:
		if !v {
			return nil
		}
	}
	return value
}

// inherited returns the metadata that a version passes on to the next.
func inherited(metadata json.RawMessage) json.RawMessage {
	if !bytes.Contains(metadata, []byte(versionProperty)) {
		return metadata
	}
	return orNil(encode(prune(decodeLeniently[any](metadata))))
}

// merge combines metadata, or rule sets. A later tag, property or rule replaces an earlier one of the same name.
func merge(layers ...json.RawMessage) json.RawMessage {
	layers = slices.DeleteFunc(layers, func(layer json.RawMessage) bool { return orNil(layer) == nil })
	switch len(layers) {
	case 0:
		return nil
	case 1:
		return layers[0]
	}
	merged := map[string]any{}
	for _, layer := range layers {
		for key, field := range decodeLeniently[map[string]any](layer) {
			merged[key] = mergeField(merged[key], field)
		}
	}
	return encode(merged)
}

func mergeField(earlier, later any) any {
	switch l := later.(type) {
	case nil:
		return earlier
	case map[string]any:
		if e, ok := earlier.(map[string]any); ok {
			maps.Copy(e, l)
			return e
		}
	case []any:
		if e, ok := earlier.([]any); ok {
			replaced := map[string]bool{}
			for _, element := range l {
				replaced[nameOf(element)] = true
			}
			return append(slices.DeleteFunc(e, func(element any) bool { return replaced[nameOf(element)] }), l...)
		}
	}
	return later
}

// nameOf returns the name of a rule, or a string itself.
func nameOf(element any) string {
	if object, ok := element.(map[string]any); ok {
		element = object["name"]
	}
	name, _ := element.(string)
	return name
}

// HasRule reports whether the schema has a rule of a type, such as ENCRYPT.
func (s *Schema) HasRule(kind string) bool {
	return slices.ContainsFunc(rulesIn(s.RuleSet), func(r rule) bool { return r.Type == kind })
}

func rulesIn(raw json.RawMessage) []rule {
	set := decodeLeniently[ruleSet](raw)
	return slices.Concat(set.MigrationRules, set.DomainRules, set.EncodingRules)
}

// hasSensitiveValues reports whether another registry may have encrypted a part of the metadata.
func (s *Schema) hasSensitiveValues() bool {
	m := decodeLeniently[schemaMetadata](s.Metadata)
	return slices.ContainsFunc(m.Sensitive, func(name string) bool { return m.Properties[name] != "" })
}
