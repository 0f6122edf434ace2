package manual

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// Page is a Markdown page whose command blocks a test runs. It is for one goroutine.
type Page struct {
	t      *testing.T
	name   string
	blocks []*block
}

type block struct {
	heading string
	// fenced is set for a block between lines of backticks, which holds a file or output and is not run.
	fenced bool
	lines  []string
	used   bool
}

// Open reads a page of docs/. At its end the test fails if it has neither run nor skipped one of the command blocks.
func Open(t *testing.T, name string) *Page {
	t.Helper()
	p := read(t, name)
	t.Cleanup(func() {
		for _, b := range p.blocks {
			if !b.used && !b.fenced && !t.Failed() {
				t.Errorf("%s, %q: nothing has run the block that begins with %q", name, b.heading, b.lines[0])
			}
		}
	})
	return p
}

// OpenPart is Open for a test that runs only some sections of a page.
func OpenPart(t *testing.T, name string) *Page {
	t.Helper()
	return read(t, name)
}

func read(t *testing.T, name string) *Page {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(moduleRoot(t), "docs", name))
	require.NoError(t, err)
	return &Page{t: t, name: name, blocks: parse(string(text))}
}

func parse(text string) (blocks []*block) {
	var heading string
	var open *block
	afterBlank := true
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\r\n")
		command, indented := strings.CutPrefix(line, "    ")
		switch fence := strings.HasPrefix(line, "```"); {
		case open != nil && open.fenced && fence:
			open = nil
		case open != nil && open.fenced:
			open.lines = append(open.lines, line)
		case fence:
			open = &block{heading: heading, fenced: true}
			blocks = append(blocks, open)
		case indented && open != nil:
			open.lines = append(open.lines, command)
		case indented && afterBlank:
			open = &block{heading: heading, lines: []string{command}}
			blocks = append(blocks, open)
		case strings.HasPrefix(line, "#"):
			heading, open = strings.TrimLeft(line, "# "), nil
		default:
			open = nil
		}
		afterBlank = line == ""
	}
	return blocks
}

// next returns the first block of a kind under a heading that has not been used.
func (p *Page) next(heading string, fenced bool) *block {
	p.t.Helper()
	for _, b := range p.blocks {
		if b.heading == heading && b.fenced == fenced && !b.used {
			b.used = true
			return b
		}
	}
	p.t.Fatalf("%s has no further block under %q", p.name, heading)
	return nil
}

// Run runs the next command block under a heading. Each line runs on all machines at once, and the next when all have succeeded.
// It returns what the first machine has printed.
func (p *Page) Run(heading string, machines ...*Machine) (output string) {
	p.t.Helper()
	for _, line := range p.next(heading, false).lines {
		outputs, errs := make([]string, len(machines)), make([]error, len(machines))
		var wg sync.WaitGroup
		for i, m := range machines {
			wg.Go(func() { outputs[i], errs[i] = m.Try(line) })
		}
		wg.Wait()
		for i, m := range machines {
			require.NoError(p.t, errs[i], "%s, %q, on %s: %s\n%s", p.name, heading, m.Name, line, outputs[i])
		}
		output += outputs[0]
	}
	return output
}

// Rewind lets the blocks under a heading be used once more.
func (p *Page) Rewind(heading string) {
	for _, b := range p.blocks {
		b.used = b.used && b.heading != heading
	}
}

// Skip passes over the next command block under a heading, for one that is no command or cannot run in a test.
func (p *Page) Skip(heading string) {
	p.t.Helper()
	p.next(heading, false)
}

// Listing returns the lines of the next fenced block under a heading.
func (p *Page) Listing(heading string) []string {
	p.t.Helper()
	return p.next(heading, true).lines
}
