package kafkatools

import (
	"encoding/json"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/kbroker/kbroker/internal/base/printable"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// lines is text whose line feeds and tabs are meant as such.
type lines = printable.Lines

// write buffers bytes for standard output. The buffer keeps a failure for flush to return.
func (s *session) write(b []byte) {
	s.outputMu.Lock()
	defer s.outputMu.Unlock()
	_, _ = s.out.Write(b)
}

func (s *session) flush() error {
	s.outputMu.Lock()
	defer s.outputMu.Unlock()
	return s.out.Flush()
}

// printf writes a line to standard output. Like errorf and throw, it escapes its arguments unless they are lines.
func (s *session) printf(format string, a ...any) {
	s.write([]byte(printable.Sprintf(format, a...) + "\n"))
}

// errorf writes a line to standard error, after all earlier output.
func (s *session) errorf(format string, a ...any) {
	s.outputMu.Lock()
	defer s.outputMu.Unlock()
	_ = s.out.Flush() // Run reports a failure
	_, _ = io.WriteString(s.env.Err, printable.Sprintf(format, a...)+"\n")
}

// logf writes a line in the form of the Java tools' log.
func (s *session) logf(level, format string, a ...any) {
	s.errorf("[%s] %s %s", time.Now().Format("2006-01-02 15:04:05,000"), level, lines(printable.Sprintf(format, a...)))
}

// column is a column of a table with its least width. A hidden column's cells are dropped.
type column struct {
	title  string
	width  int
	hidden bool
}

// table prints columns separated by a blank. Each but the last is as wide as its widest cell.
func (s *session) table(columns []column, rows [][]any) {
	s.printRows(" ", columns, rows)
}

// tabTable prints padded cells that each end in a tab.
func (s *session) tabTable(titles string, rows [][]any) {
	columns := mapped(strings.Fields(titles), func(title string) column { return column{title: title, width: len(title)} })
	s.printRows("\t", append(columns, column{}), mapped(rows, func(row []any) []any { return append(row, "") }))
}

func (s *session) printRows(separator string, columns []column, rows [][]any) {
	for _, row := range rows {
		for i, cell := range row[:len(row)-1] {
			if width := utf8.RuneCountInString(printable.Sprintf("%v", cell)); width <= output.MaxColumnWidth {
				columns[i].width = max(columns[i].width, width)
			}
		}
	}
	for _, row := range slices.Insert(rows, 0, mapped(columns, func(c column) any { return c.title })) {
		var cells []string
		for i, c := range columns {
			if !c.hidden {
				cells = append(cells, printable.Sprintf("%-*v", c.width, row[i]))
			}
		}
		s.printf("%s", lines(strings.Join(cells, separator)))
	}
}

// numberOr returns a placeholder for a negative number, which stands for none.
func numberOr(n int64, placeholder string) string {
	if n < 0 {
		return placeholder
	}
	return strconv.FormatInt(n, 10)
}

func plural(n int) string {
	if n == 1 {
		return ""
	}
	return "s"
}

func capitalized(word string) string {
	first := min(1, len(word))
	return strings.ToUpper(word[:first]) + strings.ToLower(word[first:])
}

// compactJSON encodes a value made of structs, strings and integers, which cannot fail.
func compactJSON(v any) string {
	var b strings.Builder
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(v)
	return strings.TrimSuffix(b.String(), "\n")
}

// joinLines escapes texts, and puts a separator such as a line feed between them.
func joinLines(texts []string, separator string) lines {
	return lines(strings.Join(mapped(texts, printable.Escape), separator))
}

// writeRecord is write for the content of records, which is escaped only on a terminal.
func (s *session) writeRecord(b []byte) {
	if s.terminal {
		b = []byte(printable.EscapeLines(string(b)))
	}
	s.write(b)
}

// outputWorks reports whether all writes to standard output have succeeded so far. It does not flush.
func (s *session) outputWorks() bool {
	s.outputMu.Lock()
	defer s.outputMu.Unlock()
	_, err := s.out.Write(nil)
	return err == nil
}
