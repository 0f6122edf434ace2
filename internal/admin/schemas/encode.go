package schemas

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kbroker/kbroker/internal/base/charset"
	"github.com/kbroker/kbroker/internal/schema/format"
	"github.com/kbroker/kbroker/internal/schema/jsontree"
)

// Encoder turns JSON into the keys or values of one schema, with its id as a prefix.
type Encoder struct {
	version Version
	schema  *format.Schema
	message []int
	prefix  []byte
}

// NewEncoder returns an encoder for a version of a subject. message names a Protobuf message type, or is empty.
func (c *Client) NewEncoder(ctx context.Context, subject string, version int, message string) (*Encoder, error) {
	e, err := c.loadEncoder(ctx, subject, version)
	if err != nil {
		return nil, err
	}
	return e, e.chooseMessage(message)
}

func (c *Client) loadEncoder(ctx context.Context, subject string, version int) (*Encoder, error) {
	found, err := c.Get(ctx, subject, version)
	if err != nil {
		return nil, err
	}
	e := &Encoder{version: found}
	if e.schema, _, err = c.parse(ctx, format.Source{Type: found.Type, Text: found.Text, References: found.References}); err != nil {
		return nil, fmt.Errorf("version %d of %s: %w", found.Version, subject, err)
	}
	return e, nil
}

func (e *Encoder) chooseMessage(name string) (err error) {
	if e.message, err = e.schema.Message(name); err != nil {
		return err
	}
	e.prefix, err = new(sr.ConfluentHeader).AppendEncode(nil, e.version.ID, e.message)
	return err
}

// Encode encodes a JSON document. A string may stand without its quotes. nil stays nil, so that it remains a tombstone.
func (e *Encoder) Encode(document []byte) ([]byte, error) {
	if document == nil {
		return nil, nil
	}
	text, err := charset.Unicode(string(document))
	if err != nil {
		return nil, err
	}
	payload, err := e.schema.Encode([]byte(text), e.message)
	if start := strings.TrimSpace(text); start == "" {
		err = errors.New("it is blank, but must be JSON")
	} else if err != nil && start[0] != '{' && start[0] != '[' && (start[0] != '"' || !json.Valid([]byte(text))) {
		if quoted, stringErr := e.schema.Encode(jsontree.AppendString(nil, text), e.message); stringErr == nil {
			payload, err = quoted, nil
		}
	}
	if err != nil {
		return nil, fmt.Errorf("it does not fit version %d of %s: %w", e.version.Version, e.version.Subject, err)
	}
	return slices.Concat(e.prefix, payload), nil
}

// EncodePart replaces the JSON in the key or the value of a record. It drops a header that would name another schema.
func (e *Encoder) EncodePart(rec *kgo.Record, part Part) (err error) {
	if isStale := func(h kgo.RecordHeader) bool { return h.Key == part.Header() }; slices.ContainsFunc(rec.Headers, isStale) {
		rec.Headers = slices.DeleteFunc(slices.Clone(rec.Headers), isStale)
	}
	data := part.Of(rec)
	if *data, err = e.Encode(*data); err != nil {
		return fmt.Errorf("the %s: %w", part, err)
	}
	return nil
}
