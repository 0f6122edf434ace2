package coordinator

import (
	"regexp/syntax"

	"github.com/kbroker/kbroker/protocol"
)

// IsRegexTooLarge reports whether a client's regular expression would take too much memory once it is compiled.
func IsRegexTooLarge(re *syntax.Regexp) bool { return expandedSize(re) > maxRegexSize }

// maxRegexSize admits the longest list of names. Counted repetitions could otherwise compile to hundreds of megabytes.
const maxRegexSize = 2 * protocol.MaxStringBytes

// expandedSize estimates the instructions of the compiled expression.
func expandedSize(re *syntax.Regexp) int {
	if re.Op == syntax.OpLiteral {
		return len(re.Rune)
	}
	size := 1
	for _, sub := range re.Sub {
		size += expandedSize(sub)
	}
	if re.Op == syntax.OpRepeat {
		size *= max(1, re.Min, re.Max)
	}
	return min(size, maxRegexSize+1) // Nested repetitions must not overflow.
}
