package browse

import (
	"bytes"
	"unicode/utf8"

	"github.com/kbroker/kbroker/internal/admin/keyview"
	"github.com/kbroker/kbroker/internal/console/document"
)

// Record is a record or its preview. A null key or value is nil.
type Record struct {
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
	Timestamp int64    `json:"timestamp"` // Unix milliseconds
	Key       *Data    `json:"key"`
	Value     *Data    `json:"value"`
	Headers   []Header `json:"headers"`
	// Origin is the topic from which a dead letter has come, if its headers say so.
	Origin string `json:"origin,omitempty"`
	// Decoded is set for the records of the coordinators.
	Decoded *Decoded `json:"decoded,omitempty"`
	// KeySchema and ValueSchema are set if the key or the value names a schema of the registry.
	KeySchema   *WithSchema `json:"keySchema,omitempty"`
	ValueSchema *WithSchema `json:"valueSchema,omitempty"`
	// KeyView is the key as its readers see it. ValueView is set only if the query has chosen a decoder for values.
	KeyView   *keyview.View `json:"keyView,omitempty"`
	ValueView *keyview.View `json:"valueView,omitempty"`
	// Payload is the value's JSON without Connect's envelope and with readable logical types, if that differs.
	Payload *Data `json:"payload,omitempty"`
	// Change is set if the value is a change event.
	Change *document.Change `json:"change,omitempty"`
	// Cells has an entry for each of the page's columns, which is nil if the record lacks the field. It is empty if the page has
	// run out of time.
	Cells []*string `json:"cells,omitempty"`
	// State tells why read_committed consumers do not see the record: "aborted", or "unstable" at or above the last stable
	// offset.
	State string `json:"state,omitempty"`
	// Truncated is set if the preview omits anything.
	Truncated bool `json:"truncated,omitempty"`
	// TopicID tells the record from one at the same place in a later topic of the same name.
	TopicID string `json:"topicId,omitempty"`
	// wholeKey is set for the rows of a table.
	wholeKey []byte
}

// Header is a header of a record.
type Header struct {
	Key   *Data `json:"key"`
	Value *Data `json:"value"`
}

// Data holds printable UTF-8 in Text, and anything else in Base64. Size counts the bytes before truncation.
type Data struct {
	Text   string `json:"text,omitempty"`
	Base64 []byte `json:"base64,omitempty"`
	Size   int    `json:"size"`
}

// Decoded is a record of one of the cluster's own topics, as JSON. Value is nil for a tombstone.
type Decoded struct {
	// Type is Kafka's name of the record's schema.
	Type  string `json:"type"`
	Key   *Data  `json:"key"`
	Value *Data  `json:"value"`
}

// WithSchema is a key or a value that names a schema. It has either its JSON or the reason why it cannot be decoded.
type WithSchema struct {
	ID    int    `json:"id,omitempty"`
	GUID  string `json:"guid,omitempty"`
	Type  string `json:"type,omitempty"`
	JSON  *Data  `json:"json,omitempty"`
	Error string `json:"error,omitempty"`
}

// newData copies at most n bytes. It cuts text between characters.
func newData(b []byte, n int) *Data {
	if b == nil {
		return nil
	}
	isControl := func(r rune) bool { return r < ' ' && r != '\n' && r != '\r' && r != '\t' }
	if !utf8.Valid(b) || bytes.ContainsFunc(b[:n], isControl) {
		return &Data{Base64: bytes.Clone(b[:n]), Size: len(b)}
	}
	for n < len(b) && !utf8.RuneStart(b[n]) {
		n--
	}
	return &Data{Text: string(b[:n]), Size: len(b)}
}
