package schemas

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/pmezard/go-difflib/difflib"

	"github.com/kbroker/kbroker/internal/schema/format"
	"github.com/kbroker/kbroker/internal/schema/jsontree"
)

// Readable returns the text of a version with JSON indented, and without a final line break.
func (v Version) Readable() string {
	const maxIndentedBytes = 64 << 20
	var indented bytes.Buffer
	// In the worst case every byte is on a line of its own, at the greatest depth.
	fits := jsontree.Depth(v.Text) < maxIndentedBytes/max(len(v.Text), 1)
	if v.Type != format.Protobuf && fits && json.Indent(&indented, []byte(v.Text), "", "  ") == nil {
		return strings.TrimSpace(indented.String())
	}
	return strings.TrimSpace(strings.ReplaceAll(v.Text, "\r\n", "\n"))
}

func (v Version) lines() (lines []string) {
	for _, ref := range v.References {
		lines = append(lines, fmt.Sprintf("reference %s: %s@%d", ref.Name, ref.Subject, ref.Version))
	}
	return append(lines, strings.Split(v.Readable(), "\n")...)
}

// Change is a version of a subject, and how it differs from another.
type Change struct {
	To Version
	// From is 0 if there is no version to compare with.
	From     int
	Diff     []string
	Versions []int // All versions of the subject.
}

// Compare compares two versions of a subject. If from is 0, it takes the version before to.
func (c *Client) Compare(ctx context.Context, subject string, from, to int) (change Change, err error) {
	if change.To, err = c.getForReading(ctx, subject, to); err != nil {
		return change, err
	}
	if change.Versions, err = c.Versions(ctx, subject); err != nil {
		return change, err
	}
	if position, _ := slices.BinarySearch(change.Versions, change.To.Version); from == 0 && position > 0 {
		from = change.Versions[position-1]
	}
	if from == 0 {
		return change, nil
	}
	other, err := c.getForReading(ctx, subject, from)
	if err == nil {
		change.From, change.Diff = other.Version, diff(other, change.To)
	}
	return change, err
}

// getForReading is Get that also charges for the lines of the indented text.
func (c *Client) getForReading(ctx context.Context, subject string, version int) (Version, error) {
	v, err := c.Get(ctx, subject, version)
	lines, indentation := jsontree.Tokens(v.Text)+int64(strings.Count(v.Text, "\n")), 2*int64(jsontree.Depth(v.Text))
	const copies, lineBytes = 8, 16
	return v, cmp.Or(err, accountOf(ctx).Charge(copies*(int64(len(v.Text))+lines*(lineBytes+indentation))))
}

// maxComparedLines limits the lines between the first and the last difference that are matched with each other, which
// takes quadratic time. More are shown as replaced.
const maxComparedLines = 3000

// diff returns the differences between two versions as the hunks of a unified diff, line by line.
func diff(from, to Version) []string {
	const surrounding = 3
	a, b := from.lines(), to.lines()
	start, end := 0, 0
	for start < min(len(a), len(b)) && a[start] == b[start] {
		start++
	}
	for start+end < min(len(a), len(b)) && a[len(a)-1-end] == b[len(b)-1-end] {
		end++
	}
	start, end = max(start-surrounding, 0), max(end-surrounding, 0)
	a, b = a[start:len(a)-end], b[start:len(b)-end]
	hunks := [][]difflib.OpCode{{{Tag: 'r', I2: len(a), J2: len(b)}}}
	if max(len(a), len(b)) <= maxComparedLines {
		hunks = difflib.NewMatcher(a, b).GetGroupedOpCodes(surrounding)
	}
	lines := []string{}
	add := func(mark string, texts []string) {
		for _, text := range texts {
			lines = append(lines, mark+text)
		}
	}
	for _, hunk := range hunks {
		first, last := hunk[0], hunk[len(hunk)-1]
		lines = append(lines, fmt.Sprintf("@@ -%d,%d +%d,%d @@", start+first.I1+1, last.I2-first.I1, start+first.J1+1, last.J2-first.J1))
		for _, step := range hunk {
			if step.Tag == 'e' {
				add(" ", a[step.I1:step.I2])
				continue
			}
			add("-", a[step.I1:step.I2])
			add("+", b[step.J1:step.J2])
		}
	}
	return lines
}
