package kafkatools

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// valueKind is what follows an option.
type valueKind int

const (
	flag valueKind = iota
	text
	repeated
	several  // one or more words
	optional // a text that may be left out
	integer  // 32 bits
	long     // 64 bits
	refused  // the option cannot be honoured, and its help gives the reason
)

// option describes an option. Its names are separated by "|", and the code asks for it by the first.
type option struct {
	names string
	kind  valueKind
	help  string
}

func (o option) spellings() []string { return strings.Split(o.names, "|") }

// argument is one occurrence of an option.
type argument struct {
	option
	name, value string
}

// arguments is a command line, as typed and parsed.
type arguments struct {
	words []string
	given []argument
	// lastValue has an entry for each option that is given.
	lastValue map[string]string
}

func (a *arguments) addArgument(g argument) {
	if a.lastValue == nil {
		a.lastValue = map[string]string{}
	}
	a.given, a.lastValue[g.name] = append(a.given, g), g.value
}

func (t *tool) argparse() bool { return len(t.subcommands) > 0 || t.parser == argparse4j }

// knownOptions returns the options that are valid at the parser's position.
func (s *session) knownOptions() []option {
	known := slices.Clone(s.tool.options)
	if s.subcommand != nil {
		known = append(known, s.subcommand.options...)
	}
	return append(known, option{"help|h", flag, "print this text"},
		option{"version|v", flag, "print the Kafka release that this tool follows"})
}

func (s *session) parse() (err error) {
	if s.tool.parser == ownParser {
		return nil
	}
	for rest := s.words; len(rest) > 0 && rest[0] != "--" && err == nil; {
		word := rest[0]
		rest = rest[1:]
		switch {
		case len(word) > 1 && word[0] == '-':
			rest, err = s.parseOption(word, rest)
		case !s.tool.argparse(): // joptsimple skips surplus words
		case len(s.given) > 0 && s.given[len(s.given)-1].kind == several:
			last := s.given[len(s.given)-1]
			s.addArgument(argument{last.option, last.name, word})
		case s.subcommand == nil && len(s.tool.subcommands) > 0:
			err = s.parseSubcommand(word)
		default:
			err = usagef("unrecognized arguments: '%s'", word)
		}
	}
	if err == nil && len(s.tool.subcommands) > 0 && s.subcommand == nil && !s.has("version") {
		return usagef("too few arguments")
	}
	return err
}

// completions returns word if it is a candidate, and otherwise the candidates that it abbreviates.
func completions(word string, candidates []string) []string {
	if slices.Contains(candidates, word) {
		return []string{word}
	}
	return filter(candidates, func(c string) bool { return strings.HasPrefix(c, word) })
}

func (s *session) parseSubcommand(word string) error {
	all := mapped(s.tool.subcommands, func(c command) string { return c.name })
	found := completions(word, all)
	if len(found) != 1 {
		return usagef("invalid choice: '%s' (choose from '%s')", word, strings.Join(all, "', '"))
	}
	s.subcommand = &s.tool.subcommands[slices.Index(all, found[0])]
	return nil
}

// parseOption consumes an option and its value, and returns the remaining words.
func (s *session) parseOption(word string, rest []string) ([]string, error) {
	known := map[string]option{}
	for _, o := range s.knownOptions() {
		for _, spelling := range o.spellings() {
			known[spelling] = o
		}
	}
	name, value, attached := strings.Cut(strings.TrimPrefix(word[1:], "-"), "=")
	if s.tool.argparse() {
		switch found := completions(name, lists.SortedKeys(known)); {
		case word[1] != '-' && len(name) > 1 && known[name[:1]].kind == flag: // -gs
			name, attached, rest = name[:1], false, append([]string{"-" + word[2:]}, rest...)
		case word[1] != '-' && len(name) > 1: // -cFILE
			name, value, attached = name[:1], word[2:], true
		case len(found) > 1:
			return nil, usagef("ambiguous option: %s could match --%s", word, strings.Join(found, ", --"))
		case len(found) == 1 && word[1] == '-':
			name = found[0]
		}
	}
	o, ok := known[name]
	switch {
	case !ok && s.tool.argparse():
		return nil, usagef("unrecognized arguments: '%s'", word)
	case !ok:
		return nil, throw("joptsimple.UnrecognizedOptionException", "%s is not a recognized option", name)
	case o.kind == refused:
		return nil, tersef("--%s is not supported: %s", name, o.help)
	case o.kind == flag && attached && value != "true": // joptsimple would take --execute=false for --execute
		return nil, tersef("Option %s takes no argument", name)
	case o.kind == flag, attached, o.kind == optional && (len(rest) == 0 || strings.HasPrefix(rest[0], "-")):
	case s.tool.argparse() && (len(rest) == 0 || strings.HasPrefix(rest[0], "--") ||
		known[strings.TrimPrefix(rest[0], "-")].names != "" && rest[0][0] == '-'):
		return nil, usagef("argument %s: expected one argument", o.dashed("/"))
	case len(rest) == 0:
		return nil, throw("joptsimple.OptionMissingRequiredArgumentException", "Option %s requires an argument", name)
	default:
		value, rest = rest[0], rest[1:]
	}
	s.addArgument(argument{o, o.spellings()[0], value})
	return rest, nil
}

