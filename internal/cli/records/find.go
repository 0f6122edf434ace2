package records

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/admin/keyview"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func keyFind(o command.Options) *cobra.Command {
	var f searchFlags
	c := &cobra.Command{
		Use: "find {TOPIC | --topics REGEX} [KEY...]", Short: "List the keys of a person in one or many topics",
		Long: "Read each topic once, and list the keys that match. VALUES counts the records of a key that have a value, also those\n" +
			"that are overwritten, deleted or aborted but still in the log. It needs READ, and works with Apache Kafka too.\n\n" +
			selectHelp + "\n\n" +
			"The exit code is 0 if a match has a value, and 3 if none has. It is 4 if a topic could not be searched, a similar key has a\n" +
			"value, keys cannot be decoded, or nothing shows that the key would have been seen.",
		Example: "  kbroker key find --topics 'shop\\..*' --field id=1004\n  kbroker key find sessions --prefix alice:\n" +
			"  kbroker key find customers --field id --file requests.csv --column customer --json",
	}
	r := newTransfer(o, c)
	f.register(r, c)
	c.RunE = func(c *cobra.Command, a []string) error { return r.findKeys(c.Context(), &f, a) }
	return c
}

func (r *transfer) findKeys(ctx context.Context, f *searchFlags, args []string) error {
	s, err := r.openSearch(ctx, f, args, keys.Request{UserChoosesTopics: true})
	if err != nil {
		return err
	}
	defer s.close()
	ctx, cancel := r.LimitIfGiven(ctx)
	defer cancel()
	findings, err := s.Find(ctx)
	if s.bar.Clear(); err != nil {
		return command.Explain(err)
	}
	conclusion := r.concludeFind(s.selected, findings)
	if r.JSON {
		s.selected.renumberFindings(findings)
		err = writeFindingsJSON(r.Out, *findings)
	} else {
		err = writeMatches(r.Out, findings, math.MaxInt)
	}
	if err != nil {
		return err
	}
	return conclusion
}

func (s *selection) renumberFindings(findings *keys.Findings) {
	findings.NotFound = s.renumber(findings.NotFound)
	for _, f := range findings.Topics {
		for i, d := range f.Doubts {
			f.Doubts[i].Positions = s.renumber(d.Positions)
		}
	}
}

// writeFindingsJSON encodes the matches one at a time. All at once, their JSON would take several times the memory of the search.
func writeFindingsJSON(w io.Writer, findings keys.Findings) error {
	const opening, indent = `"matches": [`, "\n        " // Inside a string, the quotes would be escaped.
	topics := findings.Topics
	findings.Topics = nil
	for _, f := range topics {
		outline := *f
		outline.Matches = []*keys.Match{}
		findings.Topics = append(findings.Topics, &outline)
	}
	var encoded bytes.Buffer
	if err := output.WriteJSON(&encoded, findings); err != nil {
		return err
	}
	parts, out := strings.SplitAfter(encoded.String(), opening), bufio.NewWriter(w)
	for i, f := range topics {
		_, _ = out.WriteString(parts[i]) // Flush returns the error.
		separator := indent
		for _, m := range f.Matches {
			encoded.Reset()
			if err := output.WriteJSON(&encoded, m); err != nil {
				return err
			}
			_, _ = out.WriteString(separator + strings.ReplaceAll(strings.TrimSpace(encoded.String()), "\n", indent))
			separator = "," + indent
		}
	}
	_, err := out.WriteString(parts[len(topics)])
	return cmp.Or(err, out.Flush())
}

// writeMatches writes a table with at most so many matches of each topic.
func writeMatches(w io.Writer, findings *keys.Findings, most int) error {
	if findings.Found == 0 {
		return nil
	}
	table, omitted := output.NewTable(w, "TOPIC", "PARTITION", "OFFSET", "TIME", "NEWEST", "VALUES", "FORM", "KEY"), findings.Found
	for _, f := range findings.Topics {
		for _, m := range f.Matches[:min(len(f.Matches), most)] {
			newest := "value"
			if m.Tombstone {
				newest = "tombstone"
			} else if m.Owner == keys.OwnerNobody && f.Retention == nil {
				newest = "nobody"
			} else if m.KeyStays && f.Retention == nil {
				newest = "no match"
			}
			table.Row(f.Topic, m.Partition, m.Offset, output.Time(time.UnixMilli(m.Timestamp)), newest, m.Values, formOf(m.Key), m.Key.String())
			omitted--
		}
	}
	if err := table.Flush(); err != nil || omitted == 0 {
		return err
	}
	return output.Say(w, "and %d more, which kbroker key find lists", omitted)
}

func formOf(key keyview.View) string {
	if key.Type == "" {
		return key.Form
	}
	return key.Form + " (" + key.Type + ")"
}

// concludeFind says what the matches do not show, and chooses the exit code.
func (r *transfer) concludeFind(s *selection, findings *keys.Findings) error {
	var problems string
	for _, f := range findings.Topics {
		r.showTally(f.Topic, f.Tally, !r.JSON)
		if f.Retention != nil {
			r.Warnf("%s: %s", f.Topic, f.Retention.Message)
		}
		if f.Problem != "" {
			problems += fmt.Sprintf("\n  %s: %s", f.Topic, f.Problem)
		}
	}
	if r.warnOfKeylessRecords(findings); findings.Complete {
		r.showDoubts(s, findings)
	}
	switch {
	case !findings.Complete:
		return &command.ExitError{Code: command.ExitIncomplete, Err: errors.New("the result may be incomplete:" + problems + s.explainDoubts(findings))}
	case findings.Found == 0:
		return &command.ExitError{Code: command.ExitNotFound, Err: fmt.Errorf("nothing was found in %s", output.Plural(len(findings.Topics), "topic"))}
	case !slices.ContainsFunc(findings.Topics, func(f *keys.TopicFindings) bool { return f.Values() > 0 }):
		return &command.ExitError{Code: command.ExitNotFound, Err: errors.New("only tombstones were found")}
	case len(findings.NotFound) > 0:
		r.Warnf("no partition has a record of %s", s.name(findings.NotFound))
	}
	return nil
}

func (r *transfer) warnOfKeylessRecords(findings *keys.Findings) {
	for _, f := range findings.Topics {
		if f.Keyless > 0 {
			r.Warnf("%s has %s without a key, and values are not selected without --value-field", f.Topic, output.Plural(int(f.Keyless), "record"))
		}
	}
}
