package manual

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// match is a section that has all the words of a search.
type match struct {
	// address is the argument that prints the section, and line the line in it that fits best.
	address, line string
	// score says how well its heading and that line fit. The number of mentions decides between equal scores.
	score, mentions int
}

// query holds the words of a search, as normalize returns them.
type query []string

// normalize lets a pasted error match whatever its case and punctuation. It puts a space before each word, and a search includes
// that space, so that "lag" finds "lagging" but not "flag". The parts of a name such as retention.ms count as words.
// Articles are left out, so that "delete a topic" finds "Delete the topic".
func normalize(text string) string {
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsNumber(r) })
	words = slices.DeleteFunc(words, func(word string) bool { return word == "a" || word == "an" || word == "the" })
	return " " + strings.Join(words, " ")
}

func parseQuery(text string) query {
	var q query
	text = regexp.MustCompile(`(?i)^(how (do i|can i|to)|what (is|are)) `).ReplaceAllString(text, "")
	for word := range strings.FieldsSeq(text) {
		if strings.HasPrefix(word, "org.apache.kafka.") { // The manual names Java's exceptions without their package.
			word = path.Ext(strings.TrimRight(word, "."))
		}
		if word := normalize(word); word != " " {
			q = append(q, word)
		}
	}
	return q
}

// score counts the words that a line has. It adds one if the line has all of them in a row, and one more if it begins with them, as
// the row that describes a property or an error does.
func (q query) score(line string) int {
	line = normalize(line)
	score := 0
	for _, word := range q {
		if strings.Contains(line, word) {
			score++
		}
	}
	phrase := strings.Join(q, "")
	if strings.Contains(line, phrase) {
		score++
	}
	if strings.HasPrefix(line, phrase) {
		score++
	}
	return score
}

// search returns the sections that have all words, the best first.
func (q query) search(pages []page) []match {
	return rankSections(pages, q.match)
}

// rankSections returns the sections that judge accepts, the best first. judge sees only the texts of links, and not their targets.
func rankSections(pages []page, judge func(heading, text string) (match, bool)) []match {
	link := regexp.MustCompile(`\[([^\]]*)\]\(([^)]*)\)`) // It captures the text and the target.
	var matches []match
	for _, p := range pages {
		for _, s := range p.sections {
			text := link.ReplaceAllString(strings.Join(s.lines[1:], "\n"), "$1")
			if m, found := judge(s.heading, text); found {
				m.address = p.name + "#" + anchorOf(s.heading)
				matches = append(matches, m)
			}
		}
	}
	slices.SortStableFunc(matches, func(a, b match) int { return cmp.Or(b.score-a.score, b.mentions-a.mentions) })
	return matches
}

func (q query) match(heading, text string) (m match, found bool) {
	whole := normalize(heading + " " + text)
	for _, word := range q {
		count := strings.Count(whole, word)
		if count == 0 {
			return match{}, false
		}
		m.mentions += count
	}
	for line := range strings.Lines(text) {
		if score := q.score(line); score > m.score || m.line == "" {
			m.score = score
			m.line = strings.Trim(line, " \t\n|")
		}
	}
	if score := q.score(heading); score >= len(q) {
		m.score = score + len(q) + 1 // A section about the subject comes before those that mention it.
	}
	m.line = cmp.Or(m.line, heading)
	return m, len(q) > 0
}
