package keyview

import (
	"encoding/base64"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/unicode/norm"

	"github.com/kbroker/kbroker/internal/schema/logical"
)

const (
	digitCharacters = "0123456789"
	hexLetters      = "abcdefABCDEF"
	uuidLength      = 36
	// maxIDBytes is the longest text that is tried as the encoding of an id. A mail address in base64 has up to 340 characters.
	maxIDBytes = 400
)

// charset is a set of bytes. It is built once, whereas strings.Trim would build one for each key.
type charset [256]bool

var (
	decimalDigits   = newCharset(digitCharacters)
	hexDigits       = newCharset(digitCharacters + hexLetters)
	dashedHexDigits = newCharset(digitCharacters + hexLetters + "-")
	groupedDigits   = newCharset(digitCharacters + " +-./()")
	base64Digits    = newCharset(digitCharacters + "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz+/-_")
)

func newCharset(characters string) *charset {
	var set charset
	for i := range len(characters) {
		set[characters[i]] = true
	}
	return &set
}

func (set *charset) covers(text string) bool {
	for i := range len(text) {
		if !set[text[i]] {
			return false
		}
	}
	return true
}

func isHex(text string) bool { return text != "" && hexDigits.covers(text) }

func isUUID(text string) bool {
	return len(text) == uuidLength && text[8] == '-' && text[23] == '-' && dashedHexDigits.covers(text)
}

func isInteger(text string) bool {
	digits := strings.TrimPrefix(text, "-")
	return digits != "" && decimalDigits.covers(digits)
}

func isDecimal(text string) bool {
	whole, fraction, _ := strings.Cut(text, ".")
	return isInteger(whole) && decimalDigits.covers(fraction)
}

// isBase64 accepts both alphabets, with or without padding.
func isBase64(text string) bool {
	unpadded := strings.TrimRight(text, "=")
	return (unpadded == text || len(text)%4 == 0) && len(unpadded)%4 != 1 && base64Digits.covers(unpadded)
}

// fromBase64 returns nil for a text that is too long for an id, or is no base64.
func fromBase64(text string) []byte {
	if len(text) > maxIDBytes || !isBase64(text) {
		return nil
	}
	alphabet := base64.RawStdEncoding
	if strings.ContainsAny(text, "-_") {
		alphabet = base64.RawURLEncoding
	}
	content, err := alphabet.DecodeString(strings.TrimRight(text, "="))
	if err != nil {
		return nil
	}
	return content
}

// plainNumber returns 1004 for the JSON numbers 1004.00 and 1.004E3.
func plainNumber(literal string) string {
	if strings.ContainsAny(literal, "eE") {
		if number, err := strconv.ParseFloat(literal, 64); err == nil && 1 <= number && number < 1<<53 {
			return strconv.FormatFloat(number, 'f', -1, 64)
		}
	} else if strings.Contains(literal, ".") {
		return strings.TrimSuffix(strings.TrimRight(literal, "0"), ".")
	}
	return literal
}

// fold removes the differences that typing and spreadsheets cause: case, surrounding spaces, quotes and separators, the zeros
// around a number, and the way in which a time is written.
func fold(text string) string {
	text = strings.TrimFunc(strings.ToLower(norm.NFKC.String(text)), isPadding)
	if len(text) > maxIDBytes { // Nothing pads a number that far. Otherwise a thousand zeros and a 7 would resemble the key k7.
		return text
	}
	if whole, fraction, _ := strings.Cut(text, "."); isInteger(whole) && strings.Trim(fraction, "0") == "" {
		for text = whole; len(text) > 1 && text[0] == '0'; {
			text = text[1:]
		}
	} else if moment := foldTime(text); moment != "" {
		return moment
	}
	return text
}

// foldTime returns one spelling of a date or a time as in RFC 3339 or SQL, and nothing for any other text.
func foldTime(text string) string {
	if len(text) < len(time.DateOnly) || len(text) > len(time.RFC3339Nano) || text[4] != '-' || text[7] != '-' {
		return ""
	}
	text = strings.Replace(strings.ToUpper(text), " ", "T", 1)
	for _, layout := range []string{time.DateOnly, time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04:05Z07"} {
		if moment, err := time.Parse(layout, text); err == nil {
			return strings.ToLower(strings.TrimSuffix(moment.UTC().Format(time.RFC3339Nano), "T00:00:00Z"))
		}
	}
	return ""
}

// ungrouped returns the digits of a long number that is written in groups, such as +47 123 45 678 or 123-45-6789, and nothing for
// any other text. Short ones are left out, because line 4 of order 100 is not customer 1004.
func ungrouped(text string) string {
	const minDigits = 8
	if len(text) <= minDigits || len(text) > maxIDBytes || !groupedDigits.covers(text) || isDecimal(text) || foldTime(text) != "" {
		return ""
	}
	digits := slices.DeleteFunc([]byte(text), func(b byte) bool { return !decimalDigits[b] })
	if len(digits) < minDigits {
		return ""
	}
	return fold(string(digits))
}

// dashedUUID returns the usual spelling of a UUID that lacks its dashes, and nothing for any other text.
func dashedUUID(text string) string {
	if len(text) != 32 || !isHex(text) {
		return ""
	}
	content, _ := Parse("uuid", text)
	return logical.FormatUUID(content)
}

func foldPrefix(text string) string { return strings.ToLower(strings.TrimSpace(text)) }

func isPadding(r rune) bool {
	const zeroWidthSpace, byteOrderMark = '\u200b', '\ufeff'
	return unicode.IsSpace(r) || r == '"' || r == '\'' || r == ',' || r == ';' || r == zeroWidthSpace || r == byteOrderMark
}

// appendGuesses appends what a field would mean in encodings that nothing declares. A guess is never erased, but it lets a refusal
// show the key that is probably meant.
func appendGuesses(guesses []string, text string, e encoding) []string {
	switch {
	case e == javaLong && isLarge(text, largeDigits):
		number, _ := strconv.ParseInt(text, 10, 64)
		if uint64(number) >= 1<<40 { // A little-endian id hardly ever begins with three zero bytes, but an ordinary long does.
			return append(guesses, strconv.FormatUint(bits.ReverseBytes64(uint64(number)), 10))
		}
	case len(text) > maxIDBytes || isInteger(text):
	case isUUID(text): // .NET writes the first three groups in little-endian order.
		if content, err := Parse("uuid", text); err == nil {
			slices.Reverse(content[:4])
			slices.Reverse(content[4:6])
			slices.Reverse(content[6:8])
			return append(guesses, logical.FormatUUID(content))
		}
	case !utf8.ValidString(text):
		legacy, _ := charmap.Windows1252.NewDecoder().String(text) // Every byte has a meaning in it.
		return append(guesses, legacy)
	case len(text) == 32 && isHex(text):
		return append(guesses, dashedUUID(text))
	case len(text)%4 == 0 || len(text) >= minBase64Hash:
		if content := fromBase64(text); content != nil {
			return append(guesses, logical.FormatDecimal(content, 0), logical.FormatBytes(content))
		}
	}
	return guesses
}
