package jsontree

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/kbroker/kbroker/internal/schema/source"
)

// ParseDocument is Parse for the content of a record. It refuses what Parse would drop or replace.
func ParseDocument(text string) (*Value, error) {
	v, err := Parse(text)
	if err != nil {
		return nil, err
	}
	return v, source.FieldError(v.losses(hasHalfCharacter(text)))
}

// losses finds a repeated member, or with replaced a string in which the decoder has put U+FFFD.
func (v *Value) losses(replaced bool) []source.Reason {
	isDamaged := func(text string) bool { return replaced && strings.ContainsRune(text, utf8.RuneError) }
	switch {
	case v.repeated > 0:
		return source.Add(nil, v.Step(int(v.repeated)-1), source.Because("it is given twice"))
	case isDamaged(v.Text) || slices.ContainsFunc(v.Names, isDamaged):
		return source.Because(`an escape from \ud800 to \udfff lacks the other half of its character`)
	}
	for i, item := range v.Items {
		if found := item.losses(replaced); found != nil {
			return source.Add(nil, v.Step(i), found)
		}
	}
	return nil
}

// Step names the member or the item at a position, for the path of a reason.
func (v *Value) Step(position int) string {
	if v.Kind == Object {
		return "." + v.Names[position]
	}
	return "[" + strconv.Itoa(position) + "]"
}

// hasHalfCharacter reports whether valid JSON has an escaped surrogate without its partner.
func hasHalfCharacter(text string) bool {
	const size = len(`\u0000`)
	unit := func(at int) rune {
		if !strings.HasPrefix(text[at:], `\u`) {
			return 0
		}
		code, _ := strconv.ParseUint(text[at+2:at+size], 16, 16) // the text is valid
		return rune(code)
	}
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] != '\\':
		case !utf16.IsSurrogate(unit(i)):
			i++
		case utf16.DecodeRune(unit(i), unit(i+size)) == utf8.RuneError:
			return true
		default:
			i += size + 1
		}
	}
	return false
}
