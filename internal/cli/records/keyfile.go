package records

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/schema/source"
)

// keysToErase parses all keys before any is erased.
func (r *transfer) keysToErase(ctx context.Context, f *eraseFlags, texts []string) (list []keys.Key, err error) {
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
	for i, text := range texts {
		if text == "" && f.file != "" {
			continue
		}
		key, err := parse(text)
		if err != nil {
			return nil, command.Usagef("%v", locateInput(unit, i+1, err))
		}
		list = append(list, key)
	}
	if len(list) == 0 {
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
