package records

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/cli/command"
)

// jsonInput is a recordjson.Record as produce reads it. Raw fields tell null from absent, and admit any JSON as a key or value.
type jsonInput struct {
	Topic     string          `json:"topic"`  // ignored
	Offset    int64           `json:"offset"` // ignored
	Partition int32           `json:"partition"`
	Timestamp json.RawMessage `json:"timestamp"`
	Key       json.RawMessage `json:"key"`
	KeyBase64 []byte          `json:"keyBase64"`
	Value     json.RawMessage `json:"value"`
	ValBase64 []byte          `json:"valueBase64"`
	Headers   []struct {
		Key       string          `json:"key"`
		Value     json.RawMessage `json:"value"`
		ValBase64 []byte          `json:"valueBase64"`
	} `json:"headers"`
}

const jsonInputForm = `want objects such as {"key":"k","value":"v","headers":[{"key":"h","value":"1"}]}`

// jsonSource reads a sequence of objects, which may span lines.
func jsonSource(in io.Reader) recordSource {
	lines := &lineReader{in: in, json: true}
	capped := &cappedReader{in: &jsonFeed{lines: lines}}
	decoder := json.NewDecoder(capped)
	decoder.DisallowUnknownFields()
	return recordSource{locate: lines.locate, read: func(rec *kgo.Record) error {
		capped.used = 0
		j := jsonInput{Partition: anyPartition}
		err := decoder.Decode(&j)
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			err = errors.New(strings.TrimPrefix(wrong.Field+": unexpected "+wrong.Value, ": "))
		}
		switch {
		case err == nil:
			return j.fill(rec)
		case errors.Is(err, io.EOF):
			return err
		}
		return fmt.Errorf("%w; %s", err, jsonInputForm)
	}}
}

// jsonFeed gives the decoder at most one line per read, so the current line is the one that an error is about.
type jsonFeed struct {
	lines *lineReader
	rest  bytes.Buffer
}

func (f *jsonFeed) Read(p []byte) (int, error) {
	if f.rest.Len() == 0 {
		line, err := f.lines.next()
		if err != nil {
			return 0, err
		}
		if !utf8.Valid(line) { // the decoder would replace the bytes silently
			return 0, errors.New("the text is not UTF-8 (other bytes belong in keyBase64 and valueBase64)")
		}
		f.rest.Write(line)
		f.rest.WriteByte('\n')
	}
	return f.rest.Read(p)
}

func (j *jsonInput) fill(rec *kgo.Record) (err error) {
	if j.Value == nil && j.ValBase64 == nil { // a forgotten value must not delete the key
		return errors.New(`the record has no "value"; a tombstone has "value":null`)
	}
	rec.Partition = j.Partition
	if rec.Key, err = jsonBytes("key", j.Key, j.KeyBase64); err != nil {
		return err
	}
	if rec.Value, err = jsonBytes("value", j.Value, j.ValBase64); err != nil {
		return err
	}
	for _, h := range j.Headers {
		value, err := jsonBytes("value", h.Value, h.ValBase64)
		if err != nil {
			return fmt.Errorf("header %q: %w", h.Key, err)
		}
		rec.Headers = append(rec.Headers, kgo.RecordHeader{Key: h.Key, Value: value})
	}
	rec.Timestamp, err = jsonTime(j.Timestamp)
	return err
}

func jsonBytes(field string, raw json.RawMessage, binary []byte) ([]byte, error) {
	switch {
	case raw == nil || string(raw) == "null":
		return binary, nil
	case binary != nil:
		return nil, fmt.Errorf("want %s or %[1]sBase64, not both", field)
	case raw[0] == '"':
		var text string
		err := json.Unmarshal(raw, &text)
		return []byte(text), err
	}
	var compact bytes.Buffer
	err := json.Compact(&compact, raw)
	return compact.Bytes(), err
}

// jsonTime returns the zero time, which the client replaces with the present, for a missing timestamp.
func jsonTime(raw json.RawMessage) (time.Time, error) {
	if raw == nil || string(raw) == "null" {
		return time.Time{}, nil
	}
	at, err := command.ParseTime(strings.Trim(string(raw), `"`))
	if millis, invalid := strconv.ParseInt(string(raw), 10, 64); invalid == nil {
		at, err = time.UnixMilli(millis), nil
	}
	if err != nil {
		return at, fmt.Errorf("timestamp %.40s: want a time such as \"2026-01-31T12:00:00Z\", or milliseconds since 1970", raw)
	}
	return at, nil
}