// checkValues refuses malformed numbers and repeated options, so that the accessors cannot fail.
func (s *session) checkValues() error {
	for _, a := range s.given {
		if a.kind != flag && a.kind != repeated && !s.tool.argparse() && len(s.values(a.name)) > 1 {
			return throw("joptsimple.MultipleArgumentsForOptionException",
				"Found multiple arguments for option %s, but you asked for only one", a.name)
		}
		n, err := strconv.ParseInt(a.value, 10, 64)
		if a.kind == long && err != nil || a.kind == integer && (err != nil || n != int64(int32(n))) {
			if s.tool.argparse() {
				return usagef("argument %s: could not convert '%s' to an integer", a.dashed("/"), a.value)
			}
			return cannotParse(a.name, a.value)
		}
	}
	return nil
}

func cannotParse(name, value string) *exception {
	return throw("joptsimple.OptionArgumentConversionException", "Cannot parse argument '%s' of option %s", value, name)
}

//go:noinline
func (a *arguments) values(name string) (values []string) {
	for _, g := range a.given {
		if g.name == name {
			values = append(values, g.value)
		}
	}
	return values
}

// value returns an option's last value, or "".
func (a *arguments) value(name string) string { return a.lastValue[name] }

func (a *arguments) valueOr(name, fallback string) string {
	if value, ok := a.lastValue[name]; ok {
		return value
	}
	return fallback
}

func (a *arguments) has(name string) bool {
	_, ok := a.lastValue[name]
	return ok
}

// among returns those of the options that are given.
//
//go:noinline
func (a *arguments) among(names ...string) []string { return filter(names, a.has) }

// long returns a numeric option, or -1 if it is absent.
func (a *arguments) long(name string) int64 { return a.longOr(name, -1) }

func (a *arguments) longOr(name string, fallback int64) int64 {
	if n, err := strconv.ParseInt(a.value(name), 10, 64); err == nil {
		return n
	}
	return fallback
}

func (a *arguments) integer(name string) int32 { return int32(a.long(name)) }

// require refuses a command line that lacks one of the options.
func (s *session) require(names ...string) error {
	for _, o := range s.knownOptions() {
		switch name := o.spellings()[0]; {
		case s.has(name) || !slices.Contains(names, name):
		case s.tool.argparse():
			return usagef("argument %s is required", o.dashed("/"))
		default:
			return usagef(`Missing required argument "[%s]"`, name)
		}
	}
	return nil
}

// exclude refuses a command line that combines an option with one of the others.
func (a *arguments) exclude(name string, others ...string) error {
	if found := a.among(others...); a.has(name) && len(found) > 0 {
		return usagef(`Option "[%s]" can't be used with option "[%s]"`, name, found[0])
	}
	return nil
}

// onlyWith refuses the options unless the action is given too.
func (a *arguments) onlyWith(action string, names ...string) error {
	if found := a.among(names...); !a.has(action) && len(found) > 0 {
		return usagef(`Option "[%s]" can only be used with option "[%s]"`, found[0], action)
	}
	return nil
}

// oneAction refuses a command line that has none or several of the actions.
func (a *arguments) oneAction(actions ...string) error {
	if len(a.among(actions...)) != 1 {
		return usagef("Command must include exactly one action: --%s", strings.Join(actions, ", --"))
	}
	return nil
}
