package manual

import (
	"io/fs"
	"path"
	"slices"
	"strings"
	"unicode"
)

// page is a Markdown file. Its name is its path without the extension, such as operate/disks.
type page struct {
	name     string
	sections []section
}

// section is a heading with the lines up to the next heading of any level.
type section struct {
	level   int
	heading string
	// lines begins with the heading's own line.
	lines []string
}

func readPages(files fs.FS) ([]page, error) {
	var pages []page
	err := fs.WalkDir(files, ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(files, file)
		pages = append(pages, page{name: strings.TrimSuffix(file, ".md"), sections: splitSections(string(text))})
		return err
	})
	return pages, err
}

func splitSections(text string) []section {
	var sections []section
	inCode := false
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\r\n")
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			inCode = !inCode
		}
		marks, heading, _ := strings.Cut(line, " ")
		isHeading := !inCode && marks != "" && strings.Trim(marks, "#") == ""
		if isHeading || len(sections) == 0 {
			sections = append(sections, section{level: len(marks), heading: heading})
		}
		last := &sections[len(sections)-1]
		last.lines = append(last.lines, line)
	}
	return sections
}

// anchorOf returns what follows the # in a link to a heading, by the rules that code hosts use.
func anchorOf(heading string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-', r == '_', unicode.IsLetter(r), unicode.IsNumber(r):
			return unicode.ToLower(r)
		}
		return -1
	}, heading)
}

// text returns a section with its subsections, or the whole page if the anchor is empty. It returns "" for an unknown anchor.
func (p page) text(anchor string) string {
	first := slices.IndexFunc(p.sections, func(s section) bool { return anchor == "" || anchorOf(s.heading) == anchorOf(anchor) })
	if first < 0 {
		return ""
	}
	lines := slices.Clone(p.sections[first].lines)
	for _, s := range p.sections[first+1:] {
		if anchor != "" && s.level <= p.sections[first].level {
			break
		}
		lines = append(lines, s.lines...)
	}
	return strings.TrimSpace(strings.Join(lines, "\n")) + "\n"
}

// pagesNamed returns the pages that a name can mean. People copy names from messages and links, so docs/operate/disks.md,
// ../operate/disks.md and disks all mean operate/disks.
func pagesNamed(pages []page, name string) []page {
	name = path.Clean("/" + strings.ToLower(strings.ReplaceAll(name, `\`, "/")))
	if _, below, found := strings.Cut(name, "/docs/"); found {
		name = "/" + below
	}
	name = strings.TrimSuffix(name, ".md")
	return slices.DeleteFunc(slices.Clone(pages), func(p page) bool { return !strings.HasSuffix("/"+strings.ToLower(p.name), name) })
}
