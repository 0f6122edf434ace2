package keys

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/schema/jsontree"
)

// respelledAtOnce is the number of keys whose other spellings are in memory together.
const respelledAtOnce = 50_000

// OtherSpellings tells a user what Misspelled has tried.
const OtherSpellings = "without its spaces or quotes, or with its JSON fields in another order"

// Misspelled returns those of e.NotFound that have a value in a similar spelling, which is not among the keys. Their receipt
// would be true and still mislead. encode has made the keys from the texts.
func (t *Topic) Misspelled(ctx context.Context, e *Erasure, keys []Key, texts []string, encode func(string) ([][]byte, error)) ([]int, error) {
	listed := map[string]bool{}
	for _, encoding := range slices.Concat(keys...) {
		listed[string(encoding)] = true
	}
	var misspelled []int
	for part := range slices.Chunk(e.NotFound, respelledAtOnce) {
		var similar []Key
		var positions []int
		for _, n := range part {
			for _, text := range respell(texts[n-1]) {
				key, err := encode(text)
				if key = slices.DeleteFunc(key, func(b []byte) bool { return listed[string(b)] }); err == nil && len(key) > 0 {
					similar, positions = append(similar, key), append(positions, n)
				}
			}
		}
		if len(similar) == 0 {
			continue
		}
		err := t.locateEach(ctx, similar, func(i int, _ []byte, places []Place) {
			if slices.ContainsFunc(places, func(at Place) bool { return !at.Tombstone }) {
				misspelled = append(misspelled, positions[i])
			}
		})
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrUnsearched, err)
		}
	}
	return slices.Compact(misspelled), nil
}

// respell returns what a key may have been before it went through a spreadsheet or was typed again.
func respell(text string) []string {
	text = strings.TrimSpace(text)
	all := []string{text}
	if n := len(text); n >= 2 && text[0] == text[n-1] && strings.Contains(`"'`, text[:1]) {
		quote := text[:1]
		text = strings.ReplaceAll(text[1:n-1], quote+quote, quote)
		all = append(all, text, strings.TrimSpace(text))
	}
	var compact bytes.Buffer
	var fields map[string]json.RawMessage
	if json.Compact(&compact, []byte(text)) == nil && json.Unmarshal(compact.Bytes(), &fields) == nil {
		all = append(append(all, compact.String()), reorder(fields)...)
	}
	return all
}

// reorder writes an object in at most six orders, the sorted one first. For up to three fields there are no others.
func reorder(fields map[string]json.RawMessage) (objects []string) {
	var members []string
	for _, name := range lists.SortedKeys(fields) {
		members = append(members, fmt.Sprintf("%s:%s", jsontree.AppendString(nil, name), fields[name]))
	}
	for range 2 {
		for i := range min(len(members), 3) {
			objects = append(objects, "{"+strings.Join(slices.Concat(members[i:], members[:i]), ",")+"}")
		}
		slices.Reverse(members)
	}
	return objects
}
