package auditlog

import (
	"maps"
	"slices"
)

// Details holds the content of an action. Its values must be encodable as JSON, and none may be a secret.
type Details map[string]any

// encode returns the details as JSON. If that is longer than limit, it returns an object with the beginning of that text.
func (d Details) encode(limit int) []byte {
	encoded := marshal(excerptOfMap(&excerpt{room: limit}, d))
	if len(encoded) > limit {
		return marshal(Details{"truncated": clip(string(encoded), limit)})
	}
	return encoded
}

// excerpt copies details until their texts have more bytes than a line can hold. A request can bring tens of megabytes of text, and
// JSON makes control characters six times as long, so the rest must not reach the encoder (auditlog.AU1). The copy is made in the
// encoder's order, and thus begins as the whole would.
type excerpt struct {
	// room is negative once the copy is sure to be too long.
	room int
}

func excerptOfMap[V any](e *excerpt, d map[string]V) Details {
	if d == nil {
		return nil
	}
	copied := Details{}
	for _, name := range slices.Sorted(maps.Keys(d)) {
		if e.room < 0 {
			break
		}
		e.room -= len(name)
		copied[name] = e.ofValue(d[name])
	}
	return copied
}

func (e *excerpt) ofValue(value any) any {
	switch v := value.(type) {
	case Details:
		return excerptOfMap(e, v)
	case map[string]string:
		return excerptOfMap(e, v)
	case []string:
		return e.ofList(v)
	case string:
		e.room -= len(v)
	case *string:
		e.room -= len(orEmpty(v))
	}
	return value
}

func (e *excerpt) ofList(list []string) []string {
	for i, text := range list {
		if e.room < 0 {
			return list[:i]
		}
		e.room -= len(text) + len(`""`) // Even empty texts fill a line.
	}
	return list
}
