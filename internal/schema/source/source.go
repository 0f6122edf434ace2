// Package source holds what the schema formats share: a schema's text with the texts that it refers to, and the
// limits on both.
package source

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

const (
	// MaxDepth limits the nesting of brackets in a schema and in the JSON form of a record.
	MaxDepth = 500
	// MaxReasons limits the reasons that one compatibility check returns.
	MaxReasons = 20
)

// ErrTooLarge is matched by every error that says that a limit is exceeded.
var ErrTooLarge = errors.New("too large")

type limitError string

func (e limitError) Error() string      { return string(e) }
func (limitError) Is(target error) bool { return target == ErrTooLarge }

// TooLarge returns an error with this message that matches ErrTooLarge.
func TooLarge(format string, args ...any) error { return limitError(fmt.Sprintf(format, args...)) }

// File is the text of a schema with its resolved references. The files that it reaches form no cycle.
type File struct {
	Text    string
	Imports []Import
}

// Import is a file under the name by which another file refers to it.
type Import struct {
	Name string
	File *File
}

// AllImports returns the direct and indirect imports of f, the nearest first. A file appears once for each of its names.
func (f *File) AllImports() []Import {
	var all []Import
	listed := map[Import]bool{}
	visited := map[*File]bool{f: true}
	for queue := []*File{f}; len(queue) > 0; queue = queue[1:] {
		for _, imported := range queue[0].Imports {
			if !listed[imported] {
				listed[imported] = true
				all = append(all, imported)
			}
			if !visited[imported.File] {
				visited[imported.File] = true
				queue = append(queue, imported.File)
			}
		}
	}
	return all
}

// Texts returns the text of f and of each file that it reaches.
func (f *File) Texts() []string {
	texts, seen := []string{f.Text}, map[*File]bool{}
	for _, imported := range f.AllImports() {
		if !seen[imported.File] {
			texts = append(texts, imported.File.Text)
		}
		seen[imported.File] = true
	}
	return texts
}

// Text returns the content of a file as UTF-8 without a byte order mark. It recognizes UTF-16 by its mark, or by the
// zero byte in its first character.
func Text(content string) (string, error) {
	var order binary.ByteOrder
	switch {
	case len(content) < 2:
	case content[:2] == "\xff\xfe", content[0] != 0 && content[1] == 0:
		order = binary.LittleEndian
	case content[:2] == "\xfe\xff", content[0] == 0 && content[1] != 0:
		order = binary.BigEndian
	}
	if order != nil && len(content)%2 == 0 {
		raw := []byte(content)
		units := make([]uint16, len(raw)/2)
		for i := range units {
			units[i] = order.Uint16(raw[2*i:])
		}
		content = string(utf16.Decode(units))
	}
	if !utf8.ValidString(content) {
		line := 1
		for text := range strings.Lines(content) {
			if !utf8.ValidString(text) {
				break
			}
			line++
		}
		return "", fmt.Errorf("line %d is neither UTF-8 nor UTF-16: save the file as UTF-8", line)
	}
	return strings.TrimLeft(content, "\ufeff"), nil
}

// SchemaText is Text for a schema. If its lines end in a carriage return alone, they get line feeds, because a Protobuf comment
// would otherwise hide the rest of the file.
func SchemaText(content string) (string, error) {
	text, err := Text(content)
	if !strings.Contains(strings.TrimSpace(text), "\n") {
		text = strings.ReplaceAll(text, "\r", "\n")
	}
	return text, err
}

// Shorten cuts a name or a value from a schema to a length that fits into a message.
func Shorten(text string) string {
	const limit = 200
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "..."
}
