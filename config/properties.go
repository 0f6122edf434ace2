package config

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/magiconair/properties"
	"golang.org/x/text/encoding/charmap"

	"github.com/kbroker/kbroker/internal/base/charset"
)

// maxFileBytes bounds a properties file; real ones have a few kilobytes.
const maxFileBytes = 4 << 20

// ReadProperties reads a Java properties file of at most 4 MiB in any encoding that DecodeText takes. The last line
// for a key wins, and ${...} is not expanded. Errors name the file.
func ReadProperties(path string) (map[string]string, error) {
	content, err := readSmallFile(path)
	if err != nil {
		return nil, err
	}
	props, err := parseProperties(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return props, nil
}

// parseProperties decodes the content of a file in the syntax of java.util.Properties. It leaves ${...} to the config
// providers.
func parseProperties(content []byte) (map[string]string, error) {
	text, err := DecodeText(content)
	if err != nil {
		return nil, err
	}
	// The extra line end lets the last line end in a backslash, which Java allows.
	text = joinSurrogates(text) + "\n"
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	p, err := loader.LoadBytes([]byte(text))
	if err != nil {
		return nil, err
	}
	return p.Map(), nil
}

// surrogatePair also matches an escaped backslash, so that the text after one is not mistaken for an escape.
var surrogatePair = regexp.MustCompile(`\\\\|\\u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}`)

// joinSurrogates resolves the pairs of \u escapes that Java writes for characters above U+FFFF. The properties library
// would decode each half separately and lose the character.
func joinSurrogates(text string) string {
	return surrogatePair.ReplaceAllStringFunc(text, func(pair string) string {
		if pair == `\\` {
			return pair
		}
		high, _ := strconv.ParseUint(pair[2:6], 16, 16) // the pattern admits only hex digits
		low, _ := strconv.ParseUint(pair[8:], 16, 16)
		return string(utf16.DecodeRune(rune(high), rune(low)))
	})
}

// DecodeText converts the content of a text file to UTF-8 with \n line ends and without byte order marks. It takes UTF-8, and
// UTF-16 with its mark, and reads other text as ISO-8859-1, as Java does. Binary content is an error.
func DecodeText(content []byte) (string, error) {
	if mixesEncodings(content) {
		return "", errors.New("the content begins as UTF-16 but is not; save the file as UTF-8")
	}
	content, err := charset.Decode(content)
	if err != nil {
		return "", err
	}
	// Each line is decoded separately: files that were concatenated, or edited with two editors, mix encodings and have
	// marks in the middle.
	var text strings.Builder
	for line := range strings.Lines(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(content))) {
		line = strings.TrimPrefix(line, charset.Mark)
		if !utf8.ValidString(line) {
			line, _ = charmap.ISO8859_1.NewDecoder().String(line) // every byte is a character
		}
		text.WriteString(line)
	}
	return text.String(), nil
}

var singleByteSetting = regexp.MustCompile(`[a-z.]{7} *[=:]`)

// mixesEncodings reports whether UTF-16 content also has settings in a single-byte encoding. Windows PowerShell's >>
// makes such files. Decoding them as UTF-16 would silently lose those settings.
func mixesEncodings(content []byte) bool {
	return charset.IsUTF16(content) && singleByteSetting.Match(content)
}

// readSmallFile reads a file that a configuration names, within maxFileBytes. It may be a pipe.
func readSmallFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // read only
	text, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxFileBytes {
		return nil, fmt.Errorf("%s has more than %d bytes", path, maxFileBytes)
	}
	return text, nil
}
