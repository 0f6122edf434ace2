package records

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

const (
	// csvSeparators are in the order of preference. A comma is last, because it also occurs in names and numbers.
	csvSeparators = "\t;,"
	// maxTitleRows is how many rows may stand above the header.
	maxTitleRows = 20
	// maxRowBytes includes the empty lines before a row. A spreadsheet may export a million of them.
	maxRowBytes = 2 << 20
)

// reformattedNumber matches 1.23457E+15 and 1,004, which a spreadsheet makes of an id. They would match no key, and pass for absent.
var reformattedNumber = regexp.MustCompile(`^(\d([.,]\d+)?[Ee]\+\d+|[1-9]\d{0,2}([,'’\x{a0}\x{202f}]\d{3})+|[1-9]\d{0,2}([. ]\d{3}){1,2})$`)

// csvLayout is where the keys are in a CSV file.
type csvLayout struct {
	separator rune
	// headerLine is 0 without a header. column counts from 0, and width is the number of cells in a row.
	headerLine, column, width int
}

var errLongRow = fmt.Errorf("a row is longer than %d MiB; check that its quotes are closed", maxRowBytes>>20)

// csvReader bounds each row, because a cell takes forty times the memory of its separator.
type csvReader struct {
	*csv.Reader
	in io.LimitedReader
}

func newCSVReader(text string, separator rune) *csvReader {
	rows := &csvReader{in: io.LimitedReader{R: strings.NewReader(text)}}
	rows.Reader = csv.NewReader(&rows.in)
	rows.Comma, rows.FieldsPerRecord, rows.TrimLeadingSpace, rows.ReuseRecord = separator, -1, separator != '\t', true
	return rows
}

// Read returns a row that is valid until the next call.
func (r *csvReader) Read() ([]string, error) {
	r.in.N = maxRowBytes
	row, err := r.Reader.Read()
	if r.in.N == 0 {
		return nil, errLongRow
	}
	return row, err
}

// readColumn returns the cells below the header with a name, or all cells of the column with a number.
func readColumn(text, column string) (list keyList, _ error) {
	separators := csvSeparators
	if first, _, _ := strings.Cut(text, "\n"); len(first) == len("sep=;") && strings.HasPrefix(first, "sep=") { // a hint for Excel
		separators, text = first[len("sep="):], text[len(first):]
	}
	layout, err := findLayout(text, column, separators)
	if err != nil {
		return list, err
	}
	if layout.separator == '|' && !utf8.ValidString(text) { // In Shift JIS, GBK and Big5, that byte may be half of a character.
		return list, errors.New("it is neither UTF-8 nor UTF-16: " + encodingRemedy)
	}
	for rows := newCSVReader(text, layout.separator); ; {
		row, err := rows.Read()
		if errors.Is(err, io.EOF) {
			return list, nil
		} else if err != nil {
			return list, fmt.Errorf("it is not valid CSV: %w", err)
		}
		line, _ := rows.FieldPos(0)
		if line <= layout.headerLine || isBlank(row) {
			continue
		}
		cell, err := layout.cellOf(row)
		if err != nil {
			return list, fmt.Errorf("line %d %w", line, err)
		}
		if isRepeatedHeader := layout.headerLine > 0 && isHeading(cell, column); isRepeatedHeader {
			continue
		}
		if err := list.add(strings.Clone(cell), line); err != nil {
			return list, err
		}
	}
}

func isBlank(cells []string) bool { return strings.TrimSpace(strings.Join(cells, "")) == "" }

func isHeading(cell, name string) bool {
	plain := func(text string) string { return strings.Join(strings.Fields(norm.NFC.String(text)), " ") }
	return strings.EqualFold(plain(cell), plain(name))
}

// cellOf refuses a doubtful row. To skip it would leave a person out, and a shifted cell could name somebody else.
func (l *csvLayout) cellOf(row []string) (string, error) {
	if len(row) > l.width && !isBlank(row[l.width:]) {
		return "", fmt.Errorf("has %d cells instead of %d; put quotes around a cell that contains %q", len(row), l.width, l.separator)
	}
	if l.column >= len(row) || isBlank(row[l.column:l.column+1]) {
		return "", fmt.Errorf("has nothing in column %d; fill it in, or remove the line", l.column+1)
	}
	cell := strings.TrimSpace(row[l.column])
	if reformattedNumber.MatchString(cell) {
		return "", errors.New("has a number that a spreadsheet seems to have rounded or grouped; format the column as text, " +
			"or put one key on each line and leave out --column")
	}
	return cell, nil
}

// findLayout takes the separator that gives the most columns.
func findLayout(text, column, separators string) (best csvLayout, _ error) {
	number, err := strconv.Atoi(column)
	hasHeader := err != nil
	for _, separator := range separators {
		rows := newCSVReader(text, separator)
		for range maxTitleRows + 1 {
			row, err := rows.Read()
			if errors.Is(err, errLongRow) {
				return best, err
			}
			if err != nil || isBlank(row) {
				continue
			}
			layout := csvLayout{separator: separator, column: number - 1, width: len(row)}
			if hasHeader {
				isWanted := func(cell string) bool { return isHeading(cell, column) }
				if layout.column = slices.IndexFunc(row, isWanted); layout.column < 0 {
					continue
				}
				if slices.ContainsFunc(row[layout.column+1:], isWanted) {
					return best, fmt.Errorf("it has several columns named %q; rename the others", column)
				}
				layout.headerLine, _ = rows.FieldPos(0)
			}
			if 0 <= layout.column && layout.column < layout.width && layout.width > best.width {
				best = layout
			}
			break
		}
	}
	if best.width == 0 {
		return best, fmt.Errorf("it has no column %q; give a name from its header, or if it has none, a number from 1; "+
			"a separator other than a comma, semicolon or tab needs a first line such as sep=|", column)
	}
	return best, nil
}
