package kafkatools

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// lineReader makes records of lines that have the form [HEADERS delimiter][KEY separator]VALUE.
type lineReader struct {
	parseKey, parseHeaders, ignoreError                bool
	keySeparator, headersDelimiter, headerKeySeparator []byte
	headersSeparator                                   *regexp.Regexp
	// nullMarker is nil if no text stands for null.
	nullMarker []byte
	lineNumber int
}

func newLineReader(s *session) (*lineReader, error) {
	if class := s.value("line-reader"); class != "" && kafkaClass(class) != "LineMessageReader" {
		return nil, tersef("--line-reader %s is not supported: %s", class, noJavaClasses)
	}
	p, err := s.readSettings("reader-config", "reader-property")
	if err != nil {
		return nil, err
	}
	r := &lineReader{
		parseKey: p.takeBool("parse.key", false), parseHeaders: p.takeBool("parse.headers", false),
		ignoreError:  p.takeBool("ignore.error", false),
		keySeparator: []byte(p.take("key.separator", "\t")), headersDelimiter: []byte(p.take("headers.delimiter", "\t")),
		headerKeySeparator: []byte(p.take("headers.key.separator", ":")),
	}
	separator := p.take("headers.separator", ",")
	if r.headersSeparator, err = regexp.Compile(separator); err != nil {
		return nil, invalidSetting("headers.separator", separator, err.Error())
	}
	marks := []string{string(r.headersDelimiter), separator, string(r.headerKeySeparator)}
	if len(duplicates(marks)) > 0 {
		return nil, throw(kafkaException, "headers.delimiter, headers.separator and headers.key.separator may not be equal")
	}
	if _, ok := p["null.marker"]; ok {
		r.nullMarker = []byte(p.take("null.marker", ""))
		if slices.Contains(append(marks, string(r.keySeparator)), string(r.nullMarker)) {
			return nil, throw(kafkaException, "null.marker and a separator may not be equal")
		}
	}
	return r, s.checkLeftovers(p)
}

// parse returns a record that refers to the line's memory.
func (r *lineReader) parse(line []byte) (record *kgo.Record, err error) {
	r.lineNumber++
	record, rest := &kgo.Record{}, line
	if r.parseHeaders {
		if headers, after, ok := bytes.Cut(rest, r.headersDelimiter); ok {
			rest = after
			record.Headers, err = r.splitHeaders(headers)
		} else {
			err = r.malformed("No headers delimiter found on line number %d: '%s'", r.lineNumber, line)
		}
	}
	if r.parseKey && err == nil {
		if key, after, ok := bytes.Cut(rest, r.keySeparator); ok {
			record.Key, rest = r.nullable(key), after
		} else {
			err = r.malformed("No key separator found on line number %d: '%s'", r.lineNumber, line)
		}
	}
	record.Value = r.nullable(rest)
	return record, err
}

// malformed returns nil with ignore.error.
func (r *lineReader) malformed(format string, a ...any) error {
	if r.ignoreError {
		return nil
	}
	return throw(kafkaException, format, a...)
}

func (r *lineReader) nullable(field []byte) []byte {
	if r.nullMarker != nil && bytes.Equal(field, r.nullMarker) {
		return nil
	}
	return field
}

func (r *lineReader) splitHeaders(field []byte) (headers []kgo.RecordHeader, err error) {
	if r.nullable(field) == nil {
		return nil, nil
	}
	for _, pair := range lists.Without(r.headersSeparator.Split(string(field), -1), []string{""}) {
		key, value, ok := bytes.Cut([]byte(pair), r.headerKeySeparator)
		if !ok {
			err = cmp.Or(err, r.malformed("No header key separator found in pair '%s' on line number %d", pair, r.lineNumber))
		} else if r.nullable(key) == nil {
			return nil, throw(kafkaException, "Header keys should not be equal to the null marker '%s' as they can't be null",
				r.nullMarker)
		}
		headers = append(headers, kgo.RecordHeader{Key: string(key), Value: r.nullable(value)})
	}
	return headers, err
}
