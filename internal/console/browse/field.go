package browse

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// pathStep selects the member of an object by name or, if index is not negative, the element of an array.
type pathStep struct {
	name  string
	index int
}

// stepPattern matches the first step of a path: .name, ["name"], [index] or [*].
var stepPattern = regexp.MustCompile(`^(?:\.([^.\[\]]+)|\[("(?:[^"\\]|\\.)*")\]|\[(\d{1,9})\]|\[\*\])`)

// parsePath returns nil for an empty text. It accepts the $ with which JSONPath begins, and the dot of jq.
func parsePath(text string) ([]pathStep, error) {
	rest := strings.TrimSpace(text)
	switch {
	case rest == "":
		return nil, nil
	case strings.HasPrefix(rest, "$.") || strings.HasPrefix(rest, "$["):
		rest = rest[1:]
	case rest[0] != '.' && rest[0] != '[':
		rest = "." + rest
	}
	invalid := fmt.Errorf(`the field %q is not valid: want a path such as customer.id, items[0].sku or ["a.b"]`, text)
	path := []pathStep{}
	for rest != "" {
		found := stepPattern.FindStringSubmatch(rest)
		if found == nil {
			return nil, invalid
		}
		rest = rest[len(found[0]):]
		step := pathStep{name: found[1], index: -1}
		switch {
		case found[0] == "[*]": // a name is looked up in every element anyway
			continue
		case found[3] != "":
			step.index, _ = strconv.Atoi(found[3]) // the pattern admits nine digits
		case found[2] != "" && json.Unmarshal([]byte(found[2]), &step.name) != nil:
			return nil, invalid
		}
		path = append(path, step)
	}
	return path, nil
}

// schemaPrefixBytes is the length of the zero byte and the schema id that a schema registry's serializers write before JSON.
const schemaPrefixBytes = 5

// matchesField compares the strings, numbers, booleans and nulls at the filter's path, or below it. Numbers keep their
// spelling, so a long id is never rounded. It builds no tree, so it needs no more memory than a copy of the data.
func (f *filter) matchesField(ctx context.Context, data []byte) bool {
	if len(data) > schemaPrefixBytes && data[0] == 0 {
		data = data[schemaPrefixBytes:]
	}
	if !json.Valid(data) { // this also bounds the depth of the walk
		return false
	}
	w := fieldWalk{ctx: ctx, filter: f, decoder: json.NewDecoder(bytes.NewReader(data))}
	w.decoder.UseNumber()
	w.value(f.path)
	return w.found
}

// fieldWalk reads one JSON text. Its methods return whether to go on.
type fieldWalk struct {
	ctx     context.Context
	filter  *filter
	decoder *json.Decoder
	found   bool
}

// value reads the next value, in which the rest of the path is to be followed.
func (w *fieldWalk) value(path []pathStep) bool {
	if len(path) == 0 && len(w.filter.text) == 0 {
		w.found = true
		return false
	}
	token, err := w.decoder.Token()
	switch {
	case err != nil || w.ctx.Err() != nil:
		return false
	case token == json.Delim('{') || token == json.Delim('['):
		return w.children(token == json.Delim('{'), path)
	case len(path) > 0:
		return true
	case token == nil:
		token = "null"
	}
	w.found = w.filter.matches(w.ctx, fmt.Append([]byte{}, token))
	return !w.found
}

// children reads the rest of an object or an array.
func (w *fieldWalk) children(isObject bool, path []pathStep) bool {
	for i := 0; w.decoder.More(); i++ {
		here := pathStep{index: i}
		if isObject {
			token, _ := w.decoder.Token() // the text is valid
			here.name, _ = token.(string)
			here.index = -1
		}
		var goOn bool
		switch {
		case len(path) == 0 || !isObject && path[0].index < 0:
			goOn = w.value(path)
		case path[0] == here:
			goOn = w.value(path[1:])
		default:
			goOn = w.decoder.Decode(&skipped{}) == nil && w.ctx.Err() == nil
		}
		if !goOn {
			return false
		}
	}
	_, err := w.decoder.Token()
	return err == nil
}

// skipped takes any JSON value and keeps nothing.
type skipped struct{}

func (*skipped) UnmarshalJSON([]byte) error { return nil }
