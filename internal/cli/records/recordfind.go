package records

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func recordFind(o command.Options) *cobra.Command {
	var f recordSearchFlags
	c := &cobra.Command{
		Use: "find {TOPIC | --topics REGEX} SELECTOR", Short: "List the records that have a text, a key, a field or a header",
		Long: "Read each topic once, including aborted records, open transactions and tiered storage. The table shows the first 100 matches\n" +
			"of each topic, with [MATCH] in place of the text of --contains. --json lists the offsets of all matches.\n" +
			"It needs READ, and works with Apache Kafka too.\n\n" +
			recordSelectHelp + "\n\n" +
			"The exit code is 0 if a record matches, and 3 if none does. It is 4 if a topic could not be searched, a record is similar\n" +
			"or cannot be decoded, or nothing shows that a match would have been seen.",
		Example: "  kbroker record find app.logs --contains 'hunter2'\n" +
			"  kbroker record find --topics 'events\\..*' --value-field customer.id=1004 --json",
	}
	r := newTransfer(o, c)
	f.register(r, c)
	c.RunE = func(c *cobra.Command, a []string) error { return r.findRecords(c.Context(), &f, a) }
	return c
}

func (r *transfer) findRecords(ctx context.Context, f *recordSearchFlags, args []string) error {
	s, err := r.openRecordSearch(ctx, f, args, keys.Request{UserChoosesTopics: true})
	if err != nil {
		return err
	}
	defer s.close()
	ctx, cancel := r.LimitIfGiven(ctx)
	defer cancel()
	findings, err := s.Find(ctx)
	if s.bar.Clear(); err != nil {
		return explainRecordError(err)
	}
	conclusion := r.concludeRecordFind(s, findings)
	if !r.JSON {
		return cmp.Or(writeSamples(r.Out, findings, math.MaxInt), conclusion)
	}
	findings.NotFound = s.selected.renumber(findings.NotFound)
	for _, t := range findings.Topics {
		for i, d := range t.Doubts {
			t.Doubts[i].Positions = s.selected.renumber(d.Positions)
		}
	}
	return cmp.Or(writeRecordsJSON(r.Out, findings), conclusion)
}

// concludeRecordFind says what the matches do not show, and chooses the exit code.
func (r *transfer) concludeRecordFind(s *recordSearch, findings *keys.RecordFindings) error {
	var problems string
	read := 0
	for _, f := range findings.Topics {
		r.showTally(f.Topic, f.Tally, !r.JSON)
		if read += int(f.Records); f.Problem != "" {
			problems += fmt.Sprintf("\n  %s: %s", f.Topic, f.Problem)
		}
	}
	if !findings.Complete {
		return &command.ExitError{Code: command.ExitIncomplete, Err: errors.New("the result may be incomplete:" + problems + s.explainDoubts(findings))}
	}
	if r.warnOfRecords(s, findings); findings.Found == 0 {
		return &command.ExitError{Code: command.ExitNotFound,
			Err: fmt.Errorf("nothing was found in %s of %s", output.Plural(read, "record"), output.Plural(len(findings.Topics), "topic"))}
	}
	return nil
}

// warnOfRecords shows no content, because the output of an erasure is often kept.
func (r *transfer) warnOfRecords(s *recordSearch, findings *keys.RecordFindings) {
	for _, f := range findings.Topics {
		for _, d := range f.Doubts {
			if !d.Ignored && d.Effect == keys.Warns {
				r.Warnf("warning: %s: %s", f.Topic, d.Message)
			}
		}
	}
	if findings.Found > 0 && len(findings.NotFound) > 0 {
		r.Warnf("no record matches %s", s.name(findings.NotFound))
	}
}

// writeSamples writes a table with at most so many matches of each topic.
func writeSamples(w io.Writer, findings *keys.RecordFindings, most int) error {
	if findings.Found == 0 {
		return nil
	}
	table, omitted := output.NewTable(w, "TOPIC", "PARTITION", "OFFSET", "TIME", "KEY", "CONTENT"), findings.Found
	for _, f := range findings.Topics {
		for _, m := range f.Samples[:min(len(f.Samples), most)] {
			table.Row(f.Topic, m.Partition, m.Offset, output.Time(time.UnixMilli(m.Timestamp)), m.Key, m.Content)
			omitted--
		}
	}
	if err := table.Flush(); err != nil || omitted == 0 {
		return err
	}
	return output.Say(w, "and %d more, which kbroker record find --json lists", omitted)
}

// writeRecordsJSON adds the field records to the findings. It writes one match at a time, because there may be millions.
func writeRecordsJSON(w io.Writer, findings *keys.RecordFindings) error {
	var head bytes.Buffer
	if err := output.WriteJSON(&head, findings); err != nil {
		return err
	}
	out, separator := bufio.NewWriter(w), ""
	_, _ = fmt.Fprintf(out, "%s,\n  \"records\": [", bytes.TrimSuffix(head.Bytes(), []byte("\n}\n"))) // Flush returns the error.
	for _, f := range findings.Topics {
		topic, err := json.Marshal(f.Topic)
		if err != nil {
			return err
		}
		for partition, offset := range f.Matches() {
			if _, err := fmt.Fprintf(out, "%s\n    {\"topic\": %s, \"partition\": %d, \"offset\": %d}", separator, topic, partition, offset); err != nil {
				return err
			}
			separator = ","
		}
	}
	_, err := out.WriteString("\n  ]\n}\n")
	return cmp.Or(err, out.Flush())
}
