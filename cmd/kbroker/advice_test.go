package main

import (
	"cmp"
	"go/scanner"
	"go/token"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Every command line in a string of the product must name a command and flags that exist.
func TestSuggestedCommandsExist(t *testing.T) {
	root, checked := allCommands(nil, io.Discard, io.Discard), 0
	suggestion := regexp.MustCompile("kbroker ([a-z-]+)((?: [^ ;,'`\"\\\\)]+)*)")
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() && (d.Name() == "test" || d.Name() == ".git") {
			return cmp.Or(err, fs.SkipDir)
		}
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		literals := stringsOf(t, path)
		checkNamedPages(t, path, strings.Join(literals, "\n"))
		for _, text := range literals {
			for _, part := range strings.SplitAfter(text, " then ") {
				for _, m := range suggestion.FindAllStringSubmatch(part, -1) {
					if c, _, err := root.Find([]string{m[1]}); err == nil && c != root { // otherwise it is a sentence about kbroker
						checkSuggestion(t, c, strings.Fields(m[2]), path+": "+m[0])
						checked++
					}
				}
			}
		}
		return nil
	})
	require.NoError(t, err)
	require.Greater(t, checked, 100)
}

var namedPage = regexp.MustCompile(`docs/([a-z/-]+)\.md`)

// Somebody who has only the binary cannot open a path, so a message that names a page also names the command that prints it.
func checkNamedPages(t *testing.T, path, texts string) {
	for _, m := range namedPage.FindAllStringSubmatch(texts, -1) {
		assert.FileExists(t, "../../"+m[0], path)
		assert.GreaterOrEqual(t, strings.Count(texts, "kbroker docs "+m[1]), strings.Count(texts, m[0]),
			"%s names %s without kbroker docs", path, m[0])
	}
}

func checkSuggestion(t *testing.T, c *cobra.Command, words []string, where string) {
	for _, word := range words {
		word = strings.TrimRight(word, ".:")
		name, isFlag := strings.CutPrefix(word, "--")
		name, _, _ = strings.Cut(strings.Split(name, "%")[0], "=")
		switch {
		case word == "kbroker", word == "|", word == "#", word == "--": // What follows -- is an argument, even if it looks like a flag.
			return
		case isFlag:
			assert.True(t, name == "help" || c.Flag(name) != nil, "%s: no flag %s", where, word)
		case c.HasSubCommands() && name != "" && name == strings.ToLower(name):
			sub, _, _ := c.Find([]string{name})
			if !assert.NotSame(t, c, sub, "%s: no command %s", where, name) {
				return
			}
			c = sub
		}
	}
}

func stringsOf(t *testing.T, path string) (literals []string) {
	source, err := os.ReadFile(path)
	require.NoError(t, err)
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile(path, -1, len(source)), source, nil, 0)
	for _, kind, text := s.Scan(); kind != token.EOF; _, kind, text = s.Scan() {
		if kind == token.STRING {
			literals = append(literals, strings.ReplaceAll(text, "\n", ";"))
		}
	}
	return literals
}
