package records

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/schema/source"
)

// keyList is the keys of an erasure, and where the user has written them.
type keyList struct {
	keys  []keys.Key
	texts []string
	parse func(string) ([][]byte, error)
	// numbers count arguments or the lines of a file, as unit says.
	numbers []int
	unit    string
}

// renumber turns positions in keys, from 1, into the user's numbers.
func (l *keyList) renumber(positions []int) []int {
	numbers := make([]int, len(positions))
	for i, n := range positions {
		numbers[i] = l.numbers[n-1]
	}
	return numbers
}

// name gives numbers instead of keys, because the output may end up in a ticket or a log.
func (l *keyList) name(positions []int) string {
	if len(l.keys) == 1 {
		return "the key"
	}
	var names []string
	for _, n := range l.renumber(positions) {
		names = append(names, strconv.Itoa(n))
	}
	return fmt.Sprintf("%d of the %d keys (%s %s)", len(positions), len(l.keys), l.unit, admin.Abridge(names))
}

// keysToErase parses all keys before any is erased.
func (r *transfer) keysToErase(ctx context.Context, f *eraseFlags, texts []string) (list *keyList, err error) {
	unit := "key"
	switch {
	case (f.file == "") == (len(texts) == 0):
		return nil, command.Usagef("give either keys or --file")
	case r.Given("registry") && f.key.schema.schema == "":
		return nil, command.Usagef("--registry needs --key-schema")
	case f.file != "":
		unit = "line"
		if texts, err = r.readKeyFile(ctx, f.file); err != nil {
			return nil, err
		}
	}
	parse, err := f.key.parser(ctx, r)
	if err != nil {
		return nil, err
	}
	list = &keyList{parse: parse, unit: unit}
	for i, text := range texts {
		if text == "" && f.file != "" {
			continue
		}
		key, err := parse(text)
		if err != nil {
			return nil, command.Usagef("%v", locateInput(unit, i+1, err))
		}
		list.keys, list.texts, list.numbers = append(list.keys, key), append(list.texts, text), append(list.numbers, i+1)
	}
	if len(list.keys) == 0 {
		return nil, command.Usagef("--file %s has no keys", f.file)
	}
	return list, nil
}

// readKeyFile returns the lines. It guesses no legacy encoding, because a key that is misread would stay.
func (r *transfer) readKeyFile(ctx context.Context, path string) ([]string, error) {
	file, err := fileSource([]string{path}, r.In)
	if err != nil {
		return nil, err
	}
	var text string
	err = file.each(ctx, func(*kgo.Record) error { return nil }, func(whole *kgo.Record) { text = string(whole.Value) })
	if errors.Is(err, errInputTooLong) {
		return nil, command.Usagef("--file %s is larger than %d MiB; split it", path, maxLine>>20)
	} else if err != nil {
		return nil, fmt.Errorf("--file: %w", err)
	}
	if text, err = source.Text(text); err == nil && strings.Contains(text, "\x00") {
		err = errors.New("it is binary or mixes encodings: save it as UTF-8, and write binary keys for --key-format hex")
	}
	if err != nil {
		return nil, command.Usagef("--file %s: %v", path, err)
	}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	return strings.Split(strings.ReplaceAll(text, "\n"+byteOrderMark, "\n"), "\n"), nil // concatenated files have several marks
}
