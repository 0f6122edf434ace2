package records

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"

	"github.com/kbroker/kbroker/internal/base/charset"
)

// maxLine bounds the input of one record; the cluster's own limit is mostly 1 MiB.
const maxLine = 64 << 20

var (
	errInputTooLong = fmt.Errorf("the record is longer than %d MiB", maxLine>>20)
	escapePattern   = regexp.MustCompile(`\\(x[[:xdigit:]]{2}|[tnr0\\])`)
)

// unescapeSeparator replaces \t, \n, \r, \0, \\ and \xNN. Any other backslash stands for itself.
func unescapeSeparator(s string) []byte {
	return escapePattern.ReplaceAllFunc([]byte(s), func(escape []byte) []byte {
		if escape[1] == '0' {
			return []byte{0}
		}
		b, _, _, _ := strconv.UnquoteChar(string(escape), 0) // the pattern admits only valid escapes
		return []byte{byte(b)}
	})
}

// lineReader splits input into lines of text or, with a delimiter, into pieces whose bytes stay as they are.
type lineReader struct {
	in        io.Reader
	delimiter []byte
	json      bool // JSON begins with ASCII, and no line of it begins with a byte order mark on purpose
	skipBlank bool
	warnf     func(string, ...any) // may be nil

	scanner *bufio.Scanner
	utf16   bool
	number  int // of the line that next has last returned or failed on
	// loneCR is set if the only line so far contains a carriage return, as a whole file does whose lines end with nothing else.
	loneCR bool
}

// next returns a line that is valid until the next call, or io.EOF.
func (l *lineReader) next() ([]byte, error) {
	for {
		if line, err := l.scan(); err != nil || !l.skipBlank || len(bytes.TrimSpace(line)) > 0 {
			return line, err
		}
	}
}

func (l *lineReader) scan() ([]byte, error) {
	if l.scanner == nil {
		l.start()
	}
	more := l.scanner.Scan()
	err := l.scanner.Err() // checked first, because the scanner returns the partial line before a failure
	if !more && err == nil {
		if l.loneCR && l.warnf != nil {
			l.warnf(`warning: the input is one line with carriage returns in it; if those end its records, pass it through tr '\r' '\n'`)
		}
		return nil, io.EOF
	}
	l.number++
	line := l.scanner.Bytes()
	l.loneCR = l.number == 1 && len(l.delimiter) == 0 && bytes.ContainsRune(line, '\r')
	switch {
	case errors.Is(err, bufio.ErrTooLong):
		return nil, errInputTooLong
	case err != nil:
		return nil, fmt.Errorf("input: %w", err)
	case l.utf16 && bytes.ContainsAny(line, "\x00\ufffd"):
		return nil, errors.New(`the input begins as UTF-16 but is not; convert it to UTF-8, or keep its bytes with --delimiter '\n'`)
	case l.json && l.number == 1 && bytes.IndexByte(line[:min(2, len(line))], 0) >= 0: // The parser would only name the zero byte.
		return nil, charset.ErrNotText
	case l.json:
		return bytes.TrimPrefix(line, []byte(charset.Mark)), nil
	}
	return line, nil
}

// locate adds the line to an error. It keeps nil and io.EOF.
func (l *lineReader) locate(err error) error {
	if len(l.delimiter) > 0 {
		return locateInput("record", l.number, err)
	}
	return locateInput("line", l.number, err)
}

func locateInput(unit string, number int, err error) error {
	if err == nil || errors.Is(err, io.EOF) {
		return err
	}
	return fmt.Errorf("%s %d: %w", unit, number, err)
}

func (l *lineReader) start() {
	if len(l.delimiter) > 0 {
		l.scanner = bufio.NewScanner(l.in)
		l.scanner.Split(splitAt(l.delimiter))
	} else {
		text, isUTF16 := charset.NewReader(l.in)
		l.scanner, l.utf16 = bufio.NewScanner(text), isUTF16
	}
	l.scanner.Buffer(make([]byte, 0, 64<<10), maxLine)
}

func splitAt(delimiter []byte) bufio.SplitFunc {
	return func(data []byte, atEOF bool) (int, []byte, error) {
		if i := bytes.Index(data, delimiter); i >= 0 {
			return i + len(delimiter), data[:i], nil
		}
		if atEOF && len(data) > 0 {
			return len(data), data, nil
		}
		return 0, nil, nil
	}
}

// cappedReader fails after maxLine bytes, so that a parser cannot buffer endless input. Its user resets it per record.
type cappedReader struct {
	in   io.Reader
	used int
}

func (r *cappedReader) Read(p []byte) (int, error) {
	if r.used > maxLine {
		return 0, errInputTooLong
	}
	n, err := r.in.Read(p)
	r.used += n
	return n, err
}
