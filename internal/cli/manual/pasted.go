package manual

import (
	"regexp"
	"slices"
	"strings"
)

// minQuotedWord is the length from which a single word, such as the name of an exception, identifies a message.
const minQuotedWord = 16

// findSections searches for words that may be a pasted message. A long table has almost any words somewhere. So unless a single line
// has all of them, the sections that quote a part of the message come first.
func findSections(pages []page, words string) []match {
	q := parseQuery(words)
	matches := q.search(pages)
	if len(matches) > 0 && matches[0].score >= len(q) {
		return matches
	}
	found := sectionsQuoting(pages, words)
	for _, m := range matches {
		if !slices.ContainsFunc(found, func(other match) bool { return other.address == m.address }) {
			found = append(found, m)
		}
	}
	return found
}

// sectionsQuoting finds the sections about an error that somebody has pasted whole. No line has all of its words, because they
// include names and numbers. But the manual quotes the fixed part of a message in backticks, so this looks for the manual's
// quotations in the message.
func sectionsQuoting(pages []page, message string) []match {
	// Java's NotEnoughReplicasException stands in the manual as NOT_ENOUGH_REPLICAS.
	separated := regexp.MustCompile(`([a-z])([A-Z])`).ReplaceAllString(message, "$1 $2")
	message = normalize(message) + normalize(separated) + " "
	return rankSections(pages, func(_, text string) (best match, found bool) {
		for line := range strings.Lines(text) {
			line = strings.Trim(line, " \t\n|")
			if score := quotationScore(line, message); score > best.score {
				best = match{line: line, score: score}
			}
		}
		return best, best.score > 0
	})
}

// quotationScore adds up the lengths of a line's quotations that the normalized message contains. Those in the first cell of a
// table's row count twice, because the row is about them.
func quotationScore(line, message string) int {
	subject, _, isRow := strings.Cut(line, " | ")
	if isRow {
		line = subject + line
	}
	score := 0
	parts := strings.Split(line, "`")
	for i := 1; i < len(parts); i += 2 {
		quoted := normalize(parts[i])
		distinctive := strings.Count(quoted, " ") > 1 || len(quoted) > minQuotedWord
		if distinctive && strings.Contains(message, quoted+" ") {
			score += len(quoted)
		}
	}
	return score
}
