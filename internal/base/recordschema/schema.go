package recordschema

import (
	"cmp"
	"embed"
	"math"
	"strconv"
	"strings"
	"sync"
)

//go:embed schemas/*.txt
var schemaFiles embed.FS

// versions is a range that includes both ends.
type versions struct{ first, last int }

func (v versions) has(version int16) bool { return v.first <= int(version) && int(version) <= v.last }

// field is one line of a schema file, with the lines that are indented below it.
type field struct {
	name, kind         string
	versions, flexible versions
	tag                int // -1 if the field is not tagged
	nullable           bool
	fields             []*field
}

// layoutID names a layout. part is "key" or "value".
type layoutID struct {
	file, part string
	recordType int16
}

// layouts panics on a malformed file, which every test of the package shows.
var layouts = sync.OnceValue(func() map[layoutID]*field {
	all := map[layoutID]*field{}
	for _, entry := range must(schemaFiles.ReadDir("schemas")) {
		var parents []*field
		for line := range strings.Lines(string(must(schemaFiles.ReadFile("schemas/" + entry.Name())))) {
			words, depth := strings.Fields(line), (len(line)-len(strings.TrimLeft(line, " ")))/2
			var f *field
			if depth == 0 {
				f = parseField(words[2], "struct", words[3:])
				all[layoutID{strings.TrimSuffix(entry.Name(), ".txt"), words[0], int16(must(strconv.Atoi(words[1])))}] = f
			} else {
				f = parseField(words[0], words[1], words[2:])
				parents[depth-1].fields = append(parents[depth-1].fields, f)
			}
			parents = append(parents[:depth], f)
		}
	}
	return all
})

func parseField(name, kind string, options []string) *field {
	f := &field{name: name, kind: kind, versions: versions{0, math.MaxInt16}, flexible: versions{0, -1}, tag: -1}
	for _, option := range options {
		switch key, value, _ := strings.Cut(option, "="); key {
		case "v":
			f.versions = parseVersions(value)
		case "flexible":
			f.flexible = parseVersions(value)
		case "tag":
			f.tag = must(strconv.Atoi(value))
		case "nullable":
			f.nullable = true
		default:
			panic("recordschema: unknown option " + option)
		}
	}
	return f
}

func parseVersions(text string) versions {
	if first, open := strings.CutSuffix(text, "+"); open {
		return versions{must(strconv.Atoi(first)), math.MaxInt16}
	}
	first, last, _ := strings.Cut(text, "-")
	return versions{must(strconv.Atoi(first)), must(strconv.Atoi(cmp.Or(last, first)))}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
