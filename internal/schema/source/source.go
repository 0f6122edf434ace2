// Package source holds what the schema formats share: a schema's text with the texts that it refers to, and the
// limits on both.
package source

import (
	"errors"
	"fmt"
	"strings"

	"github.com/kbroker/kbroker/internal/base/charset"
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

// SchemaText decodes the file of a schema. If its lines end in a carriage return alone, they get line feeds, because a Protobuf
// comment would otherwise hide the rest of the file.
func SchemaText(content string) (string, error) {
	text, err := charset.Unicode(content)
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
