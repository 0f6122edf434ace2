package charset

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Mark is the byte order mark in UTF-8. Files that were concatenated have it at the start of later lines too.
const Mark = "\ufeff"

// ErrNotText is the error for binary content, and for UTF-16 that is cut short or has no mark.
var ErrNotText = errors.New("the content is not text, or is UTF-16 without a byte order mark; save the file as UTF-8")

// IsUTF16 reports whether content begins with the mark of UTF-16.
func IsUTF16(content []byte) bool {
	return bytes.HasPrefix(content, []byte("\xff\xfe")) || bytes.HasPrefix(content, []byte("\xfe\xff"))
}

// NewReader removes the mark at the start of a stream, and converts UTF-16. Other input passes unchanged.
func NewReader(r io.Reader) (text io.Reader, isUTF16 bool) {
	in := bufio.NewReader(r)
	head, err := in.Peek(1)
	switch {
	case errors.Is(err, io.EOF): // A terminal reports the end only once.
		return bytes.NewReader(nil), false
	case err != nil || head[0] < Mark[0]: // The library waits for three bytes, which would hold back a short line from a terminal.
		return in, false
	}
	head, _ = in.Peek(2) // The next read meets the error again.
	return transform.NewReader(in, unicode.BOMOverride(transform.Nop)), IsUTF16(head)
}

// Decode is NewReader for a whole file, and refuses what is not text. Bytes that are not UTF-8 stay, for a caller that knows their code page.
func Decode(content []byte) ([]byte, error) {
	if IsUTF16(content) {
		if len(content)%2 != 0 {
			return nil, ErrNotText
		}
		text, _ := NewReader(bytes.NewReader(content))
		content, _ = io.ReadAll(text) // The source is in memory, and the library replaces what it cannot convert.
	}
	if bytes.IndexByte(content, 0) >= 0 {
		return nil, ErrNotText
	}
	return bytes.TrimLeft(content, Mark), nil
}

// Unicode is Decode for a file that may have no other code page.
func Unicode(content string) (string, error) {
	text, err := Decode([]byte(content))
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if !utf8.Valid(line) {
			return "", fmt.Errorf("line %d is neither UTF-8 nor UTF-16: save the file as UTF-8", number)
		}
	}
	return string(text), err
}
