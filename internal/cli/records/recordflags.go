package records

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/admin/keyview"
	"github.com/kbroker/kbroker/internal/base/charset"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/cli/command"
)

const recordSelectHelp = `Select records with --offset, --contains, --key, --key-field, --value-field or --header. Different flags, fields and headers
must all match. If one is repeated with other values, one of those must match. Keys and fields are compared as in kbroker key find.
--file lists whole keys, or the values of a field or header that is given without one. With --column it is a CSV file.
` + mentionHelp

// recordFlags say which records a command is about.
type recordFlags struct {
	offsets, texts, wholeKeys, keyFields, valueFields, headers []string
	textFiles, orFields                                        []string
	// flags tells in which order they were given.
	flags *pflag.FlagSet

	key  keyFlags
	list listFlags
}

func (f *recordFlags) register(r *transfer, c *cobra.Command) {
	repeatable := func(values *[]string, name, usage string) {
		c.Flags().StringArrayVar(values, name, nil, "select the records "+usage+"; repeatable")
	}
	repeatable(&f.offsets, "offset", "at `PARTITION:OFFSETS` of one TOPIC, such as 0:41 or 0:41-45,88")
	repeatable(&f.texts, "contains", "with this `text` in the key, the value or a header, also if it is escaped as in JSON or a URL")
	repeatable(&f.textFiles, "contains-file", "that contain the text of this `file` without the white space around it, or of the standard input for -")
	repeatable(&f.wholeKeys, "key", "with this whole `key`")
	repeatable(&f.keyFields, "key-field", "whose key has `NAME=VALUE`, such as id=1004")
	repeatable(&f.valueFields, "value-field", "whose value has `NAME=VALUE`, such as customer.id=1004")
	repeatable(&f.headers, "header", "with the header `NAME=TEXT`")
	orFieldFlag(c, &f.orFields)
	f.flags = c.Flags()
	f.key.register(c)
	f.list.register(c)
	r.RegistryFlag(c)
}

// recordSelection collects the conditions of the flags.
type recordSelection struct {
	conditions keys.RecordSelector
	// file is the content of --file, and ofFile the condition that has taken its values.
	file   keyList
	ofFile *keys.Condition
	// byFlag has the first condition of each flag that compares a key, a field or a header.
	byFlag map[string]*keys.Condition
	// ofTexts is the condition of --contains and --contains-file. untrimmed has its texts with the spaces that their files have,
	// or is nil if they have none.
	ofTexts   *keys.Condition
	untrimmed *keys.Condition
}

// selectRecords parses all values before anything is searched. Without any flag, there are no conditions.
func (r *transfer) selectRecords(ctx context.Context, f *recordFlags) (s *recordSelection, err error) {
	s = &recordSelection{byFlag: map[string]*keys.Condition{}}
	if err = f.list.check(); err == nil && f.list.path != "" {
		s.file, err = r.readKeyList(ctx, &f.list)
	}
	if err != nil {
		return nil, err
	}
	err = cmp.Or(s.addFields("--key-field", f.keyFields, false), s.addFields("--value-field", f.valueFields, true), s.addHeaders(f.headers))
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(r.addWholeKeys(ctx, s, f), r.addTexts(ctx, s, f), s.addOffsets(f.offsets), s.nameID(f)); err != nil {
		return nil, err
	}
	// Results count and number the values of the first condition, which is the file or else the longest list.
	lists.SortStableFunc(s.conditions, func(a, b *keys.Condition) int { return cmp.Compare(b.Values(), a.Values()) })
	if i := slices.Index(s.conditions, s.ofFile); i > 0 {
		s.conditions[0], s.conditions[i] = s.ofFile, s.conditions[0]
	}
	return s, nil
}

// nameID takes the values of the file for the ids of people, or else those of the first flag.
func (s *recordSelection) nameID(f *recordFlags) error {
	id, sorted := s.ofFile, f.flags.SortFlags
	f.flags.SortFlags = false
	f.flags.Visit(func(flag *pflag.Flag) { id = cmp.Or(id, s.byFlag["--"+flag.Name]) })
	f.flags.SortFlags = sorted
	if id != nil {
		if err := id.NameID(f.orFields); err != nil {
			return command.Usagef("--or-field: %v", err)
		}
	} else if len(f.orFields) > 0 {
		return command.Usagef("--or-field needs an id from --value-field, --key-field, --key or --header")
	}
	return nil
}

func (s *recordSelection) add(flag string, c *keys.Condition, from *selection) {
	s.byFlag[flag] = cmp.Or(s.byFlag[flag], c)
	if s.conditions = append(s.conditions, c); from.lines != nil {
		s.ofFile = c
	}
}

// parseFields gives the values of the file to the first name that has none.
func (s *recordSelection) parseFields(flag string, fields []string) (q keyview.Query, from *selection, err error) {
	from = &selection{}
	if s.ofFile == nil && slices.ContainsFunc(fields, func(field string) bool { return !strings.Contains(field, "=") }) {
		q.Values, from.lines = s.file.values, s.file.lines
	}
	err = from.setFields(&q, flag, fields)
	return q, from, err
}

