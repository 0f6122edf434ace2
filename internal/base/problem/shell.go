package problem

import (
	"path/filepath"
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[\w./:=,@+-]+$`)

// ShellWord quotes text for a command that the reader will paste into a shell.
func ShellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// ShellPath is ShellWord for a path, which it makes independent of the reader's working directory.
func ShellPath(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	return ShellWord(path)
}
