package kafkatools

import (
	"cmp"
	"fmt"
	"strings"
)

// dashed returns all spellings of an option as they are typed.
func (o option) dashed(separator string) string {
	return strings.Join(mapped(o.spellings(), func(name string) string { return "--"[:min(2, len(name))] + name }), separator)
}

func (s *session) synopsis() string {
	line := "usage: " + s.tool.name
	if s.subcommand != nil {
		line += " " + s.subcommand.name
	} else if len(s.tool.subcommands) > 0 {
		line += " COMMAND"
	}
	return line + " [OPTION...]"
}

// usage returns the synopsis and, indented below it, the purpose, the subcommands and the options.
func (s *session) usage() lines {
	var rows [][2]string
	if s.subcommand == nil {
		rows = mapped(s.tool.subcommands, func(c command) [2]string { return [2]string{c.name, c.about} })
	}
	placeholders := map[valueKind]string{text: " VALUE", repeated: " VALUE (repeatable)", several: " VALUE...",
		optional: " [VALUE]", integer: " N", long: " N"}
	for _, o := range s.knownOptions() {
		if o.kind != refused {
			rows = append(rows, [2]string{o.dashed(", ") + placeholders[o.kind], o.help})
		}
	}
	text := []string{s.synopsis(), "  " + cmp.Or(s.subcommand, &s.tool.command).about}
	const width = 38
	for _, row := range rows {
		if len(row[0]) > width {
			text, row[0] = append(text, "    "+row[0]), ""
		}
		text = append(text, fmt.Sprintf("    %-*s  %s", width, row[0], row[1]))
	}
	return joinLines(text, "\n")
}

// help prints the usage to the stream that Kafka's tool uses, and returns that tool's exit code.
func (s *session) help() int {
	if s.tool.argparse() {
		s.printf("%s", s.usage())
	} else {
		s.errorf("%s", s.usage())
	}
	if s.tool.helpSucceeds {
		return 0
	}
	return 1
}