func (s *recordSelection) addFields(flag string, fields []string, inValue bool) error {
	if len(fields) == 0 {
		return nil
	}
	q, from, err := s.parseFields(flag, fields)
	if q.InValue = inValue; err != nil {
		return err
	}
	if err := from.setQuery(q); err != nil {
		return err
	}
	s.add(flag, keys.Matching(from.Selector), from)
	return nil
}

func (s *recordSelection) addHeaders(headers []string) error {
	if len(headers) == 0 {
		return nil
	}
	q, from, err := s.parseFields("--header", headers)
	if err != nil {
		return err
	}
	add := func(from *selection, name string, texts ...string) error {
		c, err := keys.WithHeader(name, texts...)
		if err != nil {
			return command.Usagef("--header %s: %v", name, err)
		}
		s.add("--header", c, from)
		return nil
	}
	err = add(from, q.Field, q.Values...)
	for _, other := range q.Where {
		err = cmp.Or(err, add(&selection{}, other.Path, other.Value))
	}
	return err
}

func (r *transfer) addWholeKeys(ctx context.Context, s *recordSelection, f *recordFlags) error {
	from, q := &selection{}, keyview.Query{Values: f.wholeKeys, Format: f.key.format}
	switch takesFile := s.file.values != nil && s.ofFile == nil; {
	case takesFile && len(f.wholeKeys) > 0:
		return command.Usagef("give either --key or a --file of keys")
	case takesFile:
		q.Values, from.lines = s.file.values, s.file.lines
	case len(f.wholeKeys) > 0:
	case r.Given("key-format") || r.Given("key-schema"):
		return command.Usagef("--key-format and --key-schema need --key, or a --file of keys")
	default:
		return nil
	}
	if err := r.compile(ctx, from, q, &f.key); err != nil {
		return err
	}
	s.add("--key", keys.Matching(from.Selector), from)
	return nil
}

func (r *transfer) addTexts(ctx context.Context, s *recordSelection, f *recordFlags) error {
	texts := slices.Clone(f.texts)
	untrimmed := slices.Clone(f.texts)
	for _, path := range f.textFiles {
		content, err := r.readWhole(ctx, "--contains-file", path)
		if err != nil {
			return err
		}
		if content, err = charset.Unicode(content); err != nil {
			return command.Usagef("--contains-file %s: %v", path, err)
		}
		// An editor may have changed the line ends of a text such as a private key. LF matches both kinds.
		content = strings.ReplaceAll(strings.TrimRight(content, "\r\n"), "\r\n", "\n")
		untrimmed = append(untrimmed, content)
		if trimmed := strings.TrimSpace(content); trimmed != content { // In Windows' cmd, "echo SECRET > file" adds a space.
			r.Warnf("--contains-file %s: there is white space around the text; remove it, or use --contains if it belongs to the text", path)
			content = trimmed
		}
		if strings.Contains(content, "\n") {
			r.Warnf("--contains-file %s has several lines, which match only together; for several texts, repeat the flag", path)
		}
		texts = append(texts, content)
	}
	if len(texts) == 0 {
		return nil
	}
	c, err := keys.Containing(texts...)
	if err != nil {
		return command.Usagef("--contains: %v", err)
	}
	s.conditions = append(s.conditions, c)
	s.ofTexts = c
	if !slices.Equal(texts, untrimmed) {
		s.untrimmed, err = keys.Containing(untrimmed...)
	}
	return err
}

// withWhiteSpace returns the conditions with the white space around the texts of files, or nil if there is none.
func (s *recordSelection) withWhiteSpace() keys.RecordSelector {
	if s.untrimmed == nil {
		return nil
	}
	conditions := slices.Clone(s.conditions)
	conditions[slices.Index(conditions, s.ofTexts)] = s.untrimmed
	return conditions
}

// acceptUntrimmedHash lets the same files verify a receipt whose hash includes the spaces around their texts. If that erasure has
// found records, the spaces were meant. Otherwise the search leaves them out, so it finds a secret that release 0.7.0 has missed.
func (s *recordSelection) acceptUntrimmedHash(rc *keys.Receipt) {
	exact := s.withWhiteSpace()
	salt := []byte(rc.Selector.Salt)
	switch {
	case exact == nil || rc.Selector.Hash != exact.Hash(salt):
	case erasableRecords(rc) > 0:
		s.conditions = exact
		s.untrimmed = nil
	default:
		rc.Selector.Hash = s.conditions.Hash(salt)
	}
}

func (s *recordSelection) addOffsets(flags []string) error {
	var all []keys.OffsetRange
	for _, flag := range flags {
		ranges, err := keys.ParseOffsets(flag)
		if err != nil {
			return command.Usagef("--offset %q: %v", flag, err)
		}
		all = append(all, ranges...)
	}
	if len(all) > 0 {
		s.conditions = append(s.conditions, keys.AtOffsets(all...))
	}
	return nil
}
