package output

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dustin/go-humanize"
	"golang.org/x/term"

	"github.com/kbroker/kbroker/internal/base/printable"
	"github.com/kbroker/kbroker/internal/base/recordjson"
)

// WriteJSON writes one indented value. It also escapes the control characters that JSON allows in strings.
func WriteJSON(w io.Writer, v any) error {
	var encoded bytes.Buffer
	enc := json.NewEncoder(&encoded)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	err := enc.Encode(v)
	text := make([]byte, 0, encoded.Len())
	for _, r := range encoded.String() {
		if r != '\n' && printable.IsControl(r) {
			text = fmt.Appendf(text, `\u%04x`, r)
		} else {
			text = utf8.AppendRune(text, r)
		}
	}
	if err == nil {
		_, err = w.Write(text)
	}
	if err != nil {
		return fmt.Errorf("output: %w", err)
	}
	return nil
}

// MaxColumnWidth is the width beyond which a cell does not widen its column, so that one huge name does not pad every row.
const MaxColumnWidth = 300

// Table writes rows in aligned columns under a head.
type Table struct {
	w      io.Writer
	rows   [][]string
	widths []int
}

// NewTable begins a table. It may have no head.
func NewTable(w io.Writer, head ...string) *Table {
	t := &Table{w: w}
	if len(head) > 0 {
		t.line(head)
	}
	return t
}

// Row adds a row. An empty cell shows as a dash.
func (t *Table) Row(cells ...any) {
	texts := make([]string, len(cells))
	for i, c := range cells {
		if list, ok := c.([]int32); ok {
			c = JoinInts(list)
		}
		texts[i] = cmp.Or(fmt.Sprint(c), "-")
	}
	t.line(texts)
}

func (t *Table) line(cells []string) {
	for i, cell := range cells {
		cells[i] = printable.Escape(cell)
		if i == len(t.widths) {
			t.widths = append(t.widths, 0)
		}
		if width := utf8.RuneCountInString(cells[i]); width <= MaxColumnWidth && i < len(cells)-1 {
			t.widths[i] = max(t.widths[i], width)
		}
	}
	t.rows = append(t.rows, cells)
}

// Flush writes the table.
func (t *Table) Flush() error {
	var text []byte
	for _, row := range t.rows {
		for i, cell := range row {
			if i < len(row)-1 {
				text = fmt.Appendf(text, "%-*s  ", t.widths[i], cell)
			} else {
				text = fmt.Appendln(text, cell)
			}
		}
	}
	t.rows, t.widths = nil, nil
	if _, err := t.w.Write(text); err != nil {
		return fmt.Errorf("output: %w", err)
	}
	return nil
}

// JoinInts separates numbers by commas.
func JoinInts(list []int32) string {
	texts := make([]string, len(list))
	for i, n := range list {
		texts[i] = strconv.Itoa(int(n))
	}
	return strings.Join(texts, ",")
}

// Say writes a line of text. It escapes its arguments as printable.Sprintf does.
func Say(w io.Writer, format string, a ...any) error {
	if _, err := fmt.Fprintln(w, printable.Sprintf(format, a...)); err != nil {
		return fmt.Errorf("output: %w", err)
	}
	return nil
}

// Time writes a time in UTC with milliseconds.
func Time(t time.Time) string { return t.UTC().Format(recordjson.TimeLayout) }

// Plural writes a number with its noun.
func Plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return strconv.Itoa(n) + " " + noun + "s"
}

// Count writes a dash for a negative number, which stands for none.
func Count(n int64) string {
	if n < 0 {
		return "-"
	}
	return strconv.FormatInt(n, 10)
}

// Size returns "" for a number of bytes that is not known.
func Size(n int64) string {
	if n < 0 {
		return ""
	}
	return humanize.IBytes(uint64(n))
}

// IsTerminal reports whether a reader or writer is a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Text writes lines that the caller has put together from escaped parts.
func Text(w io.Writer, lines string) error {
	return Say(w, "%s", printable.Lines(strings.TrimSuffix(lines, "\n")))
}
