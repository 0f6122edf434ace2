package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"

	"github.com/kbroker/kbroker/internal/admin/keyview"
	"github.com/kbroker/kbroker/internal/base/charset"
	"github.com/kbroker/kbroker/internal/cli/command"
)

// keyList is the values in a file, and their line numbers.
type keyList struct {
	values []string
	lines  []int
}

// listFlags name a file of people. Without a column, each line is one.
type listFlags struct{ path, column, encoding string }

func (f *listFlags) register(c *cobra.Command) {
	c.Flags().StringVar(&f.path, "file", "", "a `file` with one key on each line, or - for standard input")
	c.Flags().StringVar(&f.column, "column", "", "read --file as CSV, and take the column with this `name`, or this number if there is no header")
	c.Flags().StringVar(&f.encoding, "encoding", "", "the `name` of the code page of --file, such as windows-1252, if its keys are not ASCII or Unicode")
}

func (f *listFlags) check() error {
	switch {
	case f.column != "" && f.path == "":
		return command.Usagef("--column needs --file")
	case f.encoding != "" && f.path == "":
		return command.Usagef("--encoding needs --file")
	}
	return nil
}

const encodingRemedy = "name its code page with --encoding, such as windows-1252, or save the file as UTF-8"

func (l *keyList) add(value string, line int) error {
	if len(l.values) == keyview.MaxValues {
		return fmt.Errorf("it has more than %d keys; split it", keyview.MaxValues)
	}
	l.values, l.lines = append(l.values, value), append(l.lines, line)
	return nil
}

func (r *transfer) readKeyList(ctx context.Context, f *listFlags) (keyList, error) {
	content, err := r.readWhole(ctx, "--file", f.path)
	if err != nil {
		return keyList{}, err
	}
	list, err := f.parse(content)
	if err != nil {
		return list, command.Usagef("--file %s: %v", f.path, err)
	}
	if len(list.values) == 0 {
		return list, command.Usagef("--file %s has no keys", f.path)
	}
	return list, nil
}

// parse guesses no code page, because a key that is misread would stay. Cells in ASCII are the same in all of them.
func (f *listFlags) parse(content string) (list keyList, _ error) {
	text, isUnicode, err := f.decode(content)
	if err != nil {
		return list, err
	}
	text = strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
	text = strings.ReplaceAll(text, "\n"+charset.Mark, "\n") // Concatenated files have several marks.
	switch {
	case strings.Contains(text, "\x00"):
		err = errors.New("it is binary or mixes encodings, or is UTF-16 without a byte order mark: save it as UTF-8, and write binary keys for --key-format hex")
	case !isUnicode && !isASCII(f.column):
		err = errors.New("it is neither UTF-8 nor UTF-16, and the name of the column is not ASCII: " + encodingRemedy)
	case f.column != "":
		list, err = readColumn(text, f.column)
	default:
		list, err = readLines(text)
	}
	for i, value := range list.values {
		if (!isUnicode && !isASCII(value)) || (f.encoding != "" && strings.ContainsRune(value, utf8.RuneError)) {
			return list, fmt.Errorf("line %d is neither UTF-8 nor %s: %s", list.lines[i], cmp.Or(f.encoding, "UTF-16"), encodingRemedy)
		}
	}
	return list, err
}

// decode returns the bytes as they are if their encoding is not known. --encoding does not apply to a file that is Unicode, so that
// a script takes both kinds.
func (f *listFlags) decode(content string) (text string, isUnicode bool, _ error) {
	text, err := charset.Unicode(content)
	isUnicode = err == nil
	if !isUnicode {
		text = strings.TrimPrefix(content, charset.Mark)
	}
	if f.encoding == "" {
		return text, isUnicode, nil
	}
	codePage, err := htmlindex.Get(f.encoding)
	if err != nil {
		codePage, _ = ianaindex.IANA.Encoding(f.encoding) // It also has those of MS-DOS, which Excel offers.
	}
	if codePage == nil {
		return "", false, fmt.Errorf("--encoding %q is not known: want a name such as windows-1252, iso-8859-2, cp850 or shift_jis", f.encoding)
	}
	if isUnicode {
		return text, true, nil
	}
	text, err = codePage.NewDecoder().String(text)
	return text, true, err
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf })
}

func readLines(text string) (list keyList, _ error) {
	number := 0
	for line := range strings.SplitSeq(text, "\n") {
		if number++; strings.TrimSpace(line) == "" {
			continue
		}
		if err := list.add(line, number); err != nil {
			return list, err
		}
	}
	return list, nil
}

// readWhole returns the bytes of a file, or of the standard input for "-".
func (r *transfer) readWhole(ctx context.Context, what, path string) (text string, _ error) {
	if _, err := os.Stat(path); err != nil && path != "-" {
		return "", command.Usagef("%s: %v", what, err)
	}
	file, err := fileSource([]string{path}, r.In)
	if err != nil {
		return "", err
	}
	err = file.each(ctx, func(*kgo.Record) error { return nil }, func(whole *kgo.Record) { text = string(whole.Value) })
	if errors.Is(err, errInputTooLong) {
		return "", command.Usagef("%s %s is larger than %d MiB; split it", what, path, maxLine>>20)
	} else if err != nil {
		return "", fmt.Errorf("%s: %w", what, err)
	}
	return text, nil
}
